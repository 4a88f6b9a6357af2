import { signal } from '@preact/signals'
import { type EventSourceMessage, EventSourceParserStream } from 'eventsource-parser/stream'
import { useEffect, useState } from 'preact/hooks'

const CALL_TIMEOUT_MS = 60_000
/** The timeout of a change that reads whole event files before it responds. */
export const LONG_CALL_TIMEOUT_MS = 3_600_000
const REFRESH_MS = 3000

export const isHidden = signal(document.hidden)
document.addEventListener('visibilitychange', () => {
  isHidden.value = document.hidden
})

/** Counts the changes that this page has sent, including failed ones, which may still have been applied. */
const mutations = signal(0)

/** A template tag that URL-encodes each value, so names may contain slashes and spaces. URLs must be relative to work behind a proxy. */
export function url(strings: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: strings }, ...values.map(encodeURIComponent))
}

export async function fetchJson<T>(path: string, signal = AbortSignal.timeout(CALL_TIMEOUT_MS)): Promise<T> {
  return (await send(path, { signal })).json()
}

/** Sends a request that changes something. Resolves with the server's message, or rejects with its error message. */
export async function sendMutation<Body>(
  method: string,
  path: string,
  json?: Body,
  timeoutMs = CALL_TIMEOUT_MS
): Promise<string> {
  const body = json === undefined ? null : JSON.stringify(json)
  const response = await send(path, { method, body, signal: AbortSignal.timeout(timeoutMs) }).finally(
    () => mutations.value++
  )
  return messageOf(await response.text())
}

/** Reads server-sent events. `EventSource` is unsuitable: it hides why a request was rejected, and would restart a finished search. */
export async function* readServerEvents(
  path: string,
  signal: AbortSignal
): AsyncGenerator<EventSourceMessage> {
  const { body } = await send(path, { signal })
  const reader = body!
    .pipeThrough(new TextDecoderStream())
    .pipeThrough(new EventSourceParserStream())
    .getReader()
  for (let next = await reader.read(); !next.done; next = await reader.read()) yield next.value
}

/** Fetches JSON whenever `path` or `version` changes. The previous value is returned until the new one arrives. */
export function useJson<T>(path: string, version?: unknown): { value?: T; error?: string } {
  const [result, setResult] = useState<{ value?: T; error?: string }>({})
  useEffect(() => {
    const controller = new AbortController()
    fetchJson<T>(path, controller.signal).then(
      value => setResult({ value }),
      (error: Error) => controller.signal.aborted || setResult({ error: error.message })
    )
    return () => controller.abort()
  }, [path, version])
  return result
}

/**
 * Fetches JSON now, after each change, whenever `version` changes, and every few seconds while the tab is visible. A slow response delays
 * the next request.
 */
export function usePolledJson<T>(
  path: string,
  { version = 0, refreshMs = REFRESH_MS } = {}
): { value?: T; error?: string } {
  const [result, setResult] = useState<{ value?: T; error?: string }>({})
  useEffect(() => {
    const controller = new AbortController()
    const poll = async () => {
      while (!controller.signal.aborted) {
        await fetchJson<T>(path, controller.signal).then(
          value => setResult({ value }),
          (error: Error) => controller.signal.aborted || setResult({ error: error.message })
        )
        await new Promise(resolve => setTimeout(resolve, refreshMs))
      }
    }
    if (!isHidden.value) void poll()
    return () => controller.abort()
  }, [path, version, mutations.value, isHidden.value])
  return result
}

async function send(path: string, request: RequestInit): Promise<Response> {
  // X-Requested-With prevents a 401 response from opening the browser's own password dialog.
  const headers = {
    'X-Requested-With': 'XMLHttpRequest',
    ...(request.body ? { 'Content-Type': 'application/json' } : {})
  }
  const response = await fetch(path, { ...request, headers }).catch(cause => {
    const advice =
      request.method === undefined ? '' : ' Check whether the change was applied before you retry it.'
    throw new Error(`The node is not responding.${advice}`, { cause })
  })
  if (response.status === 401) location.assign(`login${location.hash}`)
  if (!response.ok)
    throw new Error(messageOf(await response.text()) || `The node responded with status ${response.status}.`)
  return response
}

/** Extracts the message from a response body, which is either plain text or JSON with a `message` field. */
function messageOf(text: string): string {
  try {
    return JSON.parse(text).message ?? text
  } catch {
    return text
  }
}
