import { type Services, type Settings, token } from '../../kernel/index.js'
import type { ServerError } from '../server-error.js'
import type { Operation } from './operation.js'

/** What identifies a caller. */
export interface Credentials {
  /** Header `AxonIQ-Access-Token`. */
  readonly token?: string | undefined
  /** The whole header `Authorization`, such as `Bearer abc`. */
  readonly authorization?: string | undefined
  /** Name from the client certificate, which was verified. */
  readonly certificate?: string | undefined
  /** Address of the caller. */
  readonly from: string
}

/** A caller that was identified, for example an application or a user. */
export interface Identity {
  /** Made of kind and name, so it is equal for the same caller. */
  readonly id: string
  readonly name: string
  /** Hash of the token or password that the caller used. When the token or password changes, this identity loses its rights. */
  readonly shown?: string | undefined
  /** `ROLE@context`, for a caller that other nodes cannot look up. A forwarded call carries `id`, `name` and these. */
  readonly roles?: readonly string[] | undefined
}

export interface HeldCall {
  readonly identity: Identity
  readonly operation: Operation
  /** Undefined: the call uses several contexts. */
  readonly context: string | undefined
  /** Ends the call, because the caller has lost the right to it. */
  refuse(error: ServerError): void
}

/** Decides which caller may do what. A plugin may provide its own, in place of the server's plugin `access-control`. */
export interface AccessGate {
  /** False: access control is off, and callers need no credentials. */
  readonly isClosed: boolean
  /** Throws AXONIQ-1000 without credentials, AXONIQ-1001 if they are unknown. With a promise, the call waits for it. */
  identify(credentials: Credentials): Identity | Promise<Identity>
  /** Identifies a user by name and password. Asynchronous, because hashing a password is slow. */
  login(name: string, password: string, from: string): Promise<Identity>
  /** Also false if the identity is no longer valid. Context undefined: true if one context allows it. */
  may(identity: Identity, operation: Operation, context: string | undefined): boolean
  /** Like `may`, but throws AXONIQ-1001 instead of returning false. The message names the roles that would be enough. */
  check(identity: Identity, operation: Operation, context: string | undefined): void
  /** The roles of a caller as `ROLE@context`, only to show them. Without this method, those of the identity are shown. */
  rolesOf?(identity: Identity): readonly string[]
  /** Ends a long call when its caller loses the right to it. Call the returned function when the call is over. */
  hold(call: HeldCall): () => void
}

export const AccessGate = token<AccessGate>('wire/AccessGate@1')

export const MISSING_GATE =
  'axoniq.axonserver.accesscontrol.enabled is true, and no plugin provides access control: add access-control to myelin.plugins'

/** The gate if access control is on, else undefined. Throws if the settings turn it on and no plugin provides it. */
export function closedGate(services: Services, settings: Settings): AccessGate | undefined {
  const gate = services.find(AccessGate)
  if (gate?.isClosed === true) return gate
  if (gate !== undefined || !settings.boolean('axoniq.axonserver.accesscontrol.enabled')) return undefined
  throw new Error(MISSING_GATE)
}
