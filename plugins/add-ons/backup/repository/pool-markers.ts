import { randomBytes } from 'node:crypto'
import { type Clock, sleep } from '../../../../src/kernel/index.js'
import { BLOCKS_DIRECTORY } from './block-pool.js'
import type { Bucket } from './bucket.js'

/**
 * A small object beside the pools, which says that a pool may have blocks of a backup:
 *
 * - A `claim` exists from just before the manifest until the blocks are gone. Without its manifest, it shows that they are left over.
 * - `writing` exists from the start of a backup until its owner has deleted what no manifest names.
 * - `deleting` exists while anyone else deletes blocks. The owner starts and completes no backup meanwhile.
 */
export interface Marker {
  readonly pool: string
  /** The name of the backup. */
  readonly name: string
  readonly kind: 'claim' | 'writing' | 'deleting'
  /** Distinguishes the markers of those who delete the same backup. */
  readonly id?: string | undefined
}

export const MARKER_CONTENT = Buffer.from('myelin\n')
const MARKER = /^([\w.-]+)=([\w.-]+)=(claim|writing|deleting)(?:=(\w+))?$/

/** A `deleting` marker is a lease. Its holder changes the content at this interval. */
const RENEWAL_MS = 15_000
/** The holder stops if it has not renewed the lease for this long. */
const LEASE_MS = 60_000
/** The owner removes a marker that it has seen unchanged for this long. Only durations count, so the clocks need not agree. */
const ABANDONED_MS = 2 * LEASE_MS
const WAIT_MS_MAX = 30 * 60_000
const POLL_MS = 1000

/** The markers of all pools under one prefix (ADR 79). */
export class PoolMarkers {
  readonly #url: string

  constructor(
    private readonly bucket: Bucket,
    parent: string,
    private readonly clock: Clock
  ) {
    this.#url = `${parent}/${BLOCKS_DIRECTORY}`
  }

  async list(): Promise<{ markers: Marker[]; pools: string[] }> {
    const entries = [...(await this.bucket.list(this.#url))]
    return {
      markers: entries.flatMap(([entry]) => {
        const [, pool, name, kind, id] = MARKER.exec(entry) ?? []
        return pool === undefined ? [] : ({ pool, name, kind, id } as Marker)
      }),
      pools: entries.flatMap(([name, bytes]) => (bytes === undefined ? name : []))
    }
  }

  urlOf({ pool, name, kind, id }: Marker): string {
    return `${this.#url}/${pool}=${name}=${kind}${id === undefined ? '' : `=${id}`}`
  }

  put(marker: Marker): Promise<void> {
    return this.bucket.put(this.urlOf(marker), MARKER_CONTENT)
  }

  delete(marker: Marker): Promise<void> {
    return this.bucket.delete(this.urlOf(marker))
  }

  /** Waits until nobody deletes from a pool, and returns its markers. The caller must have put its `writing` marker. */
  async awaitDeletions(pool: string): Promise<{ markers: Marker[]; hasWaited: boolean }> {
    const { bucket, clock } = this
    const startedMs = clock.monotonicMs()
    let seen = { lease: '', atMs: startedMs }
    for (let hasWaited = false; ; hasWaited = true) {
      const markers = (await this.list()).markers.filter(marker => marker.pool === pool)
      const deleting = markers.find(({ kind }) => kind === 'deleting')
      if (deleting === undefined) return { markers, hasWaited }
      const url = this.urlOf(deleting)
      const [lease, nowMs] = [`${url} ${await bucket.get(url, 64)}`, clock.monotonicMs()]
      if (nowMs - startedMs >= WAIT_MS_MAX)
        throw new Error(
          `${url} shows that another process is still deleting blocks. Try again when it has finished`
        )
      if (lease !== seen.lease) seen = { lease, atMs: nowMs }
      if (nowMs - seen.atMs >= ABANDONED_MS) await this.delete(deleting)
      else await sleep(clock, POLL_MS, bucket.signal)
    }
  }

  /**
   * Runs `work` under a `deleting` marker. It must delete only through the bucket that it gets, which fails once the lease has expired. If
   * `work` fails, a `writing` marker stays, because blocks may be left over.
   */
  async whileDeleting(pool: string, name: string, work: (bucket: Bucket) => Promise<void>): Promise<void> {
    const { bucket, clock } = this
    const marker: Marker = { pool, name, kind: 'deleting', id: randomBytes(4).toString('hex') }
    const expired = new AbortController()
    let renewedMs = clock.monotonicMs()
    const check = () => {
      if (clock.monotonicMs() - renewedMs >= LEASE_MS)
        expired.abort(new Error('the bucket was too slow, so a backup may have started meanwhile. Try again'))
    }
    const leased = bucket.guarded(expired.signal, check)
    let renewals = 0
    const renew = async () => {
      const startedMs = clock.monotonicMs()
      await leased.put(this.urlOf(marker), Buffer.from(`${renewals++}\n`))
      renewedMs = Math.max(renewedMs, startedMs)
    }
    await renew()
    let renewing: Promise<unknown> | undefined
    const timer = clock.every(RENEWAL_MS, () => {
      check()
      renewing ??= renew()
        .catch(() => {})
        .finally(() => (renewing = undefined))
    })
    const [outcome] = await Promise.allSettled([work(leased)])
    timer.cancel()
    await renewing
    if (outcome.status === 'rejected') await this.put({ pool, name, kind: 'writing' })
    await this.delete(marker)
    if (outcome.status === 'rejected') throw outcome.reason
  }
}
