import { extensionPoint } from '../kernel/index.js'

/**
 * Storage for backups, such as Amazon S3 (ADR 69). Objects are named by URLs of the form `scheme://bucket/key`, whose keys need no
 * escaping. Once a `put` or `delete` has resolved, `get` and `list` must reflect it.
 *
 * Each call must retry transient failures, give up in bounded time, and reject when `signal` is aborted. Its errors are logged and shown to
 * operators, so they must not contain credentials. Commands such as `myelin backup restore` use the store without starting its plugin.
 */
export interface ObjectStore {
  /** The URL scheme, such as `s3`. */
  readonly scheme: string
  /** Returns up to `bytesMax` bytes from the start of an object, or undefined if it does not exist. */
  get(url: string, bytesMax: number, signal: AbortSignal): Promise<Uint8Array | undefined>
  /** Creates or replaces an object atomically and durably, and must not store content that was altered in transit. Must not retain `content`. */
  put(url: string, content: Uint8Array, signal: AbortSignal): Promise<void>
  /** Deletes an object, if it exists. */
  delete(url: string, signal: AbortSignal): Promise<void>
  /** Lists what is directly under a prefix that ends with `/`. */
  list(prefix: string, signal: AbortSignal): AsyncIterable<ObjectEntry>
}

/** An object, or the common prefix of the objects one level further down. */
export interface ObjectEntry {
  /** The path component after the listed prefix, without any `/`. */
  readonly name: string
  /** Absent for a common prefix. */
  readonly bytes?: number
}

export const ObjectStore = extensionPoint<ObjectStore>('storage/ObjectStore@1')
