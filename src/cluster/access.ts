import {
  type AccessAdministration,
  type AccessChange,
  type AccessState,
  type Expires,
  newToken,
  type PasswordHasher,
  parseExpiry,
  parseOverlapMs,
  requireAdministratorPassword,
  type SaveApplicationRequest,
  type SaveUserRequest,
  type TokenExpiry,
  toStoredToken
} from '../access/index.js'
import { ServerError } from '../wire/index.js'
import type { Cluster } from './cluster.js'
import { ACCOUNTS_FEATURE_VERSION } from './metadata/schema.js'

/** Manages the cluster's applications and users through the `_admin` log. */
export class ClusterAccess implements AccessAdministration {
  constructor(
    private readonly cluster: Pick<Cluster, 'admin' | 'changes' | 'options'>,
    readonly passwords: PasswordHasher
  ) {}

  get state(): AccessState {
    return this.cluster.admin.metadata.access
  }

  async saveApplication({ token, expires, ...fields }: SaveApplicationRequest): Promise<string> {
    // Try an update first, because the application may exist without this node knowing yet. Generating a new token would lock it out.
    if (!token && (await this.#update({ ...fields, ...this.#expiryOf(fields.name, expires) }))) return ''
    const effectiveToken = token || newToken()
    const stored = toStoredToken(effectiveToken)
    const application = { ...fields, ...stored, ...this.#expiryOf(fields.name, expires, stored.tokenHash) }
    await this.#send({ kind: 'saveApplication', application })
    return effectiveToken
  }

  async renewToken(name: string, expires?: Expires, overlap?: string): Promise<string> {
    const token = newToken()
    const stored = toStoredToken(token)
    await this.#send({
      kind: 'renewToken',
      name,
      ...stored,
      ...this.#expiryOf(name, expires, stored.tokenHash),
      ...(overlap !== undefined && {
        overlapEndsAtMs: Math.floor(this.cluster.options.clock.now()) + parseOverlapMs(overlap)
      })
    })
    return token
  }

  async recordTokenUse(tokenHashes: readonly string[]): Promise<boolean> {
    const change = {
      kind: 'recordTokenUse',
      tokenHashes,
      atMs: Math.floor(this.cluster.options.clock.now())
    } as const
    if (this.cluster.admin.unsupportedFieldsIn({ kind: 'access', change }).length > 0) return false
    await this.#send(change)
    return true
  }

  deleteApplication(name: string): Promise<void> {
    return this.#send({ kind: 'deleteApplication', name })
  }

  async saveUser({ password, ...user }: SaveUserRequest): Promise<void> {
    const hashed = password ? { password: await this.passwords.hash(password) } : {}
    requireAdministratorPassword(this.state, { ...user, ...hashed })
    await this.#send({ kind: 'saveUser', user: { ...user, ...hashed } })
  }

  deleteUser(name: string): Promise<void> {
    return this.#send({ kind: 'deleteUser', name })
  }

  onChange(listener: () => void): void {
    this.cluster.admin.onAccessChange(listener)
  }

  /** Returns the `expiry` of a change that sets this token, if any. It is omitted where possible, because it needs all nodes upgraded. */
  #expiryOf(name: string, expires: Expires, tokenHash?: string): { expiry?: TokenExpiry | null } {
    const { admin, options } = this.cluster
    if (expires !== undefined) {
      const expiry = parseExpiry(expires, options.clock.now())
      return expiry === null && admin.featureVersion < ACCOUNTS_FEATURE_VERSION ? {} : { expiry }
    }
    const former = this.state.applications.find(application => application.name === name)
    if (former?.expiry === undefined || tokenHash === undefined || tokenHash === former.tokenHash) return {}
    const { lifetimeMs } = former.expiry
    return { expiry: { atMs: Math.floor(options.clock.now()) + lifetimeMs, lifetimeMs } }
  }

  /** Updates an application without changing its token. Returns false if the application does not exist. */
  async #update(
    application: Extract<AccessChange, { kind: 'saveApplication' }>['application']
  ): Promise<boolean> {
    try {
      await this.#send({ kind: 'saveApplication', application })
      return true
    } catch (error) {
      if (error instanceof ServerError && error.code === 'AXONIQ-1300') return false
      throw error
    }
  }

  #send(change: AccessChange): Promise<void> {
    return this.cluster.changes.send({ kind: 'access', change })
  }
}
