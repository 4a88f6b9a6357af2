import type { Socket } from 'node:net'
import {
  type AccessGate,
  ALL_RIGHTS,
  BadRequest,
  CallRights,
  type Credentials,
  type HttpResponse,
  type Identity,
  NO_RIGHTS,
  ServerError
} from '../../../src/wire/index.js'
import { type IncomingRequest, isBrowser, queryValue, requestedContextName } from '../incoming-request.js'
import { redirect, relativeUrlPrefix } from '../page-route.js'
import { rejectCrossOriginMutation } from './browser-checks.js'
import type { Sessions } from './sessions.js'

/**
 * Authenticates and authorizes a request before its body is read, and sets its `rights`. Resolves with undefined if the request may
 * proceed, or with a login challenge if the caller is not authenticated. Rejects with AXONIQ-1001 if the caller lacks the permission.
 */
export type AuthGuard = (request: IncomingRequest) => Promise<HttpResponse | undefined>

export interface AuthGuardOptions {
  readonly gate: AccessGate
  readonly sessions: Sessions
  /** Returns the name of the application identified by the connection's client certificate. */
  readonly clientOf: (socket: Socket) => string | undefined
}

const ADMIN_CONTEXT = '_admin'
const TOKEN_HEADERS = ['axoniq-access-token', 'access-token']

/** Creates the `AuthGuard` of a port with access control. */
export function createAuthGuard(options: AuthGuardOptions): AuthGuard {
  return async request => {
    if (isOpen(request)) {
      request.rights = await optionalRights(request, options)
      return undefined
    }
    const identity = await authenticate(request, options)
    if (identity === undefined || identity instanceof ServerError) return challenge(request, identity)
    request.rights = new CallRights(options.gate, identity, request.route?.operation ?? 'AUTHENTICATED')
    authorize(request)
    return undefined
  }
}

/** Authorizes a request again once its body has arrived. Otherwise a caller could keep using a revoked permission by delaying the body. */
export function reauthorizeAfterBody(request: IncomingRequest): void {
  if (request.body === undefined || isOpen(request)) return
  request.rights.check(undefined)
  authorize(request)
}

/** Throws AXONIQ-1001 unless the caller currently has the permission that the route requires. */
export function checkPermission(request: IncomingRequest): void {
  for (const context of contextsToCheck(request)) request.rights.check(context)
}

/** Returns the contexts in which the caller needs the route's permission. An undefined element means that any context is sufficient. */
export function contextsToCheck(request: IncomingRequest): readonly (string | undefined)[] {
  const { route, rights, method } = request
  if (route === undefined || rights === ALL_RIGHTS || isOpen(request)) return []
  if (route.anyContext || route.operation === 'AUTHENTICATED') return [undefined]
  if (!route.adminContext) return [requestedContextName(request)]
  return namedContexts(request) ?? [method === 'GET' ? undefined : ADMIN_CONTEXT]
}

function authorize(request: IncomingRequest): void {
  // Reject conflicting contexts on every route. `AUTHENTICATED` routes need no further check, because they filter by context themselves.
  namedContexts(request)
  if (request.route?.operation !== 'AUTHENTICATED') checkPermission(request)
}

/** Returns the contexts named in the query string or the header. Throws if the two disagree, because a handler reads only one of them. */
function namedContexts(request: IncomingRequest): readonly string[] | undefined {
  const values = [
    queryValue(request, 'context'),
    queryValue(request, 'AxonIQ-Context'),
    request.headers['axoniq-context']
  ]
  const named = new Set(
    values.filter(name => typeof name === 'string').filter(name => name !== '' && name !== 'null')
  )
  if (named.size > 1)
    throw new BadRequest(
      `The request specifies conflicting contexts (${[...named].join(' and ')}). Specify only one`
    )
  const [list] = named
  return list?.split(',').map(name => name.trim())
}

/**
 * Returns whether a request needs no credentials. For the start page, only browsers must log in. Other clients, such as load balancers,
 * receive a fixed text.
 */
function isOpen(request: IncomingRequest): boolean {
  return request.route?.operation === 'OPEN' || (isStartPage(request) && !isBrowser(request))
}

function isStartPage({ route }: IncomingRequest): boolean {
  return route?.method === 'GET' && route.path === '/'
}

/** On a route that needs no credentials, still tries to authenticate the caller, who may then see more, such as health details. */
async function optionalRights(request: IncomingRequest, options: AuthGuardOptions): Promise<CallRights> {
  const { gate } = options
  try {
    const identity = await (accessToken(request) === undefined
      ? ambientIdentity(request, options)
      : gate.identify(readCredentials(request, options)))
    return identity === undefined ? NO_RIGHTS : new CallRights(gate, identity, 'AUTHENTICATED')
  } catch {
    return NO_RIGHTS
  }
}

/** Authenticates the caller. A wrong-password error is returned, not thrown. It becomes a 401, which makes a browser prompt again. */
async function authenticate(
  request: IncomingRequest,
  options: AuthGuardOptions
): Promise<Identity | ServerError | undefined> {
  const { gate } = options
  if (accessToken(request) !== undefined) return gate.identify(readCredentials(request, options))
  const basic = basicAuth(request)
  const identity = await (basic === undefined
    ? ambientIdentity(request, options)
    : gate.login(basic.name, basic.password, request.ip).catch((error: unknown) => {
        if (error instanceof ServerError && error.code === 'AXONIQ-1001') return error
        throw error
      }))
  if (identity instanceof ServerError) return identity
  if (identity === undefined || !gate.may(identity, 'AUTHENTICATED', undefined)) return undefined
  rejectCrossOriginMutation(request)
  return identity
}

/** Authenticates with the credentials that a browser or its proxy attaches to every request: cookie, certificate or `Authorization`. */
async function ambientIdentity(
  request: IncomingRequest,
  options: AuthGuardOptions
): Promise<Identity | undefined> {
  const identity = options.sessions.identityOf(request)
  if (identity !== undefined && options.gate.may(identity, 'AUTHENTICATED', undefined)) return identity
  const credentials = readCredentials(request, options)
  if (credentials.certificate === undefined && credentials.authorization === undefined) return undefined
  try {
    return await options.gate.identify(credentials)
  } catch (error) {
    // A challenge would not tell the holder of a bearer token that it has expired.
    if (
      error instanceof ServerError &&
      error.cause !== 'expired token' &&
      ['AXONIQ-1000', 'AXONIQ-1001'].includes(error.code)
    )
      return undefined
    throw error
  }
}

/** Reads a request's credentials, except for Basic authentication. Passwords must go through `login`, which throttles guessing. */
function readCredentials(request: IncomingRequest, { clientOf }: AuthGuardOptions): Credentials {
  return {
    token: accessToken(request),
    authorization: basicAuth(request) === undefined ? request.headers.authorization : undefined,
    certificate: clientOf(request.socket),
    from: request.ip
  }
}

/** Reads the access token from a header or a query parameter. A browser's `EventSource` needs the latter: it cannot send headers. */
function accessToken(request: IncomingRequest): string | undefined {
  for (const name of TOKEN_HEADERS) {
    const value = request.headers[name]
    if (typeof value === 'string' && value !== '') return value
  }
  return queryValue(request, 'AxonIQ-Access-Token')
}

/** Parses Basic credentials (RFC 7617) as UTF-8. */
function basicAuth({ headers }: IncomingRequest): { name: string; password: string } | undefined {
  const [, encoded] = /^basic\s+([\w+/=-]+)\s*$/i.exec(headers.authorization ?? '') ?? []
  if (encoded === undefined) return undefined
  const text = Buffer.from(encoded, 'base64').toString('utf8')
  const colon = text.indexOf(':')
  return colon < 0 ? undefined : { name: text.slice(0, colon), password: text.slice(colon + 1) }
}

/** Redirects a browser's page request to the login form. Any other request gets a 401, which makes a browser prompt for credentials. */
function challenge(request: IncomingRequest, wrongPassword: ServerError | undefined): HttpResponse {
  if (isStartPage(request)) return redirect(`${relativeUrlPrefix(request)}login`)
  const path = request.route?.path
  if (isBrowser(request) && path?.endsWith('.html'))
    return redirect(`${'../'.repeat(path.split('/').length - 2)}login`)
  const { code, message } = wrongPassword ?? {
    code: 'AXONIQ-1000',
    message:
      'Authentication required: send an access token (header AxonIQ-Access-Token), or a user name and password'
  }
  // The dashboard script redirects to the login form itself, so its requests must not trigger the browser's password prompt.
  const scheme = request.headers['x-requested-with'] === 'XMLHttpRequest' ? 'Form' : 'Basic'
  return {
    status: 401,
    headers: { 'WWW-Authenticate': `${scheme} realm="Realm"`, 'AxonIQ-ErrorCode': code },
    body: `[${code}] ${message}`
  }
}
