import { type EventSourceMessage, EventSourceParserStream } from 'eventsource-parser/stream'
import { useEffect, useState } from 'preact/hooks'

const CALL_TIMEOUT_MS = 60_000

/** Template tag for a URL: encodes each value, so that names may hold slashes and blanks. URLs are relative, for proxies. */
export function url(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map(encodeURIComponent))
}

export async function read<T>(path: string, signal: AbortSignal): Promise<T> {
  return (await send(path, { signal })).json()
}

/** Resolves with the message of the server. Rejects with its words if it refuses. */
export async function change<Body>(method: string, path: string, json?: Body): Promise<string> {
  const body = json === undefined ? null : JSON.stringify(json)
  const response = await send(path, { method, body, signal: AbortSignal.timeout(CALL_TIMEOUT_MS) })
  return messageOf(await response.text())
}

/** Reads server-sent events. `EventSource` would hide why a request was refused, and would repeat a search that has ended. */
export async function* events(path: string, signal: AbortSignal): AsyncGenerator<EventSourceMessage> {
  const { body } = await send(path, { signal })
  const reader = body!
    .pipeThrough(new TextDecoderStream())
    .pipeThrough(new EventSourceParserStream())
    .getReader()
  for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value
}

/** Reads JSON whenever `path` or `version` changes. The previous value stays until the next one is there. */
export function useAnswer<T>(path: string, version?: unknown): { value?: T; error?: string } {
  const [answer, setAnswer] = useState<{ value?: T; error?: string }>({})
  useEffect(() => {
    const left = new AbortController()
    read<T>(path, left.signal).then(
      value => setAnswer({ value }),
      (error: Error) => left.signal.aborted || setAnswer({ error: error.message })
    )
    return () => left.abort()
  }, [path, version])
  return answer
}

async function send(path: string, request: RequestInit): Promise<Response> {
  // With X-Requested-With, a 401 does not make the browser open its own password dialog.
  const headers = {
    'X-Requested-With': 'XMLHttpRequest',
    ...(request.body ? { 'Content-Type': 'application/json' } : {})
  }
  const response = await fetch(path, { ...request, headers }).catch(cause => {
    const advice =
      request.method === undefined ? '' : ' Look whether the change was made before you repeat it.'
    throw new Error(`The node does not answer.${advice}`, { cause })
  })
  if (response.status === 401) location.assign(`login${location.hash}`)
  if (!response.ok)
    throw new Error(messageOf(await response.text()) || `The node answers with ${response.status}.`)
  return response
}

/** The server answers with plain text, or with JSON that has a message. */
function messageOf(text: string): string {
  try {
    return JSON.parse(text).message ?? text
  } catch {
    return text
  }
}
