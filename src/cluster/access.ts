import {
  type AccessAdministration,
  type AccessChange,
  type AccessState,
  newToken,
  type PasswordHasher,
  type SaveApplicationRequest,
  type SaveUserRequest,
  toStoredToken
} from '../access/index.js'
import { ServerError } from '../wire/index.js'
import type { Cluster } from './cluster.js'

/** Manages the cluster's applications and users through the `_admin` log. */
export class ClusterAccess implements AccessAdministration {
  constructor(
    private readonly cluster: Pick<Cluster, 'admin' | 'changes'>,
    readonly passwords: PasswordHasher
  ) {}

  get state(): AccessState {
    return this.cluster.admin.metadata.access
  }

  async saveApplication({ token, ...application }: SaveApplicationRequest): Promise<string> {
    // Try an update first, because the application may exist without this node knowing yet. Generating a new token would lock it out.
    if (!token && (await this.#update(application))) return ''
    const effectiveToken = token || newToken()
    await this.#send({
      kind: 'saveApplication',
      application: { ...application, ...toStoredToken(effectiveToken) }
    })
    return effectiveToken
  }

  async renewToken(name: string): Promise<string> {
    const token = newToken()
    await this.#send({ kind: 'renewToken', name, ...toStoredToken(token) })
    return token
  }

  deleteApplication(name: string): Promise<void> {
    return this.#send({ kind: 'deleteApplication', name })
  }

  async saveUser({ password, ...user }: SaveUserRequest): Promise<void> {
    const hashed = password ? { password: await this.passwords.hash(password) } : {}
    await this.#send({ kind: 'saveUser', user: { ...user, ...hashed } })
  }

  deleteUser(name: string): Promise<void> {
    return this.#send({ kind: 'deleteUser', name })
  }

  onChange(listener: () => void): void {
    this.cluster.admin.onAccessChange(listener)
  }

  /** Updates an application without changing its token. Returns false if the application does not exist. */
  async #update(application: Omit<SaveApplicationRequest, 'token'>): Promise<boolean> {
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
