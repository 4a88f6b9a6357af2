import type { Socket } from 'node:net'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import {
  type AccessGate,
  CallRights,
  type Credentials,
  type Identity,
  NO_RIGHTS,
  type Operation,
  ServerError
} from '../../../src/wire/index.js'
import { isBrowser } from '../error-responses.js'
import { relativeBase } from '../page-route.js'
import { BadRequest, query } from '../parameters.js'
import { basicOf, tokenOf } from './credentials.js'
import { refuseForeignPage } from './foreign-page.js'
import type { Sessions } from './sessions.js'

export interface GuardParts {
  readonly gate: AccessGate
  readonly sessions: Sessions
  /** The application that the certificate of a connection names. */
  readonly clientOf: (socket: Socket) => string | undefined
}

/** The context whose roles count for changes that name no context. */
const ADMIN_CONTEXT = '_admin'

/** Identifies the caller of each request and checks its rights, before the body is read. */
export function guard(app: FastifyInstance, parts: GuardParts): void {
  const { gate } = parts
  app.addHook('onRequest', async (request, reply) => {
    const operation = request.routeOptions.config?.operation ?? 'AUTHENTICATED'
    if (operation === 'OPEN' || (isPage(request) && !isBrowser(request))) {
      request.rights = await known(request, parts)
      return undefined
    }
    const identity = await identify(request, parts).catch((error: unknown) => {
      if (error instanceof WrongPassword) return error
      throw error
    })
    if (identity === undefined || identity instanceof WrongPassword)
      return sendAway(request, reply, identity?.message)
    request.rights = new CallRights(gate, identity, operation)
    checkContexts(request, request.rights, operation)
    return undefined
  })
  // A caller can hold back its body until it has lost the right.
  app.addHook('preHandler', async request => {
    const operation = request.routeOptions.config?.operation ?? 'AUTHENTICATED'
    if (request.body === undefined || operation === 'OPEN') return
    request.rights.check(undefined)
    checkContexts(request, request.rights, operation)
  })
}

class WrongPassword extends Error {}

/** The caller of an open route, if it can be identified: known callers may see more there, such as the details of health. */
async function known(request: FastifyRequest, parts: GuardParts): Promise<CallRights> {
  const { gate } = parts
  const token = tokenOf(request)
  try {
    const identity = await (token === undefined
      ? lastingIdentity(request, parts)
      : gate.identify(credentialsOf(request, parts)))
    return identity === undefined ? NO_RIGHTS : new CallRights(gate, identity, 'AUTHENTICATED')
  } catch {
    return NO_RIGHTS
  }
}

async function identify(request: FastifyRequest, parts: GuardParts): Promise<Identity | undefined> {
  const { gate } = parts
  const token = tokenOf(request)
  if (token !== undefined) return gate.identify(credentialsOf(request, parts))
  const basic = basicOf(request)
  const identity =
    basic === undefined
      ? await lastingIdentity(request, parts)
      : await gate.login(basic.name, basic.password, request.ip).catch(askAgain)
  if (identity === undefined || !gate.may(identity, 'AUTHENTICATED', undefined)) return undefined
  refuseForeignPage(request)
  return identity
}

/** 401 and not 403, so that a browser asks for name and password once more. */
function askAgain(error: unknown): never {
  throw error instanceof ServerError && error.code === 'AXONIQ-1001'
    ? new WrongPassword(error.message)
    : error
}

/** The caller by the cookie of its login, its certificate or `Authorization`, which a browser or its proxy sends with every request. */
async function lastingIdentity(request: FastifyRequest, parts: GuardParts): Promise<Identity | undefined> {
  const identity = parts.sessions.identityOf(request)
  if (identity !== undefined) return identity
  const credentials = credentialsOf(request, parts)
  if (credentials.certificate === undefined && credentials.authorization === undefined) return undefined
  try {
    return await parts.gate.identify(credentials)
  } catch (error) {
    if (error instanceof ServerError && ['AXONIQ-1000', 'AXONIQ-1001'].includes(error.code)) return undefined
    throw error
  }
}

/** Leaves out a name with a password: those go to `login`, which slows down guessing. */
function credentialsOf(request: FastifyRequest, { clientOf }: GuardParts): Credentials {
  return {
    token: tokenOf(request),
    authorization: basicOf(request) === undefined ? request.headers.authorization : undefined,
    certificate: clientOf(request.raw.socket),
    from: request.ip
  }
}

function isPage({ routeOptions }: FastifyRequest): boolean {
  return routeOptions.config?.isPage === true
}

/** Redirects browsers from a page to the login. Other requests get a 401, for which browsers ask for name and password. */
function sendAway(request: FastifyRequest, reply: FastifyReply, wrong?: string): FastifyReply {
  if (isPage(request)) return reply.redirect(`${relativeBase(request)}login`, 302)
  if (isBrowser(request) && request.routeOptions.url?.endsWith('.html')) {
    const depth = request.routeOptions.url.slice(request.server.prefix.length).split('/').length - 2
    return reply.redirect(`${'../'.repeat(depth)}login`, 302)
  }
  const code = wrong === undefined ? 'AXONIQ-1000' : 'AXONIQ-1001'
  const wanted = 'This server wants an access token (header AxonIQ-Access-Token), or a user name and password'
  // The script of a page leads to the login itself, so the browser must not ask.
  const scheme = request.headers['x-requested-with'] === 'XMLHttpRequest' ? 'Form' : 'Basic'
  return reply
    .code(401)
    .header('WWW-Authenticate', `${scheme} realm="Realm"`)
    .header('AxonIQ-ErrorCode', code)
    .type('text/plain; charset=utf-8')
    .send(`[${code}] ${wrong ?? wanted}`)
}

/** Checks the right for every context that the request names. Routes with AUTHENTICATED filter by context themselves. */
function checkContexts(request: FastifyRequest, rights: CallRights, operation: Operation): void {
  const named = namedContexts(request)
  if (operation === 'AUTHENTICATED') return
  const { checkedContext } = request.routeOptions.config
  if (checkedContext !== undefined) rights.check(checkedContext(request))
  else if (named !== undefined) for (const context of named) rights.check(context)
  else rights.check(request.method === 'GET' ? undefined : ADMIN_CONTEXT)
}

/** The contexts in the header and parameters. All must be equal, because a route reads only one of them. */
function namedContexts(request: FastifyRequest): readonly string[] | undefined {
  const { 'axoniq-context': header } = request.headers
  const given = [query(request, 'context'), query(request, 'AxonIQ-Context'), header]
  const texts = given.filter(name => typeof name === 'string')
  const named = new Set(texts.filter(name => name !== '' && name !== 'null'))
  if (named.size > 1)
    throw new BadRequest(`The request names the contexts ${[...named].join(' and ')}: send one of them`)
  const [name] = named
  return name?.split(',').map(part => part.trim())
}
