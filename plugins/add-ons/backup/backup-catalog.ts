import { basename, dirname, relative } from 'node:path'
import type { BackupEntry, BackupList } from '../../../src/api/index.js'
import type { CopyListing } from '../../../src/erasures/index.js'
import type { ErasureTrace } from '../../../src/eventstore/index.js'
import { reasonOf, SingleFlight } from '../../../src/kernel/index.js'
import { describeGaps } from './gaps.js'
import { type BackupHeader, clusterOf, newestFirst } from './header.js'
import { CONTEXTS_DIRECTORY, hasManifest, INCOMPLETE_FILE, originalGaps } from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import { BackupCache } from './repository/backup-cache.js'
import { type BackupRepository, skipUnreadable } from './repository/backup-repository.js'
import { BLOCKS_DIRECTORY } from './repository/block-pool.js'
import { type BackupStorage, childOf, isUrl, repositoryOf } from './repository/locations.js'
import { UnsealedBackupError } from './repository/manifest-object.js'

export interface BackupCatalogOptions extends BackupStorage {
  /** The directory or URL that contains the backups. */
  readonly location: string
  /** A URL to search as well. If its bucket fails or is slow, it is listed as unreadable. */
  readonly destination?: string | undefined
  /** The node's own data, which is not searched. */
  readonly directories?: Pick<NodeDirectories, 'events' | 'state' | 'journal'>
  /** Returns the directory of the backup that the node is writing. */
  readonly running?: () => string | undefined
  /** How many directory entries one search may visit. */
  readonly entriesMax?: number
}

type Listing = Pick<BackupList, 'location' | 'backups' | 'isTruncated'>

interface Found {
  readonly entry: BackupEntry
  readonly header?: BackupHeader
  /** Absent if the contents are unknown. */
  readonly traces?: readonly ErasureTrace[] | undefined
  /** Whether it matters only as a possible copy of erased data. */
  readonly isHidden?: boolean
}

interface Search {
  readonly found: readonly Found[]
  readonly isTruncated: boolean
}

const ENTRIES_MAX = 10_000
/** How many directories of a bucket are examined at once. */
const REMOTE_VISITS_MAX = 16
/** Less than the time that `myelin erasures` gives a node to list its copies. */
const DESTINATION_TIMEOUT_MS = 8000

/** Finds the backups in the backup location. It reads the headers of their manifests, and verifies nothing else. */
export class BackupCatalog {
  readonly #search = new SingleFlight<Search & { readonly location: string }>()
  readonly #cache: BackupCache

  constructor(private readonly options: BackupCatalogOptions) {
    this.#cache = options.cache ?? new BackupCache()
  }

  /** Lists the backups of all nodes that use the location. Concurrent calls share one search. */
  async list(): Promise<Listing> {
    const { location, found, isTruncated } = await this.#find()
    return {
      location,
      backups: found.filter(({ isHidden }) => !isHidden).map(({ entry }) => entry),
      isTruncated
    }
  }

  /** Lists each context of each backup, and the blocks that no manifest names, for `myelin erasures`. */
  async listCopies(): Promise<CopyListing> {
    const { location, found, isTruncated } = await this.#find()
    return {
      copies: found.flatMap(({ entry: { folder, takenAtMs: atMs }, traces = [undefined] }) =>
        traces.map(trace => ({ kind: 'backup' as const, directory: folder, ...(atMs && { atMs }), trace }))
      ),
      problems: isTruncated
        ? [
            `${location} has too many entries to search them all. Give backups a directory of their own (axoniq.axonserver.controldb-backup-location)`
          ]
        : []
    }
  }

  /** Returns whether a valid URL is `myelin.backup.destination`, or lies under it. */
  isInDestination(url: string): boolean {
    const { destination } = this.options
    return destination !== undefined && `${url}/`.startsWith(`${destination}/`)
  }

  /** Returns a warning if a new backup is not protected by the backup key, or is in a part of a bucket that is not searched. */
  warningFor(folder: string): string | undefined {
    if (!isUrl(folder))
      return (
        this.options.keyring?.current &&
        `${folder} is a directory on the node, so the backup key does not seal it`
      )
    if (this.isInDestination(folder)) return undefined
    return 'This backup is outside myelin.backup.destination, so "myelin erasures" will not report it when it holds erased data. Set that property to a prefix of its URL'
  }

  #find(): Promise<Search & { readonly location: string }> {
    return this.#search.run(async () => {
      const location = await this.#realPath(this.options.location)
      const results = await Promise.all([this.#findIn(location), this.#findInDestination()])
      return {
        location,
        found: sortNewestFirst(results.flatMap(({ found }) => found)),
        isTruncated: results.some(({ isTruncated }) => isTruncated)
      }
    })
  }

  async #findInDestination(): Promise<Search> {
    const { destination: url } = this.options
    if (url === undefined) return { found: [], isTruncated: false }
    return this.#findIn(url, AbortSignal.timeout(DESTINATION_TIMEOUT_MS)).catch((error: unknown) => ({
      found: [
        { entry: { name: url, folder: url, state: 'unreadable', problem: reasonOf(error), contexts: [] } }
      ],
      isTruncated: false
    }))
  }

  /** Searches breadth-first, because the location may be the node's working directory, with large unrelated trees in it. */
  async #findIn(location: string, signal?: AbortSignal): Promise<Search> {
    const { directories: data, entriesMax = ENTRIES_MAX } = this.options
    const repository = repositoryOf({ ...this.options, cache: this.#cache }, location, signal)
    const own = await Promise.all(
      (data ? [data.events, data.state, data.journal] : []).map(path => this.#realPath(path))
    )
    const paths = (await repository.list(location)).map(name => childOf(location, name))
    const found = new Map<string, Found>()
    const withPools: string[] = []
    const visit = async (folder: string) => {
      if (own.includes(folder) || (await repository.hasLink?.(folder))) return
      if (repository.isRemote && basename(folder) === BLOCKS_DIRECTORY)
        return void withPools.push(dirname(folder))
      // Packages would use up the search, and some have a file that is named like a manifest.
      if (!repository.isRemote && basename(folder) === 'node_modules') return
      // Listing fails for a file, and for a directory such as lost+found that the node may not read.
      const names = (await repository.list(folder).catch(skipUnreadable)) ?? []
      if (hasManifest(names) || names.includes(INCOMPLETE_FILE)) {
        const backup = await this.#describe(repository, this.#entryOf(location, folder), names)
        if (backup !== undefined) found.set(folder, backup)
      } else if (paths.length <= entriesMax)
        paths.push(...names.slice(0, entriesMax).map(name => childOf(folder, name)))
    }
    for (let visited = 0; visited < Math.min(paths.length, entriesMax);) {
      const batch = paths.slice(visited, visited + (repository.isRemote ? REMOTE_VISITS_MAX : 1))
      visited += batch.length
      await Promise.all(batch.map(visit))
    }
    for (const parent of withPools) {
      for (const { directory, isUncertain } of await repository.listLeftovers!(
        parent,
        new Set(found.keys())
      )) {
        const backup = found.get(directory) ?? {
          entry: this.#entryOf(location, directory),
          isHidden: isUncertain
        }
        found.set(directory, { ...backup, traces: undefined })
      }
    }
    return { found: [...found.values()], isTruncated: paths.length > entriesMax }
  }

  /** Returns the entry of a backup without a manifest. */
  #entryOf(location: string, folder: string): BackupEntry {
    const name = location === this.options.destination ? folder : relative(location, folder)
    return {
      name,
      folder,
      state: folder === this.options.running?.() ? 'running' : 'incomplete',
      contexts: []
    }
  }

  /** `names` are the entries of the backup's directory. Returns undefined if it has just been removed. */
  async #describe(
    repository: BackupRepository,
    entry: BackupEntry,
    names: string[]
  ): Promise<Found | undefined> {
    const { folder } = entry
    const isMarked = names.includes(INCOMPLETE_FILE)
    if (entry.state === 'running' || (repository.isRemote ? !hasManifest(names) : isMarked)) return { entry }
    try {
      const header = await repository.header(folder)
      if (header === undefined) return undefined
      // Interrupted pruning leaves data that the manifest does not describe.
      const directories = header.removedContexts
        ? await repository.list(childOf(folder, CONTEXTS_DIRECTORY))
        : []
      const isKnown = !isMarked && directories.length <= header.contexts.length
      return {
        entry: { ...entry, ...summarise(header) },
        header,
        traces: isKnown ? header.traces : undefined
      }
    } catch (error) {
      const state = error instanceof UnsealedBackupError ? 'unsealed' : 'unreadable'
      return { entry: { ...entry, state, problem: reasonOf(error) } }
    }
  }

  async #realPath(path: string): Promise<string> {
    return isUrl(path) ? path : ((await this.options.fs.realPath?.(path)) ?? path)
  }
}

/** Those without a header come first. The others are grouped by cluster, because only the logs of one cluster can be compared. */
function sortNewestFirst(all: readonly Found[]): Found[] {
  const readable = all.filter(({ header }) => header !== undefined)
  const clusters = Array.from(Map.groupBy(readable, ({ entry }) => entry.cluster).values(), backups =>
    backups.sort((a, b) => newestFirst(a.header!, b.header!))
  )
  clusters.sort(([a], [b]) => b!.header!.takenAtMs - a!.header!.takenAtMs)
  return [...all.filter(({ header }) => header === undefined), ...clusters.flat()]
}

function summarise(header: BackupHeader): Omit<BackupEntry, 'name' | 'folder'> {
  const { node, takenAtMs, version, bytes, contexts, removedContexts, isSealed = false } = header
  const gaps = originalGaps(header)
  return {
    state: gaps.length === 0 ? 'current' : 'stale',
    ...(gaps.length > 0 && { problem: describeGaps(gaps).join(' ') }),
    ...(removedContexts && { state: 'reduced', removedContexts }),
    node,
    cluster: clusterOf(header),
    takenAtMs,
    version,
    isSealed,
    ...(header.needsFormerKey && { needsFormerKey: true }),
    bytes,
    contexts: contexts.map(({ name, nextToken }) => ({ name, lastToken: nextToken - 1 }))
  }
}
