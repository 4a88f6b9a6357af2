import { basename, dirname } from 'node:path/posix'
import { type Clock, reasonOf, yieldToEventLoop } from '../../../../src/kernel/index.js'
import { contextFiles, INCOMPLETE_FILE, type Manifest } from '../manifest.js'
import { openBackup } from '../verify.js'
import type { BackupCache, Holdings } from './backup-cache.js'
import { type BackupRepository, BucketError, skipUnreadable } from './backup-repository.js'
import { BLOCKS_DIRECTORY, BlockPool, parseBlock, poolNameOf, TRANSFERS_MAX } from './block-pool.js'
import type { Bucket } from './bucket.js'
import { UnsealedBackupError } from './manifest-object.js'
import { oldBlocksOf } from './old-block-pool.js'
import { type Marker, PoolMarkers } from './pool-markers.js'

/** What to delete from one pool. */
export interface Sweep {
  readonly parent: string
  readonly pool: string
  /** Whether any block may be garbage, so that the pool must be listed. This also deletes the blocks of a backup that is running. */
  isFull: boolean
  /** Otherwise, the blocks that may be garbage, and the names of the backups that they came from. */
  readonly suspects: Holdings[]
  readonly names: Set<string>
}

const OWNER_BYTES_MAX = 200

export function holdingsOf({ owner, format, dataKeys, contexts, pages = [] }: Manifest): Holdings {
  const lists = contexts
    .flatMap(contextFiles)
    .map(file => (format === 1 ? oldBlocksOf(file) : (file.blocks ?? [])))
  return { owner, format, dataKeys, lists: [pages, ...lists] }
}

/** Deletes the blocks that no manifest names. The owner of a pool may do so after its backup, and anyone else under a lease (ADR 79). */
export class GarbageCollector {
  /** What to delete after the backup that this process is writing. */
  own: Sweep | undefined

  constructor(
    private readonly repository: BackupRepository,
    private readonly bucket: Bucket,
    private readonly options: { readonly cache: BackupCache; readonly clock: Clock }
  ) {}

  /** See `BackupRepository.altering`. A directory may also be a pool. */
  async altering(
    directories: readonly string[],
    isAbandoned: boolean,
    work: () => Promise<void>
  ): Promise<void> {
    const sweeps = new Map(this.own && [[this.own.pool, this.own]])
    for (const directory of directories) {
      const isPool = basename(dirname(directory)) === BLOCKS_DIRECTORY
      const parent = dirname(isPool ? dirname(directory) : directory)
      const holdings = isPool ? undefined : await this.#holdings(directory).catch(skipUnreadable)
      const pools = isPool
        ? [basename(directory)]
        : holdings
          ? [poolOf(holdings)]
          : await this.#poolsOf(directory)
      for (const pool of pools) {
        const sweep = sweeps.get(pool) ?? { parent, pool, isFull: false, suspects: [], names: new Set() }
        sweeps.set(pool, sweep)
        if (holdings) sweep.suspects.push(holdings)
        sweep.isFull ||= holdings === undefined || (isAbandoned && sweep !== this.own)
        sweep.names.add(basename(directory))
      }
    }
    const others = [...sweeps.values()].filter(sweep => sweep !== this.own)
    // Every lease must be in place before `work` changes a manifest.
    await others.reduce((inner, sweep) => () => this.#sweepAfter(inner, sweep), work)()
  }

  /** Deletes nothing unless it can read every manifest that may use the pool. Deletes through `bucket`, which may hold a lease. */
  async sweep(sweep: Sweep, bucket = this.bucket): Promise<void> {
    const { parent, pool, isFull } = sweep
    const markers = new PoolMarkers(bucket, parent, this.options.clock)
    const all = (await markers.list()).markers
    const live = await this.#liveBackups(sweep, all)
    const url = `${parent}/${BLOCKS_DIRECTORY}/${pool}`
    const garbage = isFull
      ? new Set((await bucket.list(url)).keys())
      : await this.#unusedSuspects(sweep, live)
    if (isFull)
      for await (const names of this.#objectsOf(parent, live.values()))
        for (const name of names) garbage.delete(name)
    const names = garbage.values()
    const deleteRest = async () => {
      for (const name of names) await bucket.delete(`${url}/${name}`)
    }
    // No deletion may still be running when the next backup starts.
    for (const result of await Promise.allSettled(Array.from({ length: TRANSFERS_MAX }, deleteRest)))
      if (result.status === 'rejected') throw result.reason
    // The absence of a marker also tells a running backup that it may have lost blocks.
    for (const marker of all.filter(
      marker => marker.pool === pool && (isFull || sweep.names.has(marker.name))
    ))
      if (marker.kind === 'writing' || (marker.kind === 'claim' && !live.has(marker.name)))
        await markers.delete(marker)
  }

  async #sweepAfter(work: () => Promise<void>, sweep: Sweep): Promise<void> {
    const { parent, pool, names } = sweep
    const markers = new PoolMarkers(this.bucket, parent, this.options.clock)
    await markers.awaitDeletions(pool)
    await markers.whileDeleting(pool, [...names][0]!, async bucket => {
      const own = (await markers.list()).markers.filter(marker => marker.pool === pool)
      const unfinished = await this.#unfinishedOldBackups(sweep)
      const isOther = (name: string) => !names.has(name)
      // Spare the uploads of a backup that may be running, provided that it will notice the deletion.
      const maySpare = isOld(pool)
        ? unfinished.some(isOther)
        : own.some(({ kind, name }) => kind === 'writing' && isOther(name)) &&
          own.some(({ kind, name }) => kind === 'claim' && !isOther(name))
      sweep.isFull ||= !maySpare
      await work()
      await this.sweep(sweep, bucket)
      for (const name of unfinished.filter(name => sweep.isFull || !isOther(name)))
        await bucket.delete(`${parent}/${name}/${INCOMPLETE_FILE}`)
    })
  }

  /** Returns the pools that have markers of a backup whose manifest is missing or unreadable. */
  async #poolsOf(directory: string): Promise<Set<string>> {
    const { markers } = await new PoolMarkers(this.bucket, dirname(directory), this.options.clock).list()
    const pools = markers.filter(({ name }) => name === basename(directory)).map(({ pool }) => pool)
    return new Set([...pools, ...((await this.#oldPoolOf(directory)) ?? [])])
  }

  /** Release 0.5 marks a backup with an object that contains its owner, until the garbage has been collected. */
  async #oldPoolOf(directory: string): Promise<[string] | undefined> {
    const owner = await this.bucket.get(`${directory}/${INCOMPLETE_FILE}`, OWNER_BYTES_MAX)
    return owner?.length ? [poolNameOf({ owner: String(owner), format: 1 })] : undefined
  }

  async #unfinishedOldBackups({ parent, pool }: Sweep): Promise<string[]> {
    const names: string[] = []
    for (const name of isOld(pool) ? await this.repository.list(parent) : [])
      if ((await this.#oldPoolOf(`${parent}/${name}`))?.[0] === pool) names.push(name)
    return names
  }

  /** Returns the holdings of the complete backups in a pool, by name. */
  async #liveBackups({ parent, pool }: Sweep, markers: readonly Marker[]): Promise<Map<string, Holdings>> {
    const claims = new Map(
      markers.filter(({ kind }) => kind === 'claim').map(claim => [claim.name, claim.pool])
    )
    const live = new Map<string, Holdings>()
    // A listing has no checksum, and a backup whose name was corrupted on its way would lose its blocks. Either listing has all names.
    const listed = [
      ...(await this.repository.list(parent)),
      ...(isOld(pool) ? await this.repository.list(parent) : claims.keys())
    ]
    for (const name of new Set(listed)) {
      const directory = `${parent}/${name}`
      try {
        const header = await this.repository.header(directory)
        const holdings = header && poolNameOf(header) === pool ? await this.#holdings(directory) : undefined
        if (holdings !== undefined) live.set(name, holdings)
      } catch (error) {
        const isElsewhere = claims.has(name)
          ? claims.get(name) !== pool
          : error instanceof UnsealedBackupError
        if (error instanceof BucketError) throw error
        if (!isElsewhere)
          throw new Error(
            `No block can be deleted while a backup that may need it is unreadable. Supply its key, or delete it too. ${reasonOf(error)}`
          )
      }
    }
    return live
  }

  /** Returns undefined if there is no manifest. */
  async #holdings(directory: string): Promise<Holdings | undefined> {
    const { repository } = this
    const { holdings } = this.options.cache
    // This also drops holdings that cannot be trusted.
    if ((await repository.header(directory)) === undefined) return undefined
    const known = holdings.get(directory)
    if (known !== undefined) return known
    const backup = await openBackup(repository, directory).catch(async (error: unknown) => {
      // Another process may be removing this backup.
      if (await repository.requireComplete(directory).then(() => true, skipUnreadable)) throw error
    })
    if (backup === undefined) return undefined
    if (backup.hasStaleCopy) await repository.replaceManifest(directory, backup.manifest)
    const found = holdingsOf(backup.manifest)
    holdings.set(directory, found)
    return found
  }

  async #unusedSuspects(
    { parent, suspects }: Sweep,
    live: ReadonlyMap<string, Holdings>
  ): Promise<Set<string>> {
    const seen = new Set<readonly string[]>()
    const used = new Set<string>()
    for (const { lists } of suspects.length > 0 ? live.values() : []) {
      for (const list of lists) if (seen.size < seen.add(list).size) for (const ref of list) used.add(ref)
      await yieldToEventLoop(this.options.clock)
    }
    const unused = suspects.map(holdings => ({
      ...holdings,
      lists: holdings.lists.filter(list => !seen.has(list)).map(list => list.filter(ref => !used.has(ref)))
    }))
    return new Set((await Array.fromAsync(this.#objectsOf(parent, unused))).flat())
  }

  /** Yields the names of the objects that hold some blocks, a few at a time. */
  async *#objectsOf(parent: string, all: Iterable<Holdings>): AsyncGenerator<readonly string[]> {
    const seen = new Set<readonly string[]>()
    for (const holdings of all) {
      const pool = new BlockPool(this.bucket, parent, holdings)
      for (const list of holdings.lists) {
        if (list.length === 0 || seen.size === seen.add(list).size) continue
        yield holdings.format === 1 ? list : list.map(ref => pool.objectOf(parseBlock(ref)).name)
        if (seen.size % 32 === 0) await yieldToEventLoop(this.options.clock)
      }
    }
  }
}

function poolOf({ owner, format, dataKeys }: Holdings): string {
  return poolNameOf({ owner, format, isSealed: dataKeys !== undefined })
}

/** Returns whether a pool has format 1. */
function isOld(pool: string): boolean {
  return !pool.includes('.')
}
