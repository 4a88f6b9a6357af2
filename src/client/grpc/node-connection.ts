import { unescape as percentDecode } from 'node:querystring'
import {
  type ChannelCredentials,
  type ChannelOptions,
  Client,
  type Metadata,
  type StatusObject,
  status
} from '@grpc/grpc-js'
import type { CallFailure, ChannelCall, ChannelListener } from '../channel.js'
import { CONNECTION_FAILED, ConnectionError } from '../errors.js'
import type { ResolvedOptions } from '../options.js'

export interface ConnectionOptions {
  readonly client: ResolvedOptions
  readonly tags: Readonly<Record<string, string>>
  /** Whether to stay with the server that was asked, instead of moving to the node that it assigns. */
  readonly isDirect: boolean
  readonly proxy: URL | undefined
  readonly heartbeatMs: number
  readonly headers: () => Metadata | Promise<Metadata>
  readonly credentials: ChannelCredentials
  readonly channelOptions: ChannelOptions
}

export interface Endpoint {
  /** A server as `host:port`. */
  readonly address: string
  /** Which of the host's IP addresses to connect to, with brackets for IPv6. */
  readonly ip?: string
}

interface OpenCall {
  readonly listener: ChannelListener
  abort(failure: CallFailure): void
}

/** Matches the texts of Myelin and of grpc-js. Other causes of RESOURCE_EXHAUSTED say nothing about the outcome of a call. */
const MESSAGE_TOO_LARGE = /message .*(exceeds|larger than max)/
/** Ends the refusal of a node that may not know the cluster's contexts and tokens, such as one that has yet to join. */
const NOT_AUTHORITATIVE = 'Another node may accept the call.'
const identity = (bytes: Buffer) => bytes

/** The calls to one node, over grpc-js. */
export class NodeConnection {
  /** Names the node in messages. */
  readonly address: string
  readonly #client: Client
  readonly #calls = new Set<OpenCall>()
  #isUsable = true
  #onCallEnded = () => {}

  constructor(
    readonly endpoint: Endpoint,
    private readonly options: ConnectionOptions
  ) {
    this.address = endpoint.ip === undefined ? endpoint.address : `${endpoint.address} (${endpoint.ip})`
    this.#client = createGrpcClient(endpoint, options)
  }

  /** Whether the connection takes new calls. */
  get isUsable(): boolean {
    return this.#isUsable
  }

  async open(path: string, listener: ChannelListener): Promise<ChannelCall> {
    const headers = await this.options.headers()
    if (!this.#isUsable) throw new ConnectionError(`The connection to ${this.address} has been closed`)
    const stream = this.#client.makeBidiStreamRequest(path, identity, identity, headers)
    const remove = () => {
      const wasOpen = this.#calls.delete(call)
      if (wasOpen) this.#onCallEnded()
      return wasOpen
    }
    const finish = (failure?: CallFailure) => {
      if (this.#calls.has(call)) listener.onEnd(failure)
      remove()
    }
    const call: OpenCall = {
      listener,
      abort(failure) {
        finish(failure)
        stream.cancel()
      }
    }
    this.#calls.add(call)
    stream.on('data', listener.onMessage)
    stream.on('drain', listener.onDrain)
    // `status` reports the same failure. It comes before `end`, which waits until all responses have been read.
    stream.on('error', () => {})
    stream.on('status', result => result.code === status.OK || finish(this.#toFailure(result)))
    stream.on('end', finish)
    return {
      write: message => stream.write(message),
      end: () => stream.end(),
      cancel: () => remove() && stream.cancel(),
      pause: () => stream.pause(),
      resume: () => stream.resume()
    }
  }

  /** Takes no more calls, and asks the open ones to finish. Resolves once at most `remaining` are open. */
  retire(remaining: number): Promise<void> {
    this.#isUsable = false
    return new Promise(resolve => {
      this.#onCallEnded = () => this.#calls.size <= remaining && resolve()
      for (const { listener } of this.#calls) listener.onMove()
      this.#onCallEnded()
    })
  }

  /** Fails the open calls, and closes the connection. */
  close(reason = 'the client has left the node'): void {
    this.#isUsable = false
    for (const call of this.#calls) call.abort(this.#lost(reason))
    this.#client.close()
  }

  #toFailure({ code, details: description, metadata }: StatusObject): CallFailure {
    const [errorCode] = metadata.get('axoniq-errorcode')
    if (description.endsWith(NOT_AUTHORITATIVE))
      return { errorCode: 'AXONIQ-1400', description: `${this.address} refused: ${description}` }
    if (typeof errorCode === 'string') return { errorCode, description }
    if (code === status.UNIMPLEMENTED) return { errorCode: 'AXONIQ-1002', description }
    if (code === status.RESOURCE_EXHAUSTED && MESSAGE_TOO_LARGE.test(description))
      return { errorCode: 'AXONIQ-2001', description }
    const reason = description.replace(
      /^No connection established\. Last error: (Error: )?|\.? Resolution note: $/g,
      ''
    )
    // If a proxy fails, grpc-js logs why, and reports no reason.
    const proxy = this.options.proxy?.origin ?? 'in the environment'
    return this.#lost(reason === 'undefined' ? `the proxy ${proxy} did not open a tunnel` : reason)
  }

  #lost(reason: string): CallFailure {
    return {
      errorCode: CONNECTION_FAILED,
      description: `The connection to ${this.address} failed: ${reason}`
    }
  }
}

function createGrpcClient(
  { address, ip }: Endpoint,
  { proxy, credentials, channelOptions }: ConnectionOptions
): Client {
  if (ip !== undefined) {
    const [host, port] = address.split(':') as [string, string]
    const named = { 'grpc.default_authority': address, 'grpc.ssl_target_name_override': host }
    return new Client(`dns:${ip}:${port}`, credentials, { ...named, ...channelOptions })
  }
  // The scheme prevents a host with a name such as `unix` from being read as one.
  const target = `dns:${address}`
  if (proxy === undefined) return new Client(target, credentials, channelOptions)
  const { hostname, port, username, password } = proxy
  // These are the options that grpc-js derives from its own proxy variables.
  return new Client(`dns:${hostname}:${port || 80}`, credentials, {
    'grpc.default_authority': address,
    'grpc.http_connect_target': target,
    ...(username + password !== '' && {
      'grpc.http_connect_creds': percentDecode(`${username}:${password}`)
    }),
    ...channelOptions
  })
}
