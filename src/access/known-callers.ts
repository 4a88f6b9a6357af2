import type { Identity } from '../wire/index.js'
import type { AccessState } from './access-records.js'
import { hashToken } from './access-token.js'
import type { Grants } from './grants.js'

interface Caller extends Identity {
  readonly grants: Grants
}

const REMEMBERED_MAX = 10_000

/** Index of the applications and users for one `AccessState`. A new state needs a new index. */
export class KnownCallers {
  readonly #byHash = new Map<string, Caller>()
  readonly #byId = new Map<string, Caller>()
  /** Valid tokens that were used before, so that they need not be hashed again. */
  readonly #byToken = new Map<string, Caller>()

  constructor(readonly state: AccessState) {
    for (const { name, tokenHash, grants } of state.applications)
      this.#add({ id: applicationId(name), name, grants }, tokenHash)
    for (const user of state.users) {
      const { name, password, grants } = user
      this.#byId.set(userId(name), { id: userId(name), name, shown: password, grants })
    }
  }

  byToken(token: string): Identity | undefined {
    const remembered = this.#byToken.get(token)
    if (remembered !== undefined) return remembered
    const found = this.#byHash.get(hashToken(token))
    if (found !== undefined && this.#byToken.size < REMEMBERED_MAX) this.#byToken.set(token, found)
    return found
  }

  /** An application that its certificate has identified, so that no token is needed. */
  application(name: string): Identity | undefined {
    const id = applicationId(name)
    return this.#byId.has(id) ? { id, name } : undefined
  }

  /** The user, with the stored hash of the password as `shown`. */
  user(name: string): Identity | undefined {
    return this.#byId.get(userId(name))
  }

  /** Undefined: the caller was deleted, or the token or password that it used is no longer valid. */
  grantsOf({ id, shown }: Identity): Grants | undefined {
    const known = this.#byId.get(id)
    return shown === undefined || shown === known?.shown ? known?.grants : undefined
  }

  #add(caller: Caller, tokenHash: string): void {
    const known = { ...caller, shown: tokenHash }
    this.#byHash.set(tokenHash, known)
    this.#byId.set(caller.id, known)
  }
}

export function applicationId(name: string): string {
  return `application/${name}`
}

export function userId(name: string): string {
  return `user/${name}`
}
