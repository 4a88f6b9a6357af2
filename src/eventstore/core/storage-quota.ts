import { ServerError } from '../../wire/index.js'
import type { ContextState } from './context-state.js'
import type { QuotaRule } from './feature.js'
import { StorageUsage } from './storage-usage.js'

/** The context property that sets the storage quota. */
export const STORAGE_QUOTA_PROPERTY = 'storage.quota'

const HEADROOM_RATIO = 0.1
const HEADROOM_BYTES_MIN = 1024 * 1024

/**
 * Enforces the storage quota of one context (ADR 36). The check happens before an entry is proposed, so `apply` stays deterministic.
 * Proposals in flight count as used, so concurrency does not increase the overshoot.
 */
export class StorageQuota {
  /** The number of writes that this node has rejected. */
  rejections = 0
  #usage: StorageUsage | undefined
  #pendingBytes = 0
  /** The usage when the context was found at its quota. It is far above the quota if the operator has lowered the quota. */
  #full: { readonly quotaBytes: number; readonly usedBytes: number } | undefined

  constructor(private readonly store: { readonly state: ContextState; readonly streamsEnded: AbortSignal }) {}

  /** The quota in bytes, or undefined if the context has none. */
  get quotaBytes(): number | undefined {
    const { quotaOf, name } = this.store.state.options
    return quotaOf?.(name)
  }

  /** The storage that this replica uses, in bytes. Without a quota, this omits the keys, because measuring them means reading them. */
  get usedBytes(): number {
    const { quotaBytes } = this
    return quotaBytes === undefined ? this.#currentUsage.fileBytes : this.#currentUsage.totalBytes(quotaBytes)
  }

  /** Calls `propose` for an entry of `bytes` bytes, or rejects with AXONIQ-1900 if the quota does not allow it. */
  admit(bytes: number, rule: QuotaRule, propose: () => Promise<unknown>): Promise<unknown> {
    const { quotaBytes } = this
    if (quotaBytes === undefined || rule === 'exempt') return propose()
    const usage = this.#currentUsage
    const usedBytes = usage.totalBytes(quotaBytes) + this.#pendingBytes
    if (usage.firstMeasurement !== undefined)
      return usage.firstMeasurement.then(() => this.admit(bytes, rule, propose))
    if (usedBytes < quotaBytes) this.#full = undefined
    else {
      if (this.#full?.quotaBytes !== quotaBytes) this.#full = { quotaBytes, usedBytes }
      const headroomBytes = Math.max(HEADROOM_BYTES_MIN, HEADROOM_RATIO * quotaBytes)
      if (rule === 'limited' || usedBytes >= this.#full.usedBytes + headroomBytes)
        return Promise.reject(this.#reject(usedBytes, quotaBytes))
    }
    this.#pendingBytes += bytes
    return propose().finally(() => {
      this.#pendingBytes -= bytes
    })
  }

  /** A state transfer replaces the state, which must then be measured anew. */
  get #currentUsage(): StorageUsage {
    const { state, streamsEnded } = this.store
    if (this.#usage?.state !== state) this.#usage = new StorageUsage(state, streamsEnded)
    return this.#usage
  }

  #reject(usedBytes: number, quotaBytes: number): ServerError {
    this.rejections++
    return new ServerError(
      'AXONIQ-1900',
      `Context ${this.store.state.options.name} has reached its storage quota of ${quotaBytes} bytes (context property ${STORAGE_QUOTA_PROPERTY}): it uses ${usedBytes} bytes. Nothing was stored, and reads still work. Delete data, or ask an administrator to raise the quota`
    )
  }
}
