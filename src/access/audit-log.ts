import type { Clock, Logger } from '../kernel/index.js'
import type { AuditDetails, CallRights } from '../wire/index.js'
import { sanitizeDetails } from './audit-details.js'
import { clientNetworkKey } from './client-network-key.js'
import { LogRateLimiter } from './log-rate-limiter.js'

/**
 * A `rejected` call has changed nothing, whereas one that has `failed` or is `unknown` may have. An instruction in a stream is `received`
 * if the stream goes on after it.
 */
export type AuditOutcome = 'succeeded' | 'rejected' | 'failed' | 'unknown' | 'received'

/** One audited call, over any transport. */
export interface AuditRecord {
  readonly rights: CallRights
  /** The name of the gRPC method, or the HTTP method and path. */
  readonly action: string
  /** The caller's network address. A plugin has none. */
  readonly from: string | undefined
  readonly details: AuditDetails | undefined
  readonly outcome: AuditOutcome
  /** The HTTP status, or the code of a gRPC call's error. An error's message is never recorded, because it may quote the request. */
  readonly status?: number | string | undefined
  /** Whether the call needs no credentials. */
  readonly isOpen: boolean
  /** Whether a mere reader can cause any number of such records, as by opening a persistent stream. */
  readonly isRoutine?: boolean
}

/** The status of a call whose caller disconnected before the outcome was known, as in nginx. */
export const CLIENT_CLOSED_REQUEST = 499

/** Anyone can cause a rejection, so its record is kept short. */
const LIMITED_ACTION_CHARACTERS_MAX = 200
const LIMITED_FIELD_CHARACTERS_MAX = 200
/** Per caller and minute. Without a limit, a reader could rotate the records of real changes out of the log within seconds. */
const ROUTINE_RECORDS_MAX = 120

/** Returns the outcome that an HTTP status stands for. Each error code has such a status too. */
export function outcomeOf(status: number): AuditOutcome {
  if (status === CLIENT_CLOSED_REQUEST) return 'unknown'
  return status < 400 ? 'succeeded' : status < 500 ? 'rejected' : 'failed'
}

/** Writes the records of audited calls. With access control, those that any caller can cause are logged at a limited rate. */
export class AuditLog {
  readonly #byNetwork: LogRateLimiter
  readonly #byIdentity: LogRateLimiter
  readonly #routine: LogRateLimiter

  constructor(
    private readonly log: Logger,
    clock: Pick<Clock, 'monotonicMs'>,
    private readonly isGuarded: boolean
  ) {
    this.#byNetwork = new LogRateLimiter(clock)
    this.#byIdentity = new LogRateLimiter(clock)
    this.#routine = new LogRateLimiter(clock, ROUTINE_RECORDS_MAX)
  }

  write({ rights, action, from, details, outcome, status, isOpen, isRoutine }: AuditRecord): void {
    const { isIdentified, identity } = rights
    const isLimited = this.isGuarded && (!isIdentified || isOpen || outcome === 'rejected')
    const line = isLimited ? this.#nextLine(rights, from) : isRoutine ? this.#routine.next(identity.id) : {}
    if (line === undefined) return
    const request =
      details && sanitizeDetails(details, isLimited || isRoutine ? LIMITED_FIELD_CHARACTERS_MAX : undefined)
    // A user and an application may have the same name.
    const caller = isIdentified ? identity.id : undefined
    this.log.info(
      { request, caller, from, outcome, status, ...line },
      `[${quoteName(identity.name)}] ${isLimited ? action.slice(0, LIMITED_ACTION_CHARACTERS_MAX) : action}`
    )
  }

  /** Tells the author of a plugin that the records of a method or a route will not say what changed. */
  reportUndeclared(action: string): void {
    this.log.info(
      { action },
      'calls are audited without details, because their method or route declares no audit'
    )
  }

  #nextLine({ isIdentified, identity }: CallRights, from = '') {
    return isIdentified ? this.#byIdentity.next(identity.id) : this.#byNetwork.next(clientNetworkKey(from))
  }
}

/** Quotes a name that could pass for the rest of a record. */
export function quoteName(name: string): string {
  return /[\s[\]"=]/.test(name) ? JSON.stringify(name) : name
}
