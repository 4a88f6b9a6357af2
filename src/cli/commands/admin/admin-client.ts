import type { IncomingMessage } from 'node:http'
import type { RequestOptions } from 'node:https'
import { isIP } from 'node:net'
import { text as readText } from 'node:stream/consumers'
import { createParser } from 'eventsource-parser'
import type { LocalNodeJson } from '../../../api/index.js'
import type { Client } from '../../../client/index.js'
import { escapeLine, formatAddress, lookupHost, parseAddress } from '../../../kernel/index.js'
import { createHttpAgent, formerPathOf, proxyFor, SILENT_NODES_HEADER } from '../../../wire/index.js'
import { connectGrpc, grpcProxyFor } from './grpc-connection.js'
import { lookupThisMachine, ownAddressOf } from './this-machine.js'
import { type ClientTls, describeTlsError, httpsOptions } from './tls-options.js'

export interface AdminClientOptions {
  /** The server's base URL, including its context path if it has one. */
  readonly server: string
  /** The server's gRPC address as `host:port`. Defaults to the host of `server`, with the port that the node reports. */
  readonly grpcAddress?: string | undefined
  readonly tls: ClientTls
  /** The TLS options for gRPC, whose port may have another certificate. Defaults to `tls`. */
  readonly grpcTls?: ClientTls | undefined
  /** Where requests for `/actuator` go, if that has a port of its own. */
  readonly actuator?: { readonly server: string; readonly tls: ClientTls } | undefined
  readonly token: string | undefined
  /** The file from which `token` was read, if it is the node's system token. That token is never sent to another machine. */
  readonly tokenFile?: string | undefined
  /** Whether the server is the node that runs in the working directory. */
  readonly isLocalNode?: boolean | undefined
  /** Why the server cannot be reached, if that is known in advance. Every request then fails with this message, and sends nothing. */
  readonly unreachable?: string | undefined
  /** Whether to print lists as the raw JSON from the server. */
  readonly isJson: boolean
  /** Timeout for list requests. A healthy server responds quickly, because it waits at most 2 s for other nodes. */
  readonly listMsMax?: number
  /** Called with a warning for each node whose data is missing from a response. */
  readonly warn?: (text: string) => void
}

interface ServerEvent {
  /** Empty if the event has no name. */
  readonly name: string
  readonly data: string
}

interface Content {
  readonly headers?: Record<string, string>
  readonly body?: Buffer
  readonly timeoutMs?: number | undefined
}

const DEFAULT_GRPC_PORT = 8124
const LIST_MS_MAX = 4000
/** Timeout for changes. It is longer than the server's own timeout for waiting on other nodes. */
const CHANGE_MS_MAX = 120_000
/** Timeout for opening an event stream, which may have to wait for a leader election. */
const STREAM_START_MS_MAX = 10_000
const EVENT_STREAM = 'text/event-stream'
/** Idle timeout for streams. The server sends a keep-alive comment every 15 s. */
const SILENCE_MS_MAX = 60_000
const NO_TOKEN =
  "Pass a token with -t, or run the command on the node's machine, from the node's working directory. MYELIN_TOKEN can hold the token instead of -t"

/** An HTTP error response. Some local failures throw it too, in order to use an HTTP status as their exit code. */
export class HttpStatusError extends Error {
  constructor(
    message: string,
    /** The HTTP status, which becomes the process exit code. Shells show only its low eight bits. */
    readonly status: number,
    readonly url: string
  ) {
    super(message)
  }
}

/** Returns an error handler that gives this message to a 404 for a route that the node does not serve, and rethrows any other error. */
export function explainMissingRoute(message: string): (error: unknown) => never {
  return error => {
    const isMissing =
      error instanceof HttpStatusError && error.status === 404 && !error.message.includes('AXONIQ-')
    throw isMissing ? new HttpStatusError(message, 404, error.url) : error
  }
}

/** The client through which a command calls the server's REST API. */
export class AdminClient {
  readonly #missingNodes = new Set<string>()

  constructor(private readonly options: AdminClientOptions) {}

  get server(): string {
    return this.options.server
  }

  /** Whether the user requested JSON output (`-o json`). */
  get isJson(): boolean {
    return this.options.isJson
  }

  /** Whether the server is known to be on this machine, so that no proxy may come between. */
  get #isLocal(): boolean {
    return this.options.isLocalNode === true || this.options.tokenFile !== undefined
  }

  /** Connects to a context over gRPC, with the command's TLS options and token. The caller must close the client. */
  async connect(context: string): Promise<Client> {
    const { server, grpcAddress, tls, grpcTls = tls, token, tokenFile } = this.options
    const { grpcPort, httpPort, ssl, contextNames } = await this.get<LocalNodeJson>('/v1/public/me')
    const url = new URL(server)
    const address = grpcAddress ?? `${url.hostname}:${Number(grpcPort)}`
    if (grpcAddress === undefined && portOf(url) !== httpPort)
      throw new Error(
        `${url.host} is forwarded to port ${httpPort} of the node, so ${address} may belong to another server. Give the node's gRPC address with --grpc`
      )
    const { host = address, port = DEFAULT_GRPC_PORT } = parseAddress(address) ?? {}
    const isSystemToken = tokenFile !== undefined
    const own = isSystemToken ? await ownAddressOf(host) : undefined
    if (isSystemToken && own === undefined)
      throw new Error(
        `${address} is not on this machine, so the system token in ${tokenFile} is not valid there. Pass a token with -t`
      )
    // grpc-js would look the name up again. Only `localhost` is certain to get the same answer, and it may need both of its addresses.
    const isPinned = own !== undefined && !isIP(host) && host !== 'localhost'
    const endpoint = {
      servers: [isPinned ? formatAddress(own, port) : address],
      // Other nodes would reject the system token, so the client must not move to one.
      direct: isSystemToken,
      proxy: this.#isLocal ? undefined : grpcProxyFor(url.protocol, address),
      token,
      tls: ssl && { ...(isPinned && { servername: host }), ...grpcTls }
    }
    return connectGrpc(endpoint, context).catch((error: Error) => {
      if (isSystemToken && !contextNames.includes(context))
        error.message += `. The system token is valid only on this node, so run the command on one that serves ${context}, or pass a token with -t`
      throw error
    })
  }

  /** Fetches a list. Returns the raw JSON with `-o json`, and otherwise the entries as formatted by `show`. */
  async list<Entry>(path: string, show: (entries: readonly Entry[]) => string): Promise<string> {
    const text = await this.#get(path)
    return this.options.isJson ? `${text}\n` : show(JSON.parse(text) as Entry[])
  }

  /** Fetches and parses a JSON response, regardless of the output format. `timeoutMs` defaults to the timeout for lists. */
  async get<T>(path: string, timeoutMs?: number): Promise<T> {
    return JSON.parse(await this.#get(path, timeoutMs)) as T
  }

  /** Fetches a plain text response. */
  getText(path: string, timeoutMs?: number): Promise<string> {
    return this.#send('GET', path, { headers: { Accept: 'text/plain' }, timeoutMs })
  }

  /** Yields the server-sent events that have data, until the server closes the stream. */
  async *stream(path: string): AsyncGenerator<ServerEvent> {
    const response = await this.#open('GET', path, {
      headers: { Accept: `${EVENT_STREAM}, application/json` }
    })
    response.setTimeout(SILENCE_MS_MAX, () => response.destroy())
    const events: ServerEvent[] = []
    const parser = createParser({
      onEvent: ({ event: name = '', data }) => {
        if (data !== '') events.push({ name, data })
      }
    })
    try {
      for await (const chunk of response.setEncoding('utf8')) {
        parser.feed(chunk)
        yield* events.splice(0)
      }
    } catch (cause) {
      throw new Error(
        `the response from ${this.options.server} was interrupted; check the server's log, or try another node with -S`,
        { cause }
      )
    }
  }

  /** Sends a request that changes something, and resolves with the message in the response. */
  async change<Body>(
    method: 'POST' | 'PUT' | 'PATCH' | 'DELETE',
    path: string,
    body?: Body
  ): Promise<string> {
    return messageOf(await this.#send(method, path, jsonContent(body)))
  }

  /** Like `change`, but parses the JSON response. */
  async post<Response>(path: string, body: unknown): Promise<Response> {
    return JSON.parse(await this.#send('POST', path, jsonContent(body))) as Response
  }

  /** Uploads a file as one part of a multipart/form-data request. */
  async upload(
    path: string,
    content: Buffer,
    { part, fileName }: { part: string; fileName: string }
  ): Promise<void> {
    const form = new FormData()
    form.set(part, new Blob([content as Buffer<ArrayBuffer>]), fileName)
    const encoded = new Response(form)
    const headers = { 'Content-Type': encoded.headers.get('Content-Type')! }
    const body = Buffer.from(await encoded.arrayBuffer())
    await this.#send('POST', path, { headers, body })
  }

  #warnOfMissingNodes({ headers }: IncomingMessage): void {
    for (const node of (headers[SILENT_NODES_HEADER.toLowerCase()] as string | undefined)?.split(',') ?? []) {
      if (!this.#missingNodes.has(node))
        this.options.warn?.(`${decodeURIComponent(node)} did not respond, so its data is missing`)
      this.#missingNodes.add(node)
    }
  }

  #tokenAdvice(status: number, body: string): string {
    const { token, tokenFile } = this.options
    if (status === 401 && token === undefined) return `. ${NO_TOKEN}`
    if (status !== 403 || tokenFile === undefined || !body.includes('AXONIQ-1001')) return ''
    return `. The command sent the system token in ${tokenFile}, which is not the one of the node at ${this.server}. Each node has its own: run the command from that node's working directory, or pass a token with -t`
  }

  #get(path: string, timeoutMs?: number): Promise<string> {
    return this.#send('GET', path, { headers: { Accept: 'application/json' }, timeoutMs })
  }

  async #send(method: string, path: string, content: Content): Promise<string> {
    return readText(await this.#open(method, path, content))
  }

  async #open(method: string, path: string, content: Content): Promise<IncomingMessage> {
    const { headers = {}, body, timeoutMs } = content
    // Without a leading slash, the path could alter the host name and send the token elsewhere.
    if (!path.startsWith('/')) throw new Error(`The path ${path} must start with a slash`)
    if (this.options.unreachable !== undefined) throw new Error(this.options.unreachable)
    const { token, actuator, listMsMax = LIST_MS_MAX } = this.options
    const { server, tls } = actuator !== undefined && path.startsWith('/actuator/') ? actuator : this.options
    const url = new URL(server.replace(/\/+$/, '') + path)
    const readMsMax = headers.Accept?.startsWith(EVENT_STREAM)
      ? STREAM_START_MS_MAX
      : (timeoutMs ?? listMsMax)
    const response = await request(url, body, method === 'GET' ? readMsMax : CHANGE_MS_MAX, {
      method,
      lookup: this.#isLocal ? lookupThisMachine : lookupHost,
      // Never the global agent, to which NODE_USE_ENV_PROXY gives other rules.
      agent: !this.#isLocal && createHttpAgent(url.protocol as 'http:' | 'https:'),
      headers: {
        ...headers,
        ...(body !== undefined && { 'Content-Length': body.length }),
        ...(token !== undefined && { 'AxonIQ-Access-Token': token })
      },
      ...(url.protocol === 'https:' && (await httpsOptions(tls)))
    })
    this.#warnOfMissingNodes(response)
    const { statusCode: status = 0, statusMessage: reason } = response
    if (status >= 200 && status < 300) return response
    const text = await readText(response)
    // A node of release 0.5 has not run any handler if it lacks the route, so even a change can be sent to the former path.
    const former = status === 404 && messageOf(text) === 'Not Found' ? formerPathOf(path) : undefined
    if (former !== undefined) return this.#open(method, former, content)
    const proxy = this.#isLocal ? undefined : proxyFor(url)
    // The response may come from the proxy itself.
    const advice = this.#tokenAdvice(status, text) + (proxy ? ` (through the proxy ${proxy.origin})` : '')
    const message = escapeLine(`HTTP/1.1 ${status} ${reason} - ${messageOf(text)}`)
    throw new HttpStatusError(message + advice, status, url.href)
  }
}

export function portOf(url: URL): number {
  return Number(url.port || (url.protocol === 'https:' ? 443 : 80))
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
          ? 'The server may be hung, overloaded or unreachable; check its log, or try another node with -S'
          : 'The change may still take effect; list the contexts or nodes to check'
      sent.destroy(new Error(`${url.origin} did not respond within ${timeoutMs / 1000} s. ${advice}`))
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

/** Extracts the message from a response body: the `message` field of a JSON object, or else the first line. */
function messageOf(text: string): string {
  try {
    const { message } = JSON.parse(text) as { message?: unknown }
    if (typeof message === 'string') return message
  } catch {
    // Not JSON: errors with a code are sent as plain text.
  }
  return text.split('\n')[0]!
}

/** Describes a connection error. For a host with several addresses, Node leaves `message` empty and lists the causes in `errors`. */
function describe(error: NodeJS.ErrnoException & { errors?: readonly Error[] }, url: URL): string {
  const reason = error.message || error.errors?.[0]?.message || error.code
  if (error.code === 'ECONNREFUSED' || error.code === 'ENOTFOUND') {
    return `cannot connect to ${url.origin} (${reason}); start the server, or specify another one with -S`
  }
  if (error.code === 'ECONNRESET' && url.protocol === 'http:')
    return `${url.origin} closed the connection; if it uses TLS, try https://${url.host}`
  return describeTlsError(error, url) ?? `${reason}`
}

function jsonContent(body: unknown): Content {
  if (body === undefined) return {}
  return { headers: { 'Content-Type': 'application/json' }, body: Buffer.from(JSON.stringify(body)) }
}
