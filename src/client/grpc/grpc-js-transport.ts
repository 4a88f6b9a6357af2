import { unescape as percentDecode } from 'node:querystring'
import { type ChannelOptions, Client, credentials, Metadata, type StatusObject } from '@grpc/grpc-js'
import type { ChannelCall } from '../channel.js'
import { allowAddresses } from './tls-credentials.js'
import {
  type Endpoint,
  type Headers,
  MESSAGE_BYTES_MAX,
  type Status,
  StatusCode,
  type Transport,
  type TransportListener,
  type TransportOptions,
  WINDOW_BYTES
} from './transport.js'

const CHANNEL_OPTIONS: ChannelOptions = {
  // The client decides itself what is safe to send again.
  'grpc.enable_retries': 0,
  // Without this, grpc-js would share a connection, and its reconnect backoff, with other channels to the same address.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_channelz': 0,
  'grpc-node.flow_control_window': WINDOW_BYTES,
  'grpc.max_receive_message_length': MESSAGE_BYTES_MAX
}
const identity = (bytes: Buffer) => bytes

/** gRPC through grpc-js, which can also connect through an HTTP proxy. */
export class GrpcJsTransport implements Transport {
  readonly #client: Client

  constructor(
    endpoint: Endpoint,
    private readonly options: TransportOptions
  ) {
    this.#client = createClient(endpoint, options)
  }

  start(path: string, headers: Headers, listener: TransportListener): ChannelCall {
    const metadata = new Metadata()
    for (const [name, value] of Object.entries(headers)) metadata.set(name, value)
    const stream = this.#client.makeBidiStreamRequest(path, identity, identity, metadata)
    stream.on('data', listener.onMessage)
    stream.on('drain', listener.onDrain)
    // `status` reports the same failure. It comes before `end`, which waits until all responses have been read.
    stream.on('error', () => {})
    stream.on('status', status => status.code === StatusCode.OK || listener.onStatus(this.#toStatus(status)))
    stream.on('end', () => listener.onStatus({ code: StatusCode.OK, description: '' }))
    return stream
  }

  close(): void {
    this.#client.close()
  }

  #toStatus({ code, details, metadata }: StatusObject): Status {
    const errorCode = metadata.get('axoniq-errorcode')[0]?.toString()
    if (errorCode !== undefined) return { code, description: details, errorCode }
    const reason = details.replace(
      /^No connection established\. Last error: (Error: )?|\.? Resolution note: $/g,
      ''
    )
    // If a proxy fails, grpc-js logs why, and reports no reason.
    const proxy = this.options.proxy ? this.options.proxy.origin : 'in the environment'
    return { code, description: reason === 'undefined' ? `the proxy ${proxy} did not open a tunnel` : reason }
  }
}

function createClient({ address, ip }: Endpoint, { proxy, tls }: TransportOptions): Client {
  const security =
    tls === undefined
      ? credentials.createInsecure()
      : allowAddresses(
          credentials.createFromSecureContext(tls.secureContext, {
            rejectUnauthorized: tls.rejectUnauthorized
          })
        )
  const servername = tls?.servername
  const options = {
    ...CHANNEL_OPTIONS,
    ...(proxy !== undefined && { 'grpc.enable_http_proxy': 0 }),
    ...(servername && { 'grpc.ssl_target_name_override': servername, 'grpc.default_authority': servername })
  }
  if (ip !== undefined) {
    const [host, port] = address.split(':') as [string, string]
    const named = { 'grpc.default_authority': address, 'grpc.ssl_target_name_override': host }
    return new Client(`dns:${ip}:${port}`, security, { ...named, ...options })
  }
  // The scheme prevents a host with a name such as `unix` from being read as one.
  const target = `dns:${address}`
  if (!proxy) return new Client(target, security, options)
  const { hostname, port, username, password } = proxy
  // These are the options that grpc-js derives from its own proxy variables.
  return new Client(`dns:${hostname}:${port || 80}`, security, {
    'grpc.default_authority': address,
    'grpc.http_connect_target': target,
    ...(username + password !== '' && {
      'grpc.http_connect_creds': percentDecode(`${username}:${password}`)
    }),
    ...options
  })
}
