import { Metadata } from '@grpc/grpc-js'
import { within } from '../calls/waiting.js'
import { invalid } from '../check.js'
import { ConnectionError, reasonOf } from '../errors.js'
import type { ResolvedOptions } from '../options.js'
import type { ConnectOptions } from './connect-options.js'

const TOKEN_TIMEOUT_MS = 10_000
const HEADER_VALUE = /^[ -~]+$/

/** Returns a function that supplies the headers of each call. */
export function headersOf(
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
