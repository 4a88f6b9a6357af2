import { createSecureContext } from 'node:tls'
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
import { GrpcJsTransport } from './grpc-js-transport.js'
import type { ConnectionOptions } from './node-connection.js'
import { OwnTransport } from './own/own-transport.js'
import { type Headers, mayUseProxy, type TransportOptions } from './transport.js'

const MEMBERS = [
  'servers',
  'direct',
  'proxy',
  'transport',
  'context',
  'token',
  'tls',
  'tags',
  'connectTimeoutMs',
  'heartbeatMs',
  'signal'
]
const ADDRESS = /^(\[[\da-f:.]+\]|[\w.-]+)(?::(\d{1,5}))?$/i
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
  if (checkArray('servers', servers).length === 0)
    throw invalid('servers', 'an array of at least one address', servers)
  for (const [key, value] of Object.entries(checkObject('tags', tags))) checkString(`tags.${key}`, value)
  const { direct = false, proxy } = options
  if (typeof direct !== 'boolean') throw invalid('direct', 'true or false', direct)
  const transportOptions: TransportOptions = {
    proxy: proxy === undefined ? (direct ? false : undefined) : proxy !== false && toProxy(proxy),
    tls: tls === false ? undefined : toTlsOptions(tls === true ? {} : checkObject('tls', tls))
  }
  const channel = new ClusterChannel(servers.map(toAddress), {
    ...transportOptions,
    Transport: chooseTransport(options.transport, transportOptions),
    client: resolved,
    tags,
    isDirect: direct,
    heartbeatMs: checkInteger('heartbeatMs', options.heartbeatMs ?? 2_000, 1, 3_600_000),
    headers: headersOf(resolved, context, token)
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

function chooseTransport(
  name: ConnectOptions['transport'],
  options: TransportOptions
): ConnectionOptions['Transport'] {
  if (name !== undefined && name !== 'own' && name !== 'grpc-js')
    throw invalid('transport', "'own' or 'grpc-js'", name)
  if (name === 'own' && mayUseProxy(options))
    throw new TypeError("The transport 'own' cannot use a proxy. Set proxy to false, or omit transport")
  return name === 'grpc-js' || mayUseProxy(options) ? GrpcJsTransport : OwnTransport
}

function toTlsOptions(tls: TlsOptions): TransportOptions['tls'] {
  const servername = tls.servername ? checkName('tls.servername', tls.servername) : ''
  for (const name of ['ca', 'cert', 'key'] as const) {
    const value = tls[name]
    if (typeof value === 'string' && !value.includes('-----BEGIN'))
      throw new TypeError(`tls.${name} must be the contents of a PEM file, not its path`)
  }
  if ((tls.cert === undefined) !== (tls.key === undefined))
    throw new TypeError('tls.cert and tls.key must be given together')
  try {
    return {
      secureContext: createSecureContext(tls),
      rejectUnauthorized: tls.rejectUnauthorized !== false,
      servername
    }
  } catch (cause) {
    throw new TypeError(`tls is not valid: ${reasonOf(cause)}`, { cause })
  }
}

/** Returns a function that supplies the headers of each call. */
function headersOf(
  { clientId, clock }: ResolvedOptions,
  context: string,
  token: ConnectOptions['token']
): ConnectionOptions['headers'] {
  if (!isHeaderValue(context)) throw invalid('context', 'the name of a context', context)
  const common = {
    'axoniq-context': context,
    ...(isHeaderValue(clientId) && { 'axoniq-clientid': clientId })
  }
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

function withToken(common: Headers, token: unknown): Headers {
  // The message must not quote the value, which may be a secret.
  if (!isHeaderValue(token))
    throw new TypeError(
      'token must be a non-empty string of printable ASCII characters, without a line break'
    )
  return { ...common, 'axoniq-access-token': token }
}

function isHeaderValue(value: unknown): value is string {
  return typeof value === 'string' && HEADER_VALUE.test(value)
}
