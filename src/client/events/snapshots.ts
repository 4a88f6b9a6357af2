/** Encodes, checks and saves the snapshots of states (ADR 64). */

import { deserialize, serialize } from 'node:v8'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { SaveStateSnapshotRequest } from '../../wire/generated/states.js'
import { isTransient } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { copyOf } from '../model/copy.js'

/** Further snapshots are skipped while this many are being saved. */
const SAVES_MAX = 16
/** A check copies the whole value, so only a client's first loads make one. */
const CHECKS_MAX = 100
/** Hand-written states may have any number of keys. */
const REPORTS_MAX = 100

export const UNREADABLE = Symbol('unreadable')

/** Returns the value of a snapshot, or `UNREADABLE`, as when a later version of Node.js has written it. */
export function decodeSnapshot(data: Buffer): unknown {
  try {
    const value: unknown = deserialize(data)
    // V8 creates the objects in the main realm. Under Jest, they would fail the application's `instanceof`.
    return value instanceof Object ? value : copyOf(value)
  } catch {
    return UNREADABLE
  }
}

/** Saves snapshots in the background. It never throws, and reports the first problem of each state to `onError`. */
export class SnapshotWriter {
  readonly #reported = new Set<string>()
  #saves = 0
  #checks = 0

  constructor(private readonly session: Session) {}

  /** Reports a value that cannot be saved. A developer thus learns of it while histories are still short. */
  check(key: string, value: unknown): void {
    try {
      if (this.#checks++ < CHECKS_MAX) copyOf(value)
    } catch (error) {
      this.#report(key, error)
    }
  }

  /** Encodes the value before it returns, so the caller may then change it. */
  save(key: string, value: unknown, load: Load, bytesMax: number): void {
    if (bytesMax === 0 || this.#saves === SAVES_MAX) return
    this.#saves++
    void this.session
      .track(this.#send(value, load, bytesMax))
      .catch(error => this.#report(key, error))
      .finally(() => this.#saves--)
  }

  async #send(value: unknown, load: Load, bytesMax: number): Promise<void> {
    const data = serialize(copyOf(value))
    if (data.length > bytesMax)
      throw new RangeError(
        `It takes ${data.length} bytes, and the limit is ${bytesMax}. Keep less in the state`
      )
    const call = await this.session.open(rpcs.States.SaveSnapshot)
    call.write({ ...load, data })
    await call.response()
  }

  #report(key: string, cause: unknown): void {
    if (isTransient(cause) || this.session.closed.aborted) return
    if (this.#reported.has(key) || this.#reported.size === REPORTS_MAX) return
    this.#reported.add(key)
    const message = `Cannot save a snapshot of the state ${key}, so long histories will load slowly. ${(cause as Error).message}`
    this.session.report(new Error(message, { cause }))
  }
}

/** The load that a snapshot is the result of. */
type Load = Omit<SaveStateSnapshotRequest, 'data'>
