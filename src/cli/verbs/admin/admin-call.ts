import type { IncomingMessage } from 'node:http'
import type { RequestOptions } from 'node:https'
import { text as readText } from 'node:stream/consumers'
import type { EventSourceMessage } from 'eventsource-parser'
import { createParser } from 'eventsource-parser'
import { lookupHost } from '../../../kernel/index.js'
import { MISSING_NODE_HEADERS } from '../../../wire/index.js'
import { type ClientTls, describeTlsError } from './tls-options.js'

export interface AdminCallOptions {
  /** URL of the server, with the common prefix of its paths if it has one. */
  readonly server: string
  readonly tls: ClientTls
  readonly token: string | undefined
  /** Lists are printed as the server sends them. */
  readonly isJson: boolean
  /** Time for the answer to a list. A list waits at most 2 s for other nodes, so a server that takes longer hangs. */
  readonly listMsMax?: number
  /** Gets a line for each node whose part is missing in an answer. */
  readonly warn?: (text: string) => void
}

interface Content {
  readonly headers?: Record<string, string>
  readonly body?: Buffer
  readonly timeoutMs?: number | undefined
}

const LIST_MS_MAX = 4000
/** A server refuses a change earlier than this if it waits too long for other nodes. */
const CHANGE_MS_MAX = 120_000
/** A stream of events may have to wait for an election. */
const STREAM_START_MS_MAX = 10_000
const EVENT_STREAM = 'text/event-stream'
/** A server writes a comment into a quiet stream every 15 s. */
const SILENCE_MS_MAX = 60_000
const NO_TOKEN = "Give a token with -t, or run the command in the node's directory, on its machine"
const MISSING_PARTS = {
  [MISSING_NODE_HEADERS.silent]: 'did not answer, so its part is missing',
  [MISSING_NODE_HEADERS.older]: 'runs an older release, so its part may be incomplete'
}

/** The server has answered with an error. Also used for failures that must have an HTTP status as their exit code. */
export class AnswerError extends Error {
  constructor(
    message: string,
    /** HTTP status. It becomes the exit code of the process, of which shells show the last eight bits. */
    readonly status: number,
    readonly url: string
  ) {
    super(message)
  }
}

/** Requests of one command to the REST interface. */
export class AdminCall {
  readonly #missingNodes = new Set<string>()

  constructor(private readonly options: AdminCallOptions) {}

  /** The URL that gets the requests. */
  get server(): string {
    return this.options.server
  }

  /** The user wants JSON (`-o json`). */
  get isJson(): boolean {
    return this.options.isJson
  }

  /** Gets a list: the JSON of the server with `-o json`, otherwise the text that `show` makes of the entries. */
  async list<Entry>(path: string, show: (entries: readonly Entry[]) => string): Promise<string> {
    const text = await this.#get(path)
    return this.options.isJson ? `${text}\n` : show(JSON.parse(text) as Entry[])
  }

  /** Gets an object for the command itself, whatever the user wants printed. Without `timeoutMs` it waits as long as for a list. */
  async get<T>(path: string, timeoutMs?: number): Promise<T> {
    return JSON.parse(await this.#get(path, timeoutMs)) as T
  }

  /** Gets server-sent events, for as long as the server sends them. */
  async *stream(path: string): AsyncGenerator<EventSourceMessage> {
    const response = await this.#open('GET', path, {
      headers: { Accept: `${EVENT_STREAM}, application/json` }
    })
    response.setTimeout(SILENCE_MS_MAX, () => response.destroy())
    const events: EventSourceMessage[] = []
    const parser = createParser({ onEvent: event => events.push(event) })
    try {
      for await (const chunk of response.setEncoding('utf8')) {
        parser.feed(chunk)
        yield* events.splice(0)
      }
    } catch (cause) {
      throw new Error(
        `the answer of ${this.options.server} broke off: see its log, or ask another node with -S`,
        { cause }
      )
    }
  }

  /** Requests a change, and resolves with the message of the server. */
  async change<Body>(
    method: 'POST' | 'PUT' | 'PATCH' | 'DELETE',
    path: string,
    body?: Body
  ): Promise<string> {
    const headers = { 'Content-Type': 'application/json' }
    const content = body === undefined ? {} : { headers, body: Buffer.from(JSON.stringify(body)) }
    return messageOf(await this.#send(method, path, content))
  }

  async upload(
    path: string,
    content: Buffer,
    { part, fileName }: { part: string; fileName: string }
  ): Promise<void> {
    const form = new FormData()
    form.set(part, new Blob([content]), fileName)
    const encoded = new Response(form)
    const headers = { 'Content-Type': encoded.headers.get('Content-Type')! }
    const body = Buffer.from(await encoded.arrayBuffer())
    await this.#send('POST', path, { headers, body })
  }

  #warnOfMissingNodes({ headers }: IncomingMessage): void {
    for (const [header, meaning] of Object.entries(MISSING_PARTS)) {
      for (const node of (headers[header.toLowerCase()] as string | undefined)?.split(',') ?? []) {
        if (!this.#missingNodes.has(node)) this.options.warn?.(`${decodeURIComponent(node)} ${meaning}`)
        this.#missingNodes.add(node)
      }
    }
  }

  #get(path: string, timeoutMs?: number): Promise<string> {
    return this.#send('GET', path, { headers: { Accept: 'application/json' }, timeoutMs })
  }

  async #send(method: string, path: string, content: Content): Promise<string> {
    return readText(await this.#open(method, path, content))
  }

  async #open(
    method: string,
    path: string,
    { headers = {}, body, timeoutMs }: Content
  ): Promise<IncomingMessage> {
    // Without the slash, the path could change the host that gets the token.
    if (!path.startsWith('/')) throw new Error(`The path ${path} must begin with a slash`)
    const url = new URL(this.options.server.replace(/\/+$/, '') + path)
    const { token, tls, listMsMax = LIST_MS_MAX } = this.options
    const readMsMax = headers.Accept?.startsWith(EVENT_STREAM)
      ? STREAM_START_MS_MAX
      : (timeoutMs ?? listMsMax)
    const response = await request(url, body, method === 'GET' ? readMsMax : CHANGE_MS_MAX, {
      method,
      lookup: lookupHost,
      headers: {
        ...headers,
        ...(body !== undefined && { 'Content-Length': body.length }),
        ...(token !== undefined && { 'AxonIQ-Access-Token': token })
      },
      ...(url.protocol === 'https:' && tls)
    })
    this.#warnOfMissingNodes(response)
    const { statusCode: status = 0, statusMessage: reason } = response
    if (status >= 200 && status < 300) return response
    const text = await readText(response)
    const advice = status === 401 && token === undefined ? `. ${NO_TOKEN}` : ''
    throw new AnswerError(`HTTP/1.1 ${status} ${reason} - ${messageOf(text)}${advice}`, status, url.href)
  }
}

async function request(
  url: URL,
  body: Buffer | undefined,
  timeoutMs: number,
  options: RequestOptions
): Promise<IncomingMessage> {
  const { request } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  return new Promise((resolve, reject) => {
    const sent = request(url, options, resolve)
    const timer = setTimeout(() => {
      const advice =
        options.method === 'GET'
          ? 'It hangs, is overloaded, or is cut off: see its log, or ask another node with -S'
          : 'The change may still happen: list the contexts or nodes to see it'
      sent.destroy(new Error(`${url.origin} has not answered within ${timeoutMs / 1000} s. ${advice}`))
    }, timeoutMs)
    sent.once(
      'response',
      ({ headers }) => headers['content-type']?.startsWith(EVENT_STREAM) && clearTimeout(timer)
    )
    sent.once('close', () => clearTimeout(timer))
    sent.once('error', error => reject(new Error(describe(error, url))))
    sent.end(body)
  })
}

/** The message in an answer: the member `message` of a JSON object, or the first line of a text. */
function messageOf(text: string): string {
  try {
    const { message } = JSON.parse(text) as { message?: unknown }
    if (typeof message === 'string') return message
  } catch {
    // Errors with a code are plain text.
  }
  return text.split('\n')[0]!
}

/** If a host name has several addresses, Node reports one error for each in `errors`, and its own message is empty. */
function describe(error: NodeJS.ErrnoException & { errors?: readonly Error[] }, url: URL): string {
  const reason = error.message || error.errors?.[0]?.message || error.code
  if (error.code === 'ECONNREFUSED' || error.code === 'ENOTFOUND') {
    return `no server answers at ${url.origin} (${reason}): start it, or name another one with -S`
  }
  if (error.code === 'ECONNRESET' && url.protocol === 'http:')
    return `${url.origin} has closed the connection: if it speaks TLS, ask https://${url.host}`
  return describeTlsError(error, url) ?? `${reason}`
}
