import { createSecureContext } from 'node:tls'
import { type ChannelCredentials, credentials, Metadata } from '@grpc/grpc-js'
import type { Client } from '../api.js'
import { retrying, TimedRetry } from '../calls/retry.js'
import { Session } from '../calls/session.js'
import { abortable, within } from '../calls/waiting.js'
import {
  checkArray,
  checkInteger,
  checkName,
  checkObject,
  checkOptions,
  checkString,
  invalid
} from '../check.js'
import { createClient } from '../client.js'
import { ConnectionError, reasonOf } from '../errors.js'
import { type ResolvedOptions, resolveOptions } from '../options.js'
import type { Schema } from '../types.js'
import { ClusterChannel } from './cluster-channel.js'
import type { ConnectOptions, TlsOptions } from './connect-options.js'
import { allowAddresses } from './tls-credentials.js'

const MEMBERS = [
  'servers',
  'direct',
  'proxy',
  'context',
  'token',
  'tls',
  'tags',
  'connectTimeoutMs',
  'heartbeatMs',
  'signal'
]
const ADDRESS = /^(\[[\da-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?$/i
/** Limits a response. It is far above the server's default limit of 4 MiB, which an operator may raise. */
const MESSAGE_BYTES_MAX = 256 * 1024 * 1024

const TOKEN_TIMEOUT_MS = 10_000
const HEADER_VALUE = /^[ -~]+$/

/**
 * Connects to a node of a cluster, and resolves once that node has accepted the client. From then on, the client reconnects by itself.
 * It keeps the process alive until it is closed. `signal` aborts only the connecting.
 */
export async function connect<S extends Schema = Schema>(options: ConnectOptions = {}): Promise<Client<S>> {
  const resolved = resolveOptions(options, MEMBERS)
  const { servers = ['localhost'], context = 'default', token, tls = false, tags = {} } = options
  const { signal } = checkOptions({ signal: options.signal })
  const retryTimeoutMs = checkInteger('connectTimeoutMs', options.connectTimeoutMs ?? 5_000)
  const tlsOptions = typeof tls === 'boolean' ? undefined : checkObject('tls', tls)
  const servername = tlsOptions?.servername && checkName('tls.servername', tlsOptions.servername)
  if (checkArray('servers', servers).length === 0)
    throw invalid('servers', 'an array of at least one address', servers)
  for (const [key, value] of Object.entries(checkObject('tags', tags))) checkString(`tags.${key}`, value)
  const { direct = false, proxy } = options
  if (typeof direct !== 'boolean') throw invalid('direct', 'true or false', direct)
  const channel = new ClusterChannel(servers.map(toAddress), {
    client: resolved,
    tags,
    isDirect: direct,
    proxy: proxy === undefined || proxy === false ? undefined : toProxy(proxy),
    heartbeatMs: checkInteger('heartbeatMs', options.heartbeatMs ?? 2_000, 1, 3_600_000),
    headers: headersOf(resolved, context, token),
    credentials: tls ? secureCredentials(tlsOptions) : credentials.createInsecure(),
    channelOptions: {
      // The client decides itself what is safe to send again.
      'grpc.enable_retries': 0,
      // Without this, grpc-js would share a connection, and its reconnect backoff, with other channels to the same address.
      'grpc.use_local_subchannel_pool': 1,
      'grpc.enable_channelz': 0,
      // With the default of 64 KiB, a subscription's batch would arrive in pieces, a round trip apart.
      'grpc-node.flow_control_window': 1024 * 1024,
      'grpc.max_receive_message_length': MESSAGE_BYTES_MAX,
      ...((direct || proxy !== undefined) && { 'grpc.enable_http_proxy': 0 }),
      ...(servername && { 'grpc.ssl_target_name_override': servername, 'grpc.default_authority': servername })
    }
  })
  const connecting = new Session(channel, { ...resolved, retryTimeoutMs })
  try {
    signal?.throwIfAborted()
    await retrying(new TimedRetry(connecting, signal), () => abortable(channel.connection(), [signal]))
  } catch (error) {
    await connecting.close()
    throw error
  }
  return createClient<S>(channel, resolved)
}

function toAddress(server: string): string {
  const [, host, port = '8124'] = (typeof server === 'string' && ADDRESS.exec(server)) || []
  if (host === undefined || Number(port) > 65_535)
    throw invalid('Each of servers', 'host or host:port', server)
  return `${host}:${port}`
}

function toProxy(text: string): URL {
  const url = URL.parse(text)
  // The message must not quote the value, which may contain a password.
  if (url?.protocol !== 'http:') throw new TypeError('The URL of a proxy for gRPC must start with http://')
  return url
}

function secureCredentials(tls: TlsOptions = {}): ChannelCredentials {
  for (const name of ['ca', 'cert', 'key'] as const) {
    const value = tls[name]
    if (typeof value === 'string' && !value.includes('-----BEGIN'))
      throw new TypeError(`tls.${name} must be the contents of a PEM file, not its path`)
  }
  if ((tls.cert === undefined) !== (tls.key === undefined))
    throw new TypeError('tls.cert and tls.key must be given together')
  try {
    const rejectUnauthorized = tls.rejectUnauthorized !== false
    return allowAddresses(
      credentials.createFromSecureContext(createSecureContext(tls), { rejectUnauthorized })
    )
  } catch (cause) {
    throw new TypeError(`tls is not valid: ${reasonOf(cause)}`, { cause })
  }
}

/** Returns a function that supplies the headers of each call. */
function headersOf(
  { clientId, clock }: ResolvedOptions,
  context: string,
  token: ConnectOptions['token']
): () => Metadata | Promise<Metadata> {
  if (!isHeaderValue(context)) throw invalid('context', 'the name of a context', context)
  const common = new Metadata()
  common.set('axoniq-context', context)
  if (isHeaderValue(clientId)) common.set('axoniq-clientid', clientId)
  if (typeof token !== 'function') {
    const headers = token === undefined ? common : withToken(common, token)
    return () => headers
  }
  const fetchToken = async () => ({ value: await token() })
  return async () => {
    // An identity provider that is down is retried like a node that is down.
    const fetched = await within(clock, TOKEN_TIMEOUT_MS, fetchToken()).catch((cause: unknown) => {
      throw new ConnectionError(`The token function failed: ${reasonOf(cause)}`, { cause })
    })
    if (fetched === undefined)
      throw new ConnectionError(`The token function took more than ${TOKEN_TIMEOUT_MS} ms`)
    return withToken(common, fetched.value)
  }
}

function withToken(common: Metadata, token: unknown): Metadata {
  // The message must not quote the value, which may be a secret.
  if (!isHeaderValue(token))
    throw new TypeError(
      'token must be a non-empty string of printable ASCII characters, without a line break'
    )
  const headers = common.clone()
  headers.set('axoniq-access-token', token)
  return headers
}

function isHeaderValue(value: unknown): value is string {
  return typeof value === 'string' && HEADER_VALUE.test(value)
}
