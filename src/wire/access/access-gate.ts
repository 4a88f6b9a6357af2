import { hash } from 'node:crypto'
import { type Settings, token } from '../../kernel/index.js'
import type { ServerError } from '../server-error.js'
import type { Operation } from './operation.js'

/** The credentials that a caller presented. */
export interface Credentials {
  /** Value of the `AxonIQ-Access-Token` header. */
  readonly token?: string | undefined
  /** Full value of the `Authorization` header, such as `Bearer abc`. */
  readonly authorization?: string | undefined
  /** Name in the verified client certificate. */
  readonly certificate?: string | undefined
  /** Network address of the caller. */
  readonly from: string
}

/** An authenticated caller, such as an application or a user. */
export interface Identity {
  /** Stable identifier, derived from the caller's kind and name. */
  readonly id: string
  readonly name: string
  /** Hash of the token or password that the caller presented. Changing that token or password invalidates this identity. */
  readonly shown?: string | undefined
  /** Tells one token of the caller from another where `shown` is absent, as in a forwarded call. Read it with `credentialOf`. */
  readonly credential?: string | undefined
  /** Roles as `ROLE@context`. Set this if other nodes cannot look up the caller. A forwarded call carries all members but `shown`. */
  readonly roles?: readonly string[] | undefined
}

/** Returns a text that changes with the caller's token or password, and from which neither can be derived. */
export function credentialOf({ credential, shown }: Identity): string | undefined {
  return credential ?? (shown && hash('sha256', shown, 'base64').slice(0, 22))
}

const PLUGIN_PREFIX = 'plugin/'

/** Returns the id and the name of a plugin's identity. The ids of all other callers start differently. */
export function pluginId(name: string): string {
  return PLUGIN_PREFIX + name
}

export function isPlugin({ id }: Identity): boolean {
  return id.startsWith(PLUGIN_PREFIX)
}

/** A caller that an authenticator or a login provider has identified. */
export interface Principal {
  /** The name that appears in the audit log and in errors; at most 255 characters. */
  readonly name: string
  /** Each entry is `ROLE@context`, or just `ROLE` for all contexts. */
  readonly roles: readonly string[]
  /** How long an authenticator's result may be cached. It cannot exceed `accesscontrol.cache-ttl`. */
  readonly ttlMs?: number
  /**
   * How long the credentials remain valid. The caller then loses all permissions, even if the authenticator is failing. A login lasts at
   * most an hour.
   */
  readonly lifetimeMs?: number
}

/** A long-running call that must be terminated if the caller's authorization is revoked. */
export interface RevocableCall {
  readonly identity: Identity
  readonly operation: Operation
  /** The context of the call, or undefined if the call spans several contexts. */
  readonly context: string | undefined
  /** Terminates the call because the caller is no longer authorized. */
  refuse(error: ServerError): void
}

/** Authenticates and authorizes callers. A plugin can provide its own implementation to replace the built-in `access-control`. */
export interface AccessGate {
  /** Whether access control is enabled. If it is not, callers need no credentials. */
  readonly isClosed: boolean
  /**
   * Authenticates a caller. Throws AXONIQ-1000 if credentials are missing and AXONIQ-1001 if they are invalid. If the result is a promise,
   * the call is suspended until it settles.
   */
  identify(credentials: Credentials): Identity | Promise<Identity>
  /** Authenticates a user by name and password. Asynchronous because password hashing is slow. */
  login(name: string, password: string, from: string): Promise<Identity>
  /** Returns the identity of a user whom the named `LoginProvider` has authenticated. A gate without it supports no login providers. */
  acceptLogin?(provider: string, principal: Principal, from: string): Identity
  /** Returns whether the identity is still valid and may perform the operation in `context`. An undefined `context` means any context. */
  may(identity: Identity, operation: Operation, context: string | undefined): boolean
  /** Like `may`, but throws AXONIQ-1001 instead of returning false. The error message lists the roles that would grant access. */
  check(identity: Identity, operation: Operation, context: string | undefined): void
  /** Returns the caller's roles as `ROLE@context`, for display only. If this method is not implemented, `identity.roles` is shown. */
  rolesOf?(identity: Identity): readonly string[]
  /** Watches a long-running call and terminates it if its authorization is revoked. Call the returned function when the call ends. */
  hold(call: RevocableCall): () => void
}

export const AccessGate = token<AccessGate>('wire/AccessGate@1')

export const MISSING_GATE_MESSAGE =
  'axoniq.axonserver.accesscontrol.enabled is true, but no plugin provides access control. Add access-control to myelin.plugins'

/** Returns the access gate, or undefined if access control is disabled. Throws if it is enabled but no plugin provides a gate. */
export function activeAccessGate(gate: AccessGate | undefined, settings: Settings): AccessGate | undefined {
  if (gate?.isClosed === true) return gate
  if (gate !== undefined || !settings.boolean('axoniq.axonserver.accesscontrol.enabled')) return undefined
  throw new Error(MISSING_GATE_MESSAGE)
}
