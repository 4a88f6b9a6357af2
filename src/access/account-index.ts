import type { Clock } from '../kernel/index.js'
import { credentialOf, type Identity } from '../wire/index.js'
import type { AccessState } from './access-records.js'
import { hashToken } from './access-token.js'
import type { Grants } from './grants.js'

interface Caller extends Identity {
  readonly grants: Grants
  readonly expiresAtMs?: number | undefined
  /** The same caller with the token that it had before. */
  readonly former?: Caller | undefined
}

const CACHED_TOKENS_MAX = 10_000

/** An index of the applications and users in one `AccessState`. It must be rebuilt when the state changes. */
export class AccountIndex {
  readonly #byHash = new Map<string, Caller>()
  readonly #byId = new Map<string, Caller>()
  /** Identities by valid token, cached so that each token is hashed only once. */
  readonly #byToken = new Map<string, Caller>()

  constructor(
    readonly state: AccessState,
    private readonly clock: Pick<Clock, 'now'>
  ) {
    for (const { name, tokenHash, grants, expiry, formerToken } of state.applications) {
      const account = { id: applicationId(name), name, grants }
      const former = formerToken && {
        ...account,
        shown: formerToken.tokenHash,
        expiresAtMs: formerToken.expiresAtMs
      }
      const caller = { ...account, shown: tokenHash, expiresAtMs: expiry?.atMs, former }
      // Another application may have been registered with the former token since.
      if (former !== undefined && !this.#byHash.has(former.shown)) this.#byHash.set(former.shown, former)
      this.#byHash.set(tokenHash, caller)
      this.#byId.set(caller.id, caller)
    }
    for (const { name, password, grants } of state.users)
      this.#byId.set(userId(name), { id: userId(name), name, shown: password, grants })
  }

  /** Returns the application that has this token, if any. */
  byToken(token: string): Identity | undefined {
    const cached = this.#byToken.get(token)
    if (cached !== undefined) return cached
    const found = this.#byHash.get(hashToken(token))
    if (found !== undefined && this.#byToken.size < CACHED_TOKENS_MAX) this.#byToken.set(token, found)
    return found
  }

  /** Returns the identity of an application that authenticated with a certificate. The identity stays valid if the token changes. */
  application(name: string): Identity | undefined {
    const known = this.#byId.get(applicationId(name))
    return known && { id: known.id, name, credential: credentialOf(known) }
  }

  /** Returns the user's identity, which carries the stored password hash. */
  user(name: string): Identity | undefined {
    return this.#byId.get(userId(name))
  }

  /** Returns the caller's grants, or undefined if the caller was deleted, its token or password has changed, or its token has expired. */
  grantsOf(identity: Identity): Grants | undefined {
    if (identity.shown === undefined) return this.#byId.get(identity.id)?.grants
    const known = this.#withCredential(identity)
    return known !== undefined && !this.#hasExpired(known) ? known.grants : undefined
  }

  /** Returns when the token that the caller presented expired, or undefined if it has not. */
  expiredAtMs(identity: Identity): number | undefined {
    const known = this.#withCredential(identity)
    return known !== undefined && this.#hasExpired(known) ? known.expiresAtMs : undefined
  }

  /** Returns the hash of the token or password that the caller presented. A certificate stands for its application's token. */
  credentialOf({ id, shown }: Identity): string | undefined {
    return shown ?? this.#byId.get(id)?.shown
  }

  #withCredential({ id, shown }: Identity): Caller | undefined {
    const known = this.#byId.get(id)
    if (shown === known?.shown) return known
    return shown === known?.former?.shown ? known?.former : undefined
  }

  #hasExpired({ expiresAtMs }: Caller): boolean {
    return expiresAtMs !== undefined && this.clock.now() >= expiresAtMs
  }
}

export function applicationId(name: string): string {
  return `application/${name}`
}

export function userId(name: string): string {
  return `user/${name}`
}
