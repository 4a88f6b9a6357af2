import { basename, relative } from 'node:path'
import type { BackupEntry, BackupList } from '../../../src/api/index.js'
import type { CopyListing } from '../../../src/erasures/index.js'
import { type ErasureTrace, erasureTraceOf } from '../../../src/eventstore/index.js'
import { Mutex, reasonOf, SingleFlight } from '../../../src/kernel/index.js'
import { describeGaps } from './gaps.js'
import {
  CONTEXTS_DIRECTORY,
  contextFiles,
  hasManifest,
  INCOMPLETE_FILE,
  MANIFEST_FILES,
  type Manifest,
  originalGaps
} from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import { type BackupRepository, skipUnreadable } from './repository/backup-repository.js'
import { type BackupStorage, childOf, isUrl, repositoryOf } from './repository/locations.js'
import { openBackup } from './verify.js'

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
/** `traces` is absent if the contents of the backup are unknown. */
type Summary = Omit<BackupEntry, 'name' | 'folder'> & { readonly traces?: readonly ErasureTrace[] }
type Found = Omit<Listing, 'backups'> & { readonly backups: readonly (BackupEntry & Summary)[] }

const ENTRIES_MAX = 10_000
/** How many directories of a bucket are examined at once. */
const REMOTE_VISITS_MAX = 16
/** Less than the time that `myelin erasures` gives a node to list its copies. */
const DESTINATION_TIMEOUT_MS = 8000
/** The length of a manifest's first line, which is the SHA-256 of the rest. */
const CHECKSUM_BYTES = 64

/** Finds the backups in the backup location. It reads their manifests, but does not verify their other files. */
export class BackupCatalog {
  readonly #search = new SingleFlight<Found>()
  /** The results of the previous search, by manifest checksum. A large manifest is expensive to parse, and the dashboard polls. */
  readonly #summaries = new Map<string, Summary>()
  /** Keeps one manifest in memory at a time. */
  readonly #opening = new Mutex()

  constructor(private readonly options: BackupCatalogOptions) {}

  /** Lists the backups of all nodes that use the location. Concurrent calls share one search. */
  async list(): Promise<Listing> {
    const found = await this.#find()
    return { ...found, backups: found.backups.map(({ traces: _, ...backup }) => backup) }
  }

  /** Lists each context of each backup, for `myelin erasures`. */
  async listCopies(): Promise<CopyListing> {
    const { location, backups, isTruncated } = await this.#find()
    return {
      copies: backups.flatMap(({ folder, takenAtMs: atMs, traces = [undefined] }) =>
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

  /** Returns a warning if a new backup is in a part of a bucket that is not searched. */
  warningFor(folder: string): string | undefined {
    if (!isUrl(folder) || this.isInDestination(folder)) return undefined
    return 'This backup is outside myelin.backup.destination, so "myelin erasures" will not report it when it holds erased data. Set that property to a prefix of its URL'
  }

  #find(): Promise<Found> {
    return this.#search.run(async () => {
      const location = await this.#realPath(this.options.location)
      const seen = new Set<string>()
      const results = await Promise.all([this.#findIn(location, seen), this.#findInDestination(seen)])
      for (const checksum of this.#summaries.keys()) if (!seen.has(checksum)) this.#summaries.delete(checksum)
      const timeOf = ({ takenAtMs = Number.MAX_SAFE_INTEGER }: BackupEntry) => takenAtMs
      return {
        location,
        backups: results.flatMap(({ backups }) => backups).sort((a, b) => timeOf(b) - timeOf(a)),
        isTruncated: results.some(({ isTruncated }) => isTruncated)
      }
    })
  }

  async #findInDestination(seen: Set<string>): Promise<Omit<Found, 'location'>> {
    const { destination: url } = this.options
    if (url === undefined) return { backups: [], isTruncated: false }
    return this.#findIn(url, seen, AbortSignal.timeout(DESTINATION_TIMEOUT_MS)).catch((error: unknown) => ({
      backups: [{ name: url, folder: url, state: 'unreadable', problem: reasonOf(error), contexts: [] }],
      isTruncated: false
    }))
  }

  /**
   * Searches breadth-first, because the location may be the node's working directory, with large unrelated trees in it. Adds the checksum of
   * each manifest to `seen`.
   */
  async #findIn(location: string, seen: Set<string>, signal?: AbortSignal): Promise<Omit<Found, 'location'>> {
    const { directories: data, entriesMax = ENTRIES_MAX } = this.options
    const repository = repositoryOf(this.options, location, signal)
    const own = await Promise.all(
      (data ? [data.events, data.state, data.journal] : []).map(path => this.#realPath(path))
    )
    const paths = (await repository.list(location)).map(name => childOf(location, name))
    const backups: (BackupEntry & Summary)[] = []
    const visit = async (folder: string) => {
      if (own.includes(folder) || (await repository.hasLink?.(folder))) return
      // Packages would use up the search, and some have a file that is named like a manifest.
      if (!repository.isRemote && basename(folder) === 'node_modules') return
      // Listing fails for a file, and for a directory such as lost+found that the node may not read.
      const names = (await repository.list(folder).catch(skipUnreadable)) ?? []
      if (hasManifest(names) || names.includes(INCOMPLETE_FILE)) {
        const name = location === this.options.destination ? folder : relative(location, folder)
        backups.push({ name, folder, ...(await this.#describe(repository, folder, names, seen)) })
      } else if (paths.length <= entriesMax)
        paths.push(...names.slice(0, entriesMax).map(name => childOf(folder, name)))
    }
    for (let visited = 0; visited < Math.min(paths.length, entriesMax);) {
      const batch = paths.slice(visited, visited + (repository.isRemote ? REMOTE_VISITS_MAX : 1))
      visited += batch.length
      await Promise.all(batch.map(visit))
    }
    return { backups, isTruncated: paths.length > entriesMax }
  }

  /** `names` are the entries of the backup's directory. */
  async #describe(
    repository: BackupRepository,
    folder: string,
    names: string[],
    seen: Set<string>
  ): Promise<Summary> {
    if (folder === this.options.running?.()) return { state: 'running', contexts: [] }
    const isMarked = names.includes(INCOMPLETE_FILE)
    if (repository.isRemote ? !hasManifest(names) : isMarked) return { state: 'incomplete', contexts: [] }
    try {
      const checksum = String(
        await repository.readManifest(folder, MANIFEST_FILES[0], CHECKSUM_BYTES).catch(skipUnreadable)
      )
      const summary =
        this.#summaries.get(checksum) ??
        summarise((await this.#opening.run(() => openBackup(repository, folder))).manifest)
      if (/^[0-9a-f]{64}$/.test(checksum)) this.#summaries.set(checksum, summary)
      seen.add(checksum)
      // Interrupted pruning leaves data that the manifest does not describe.
      const { traces: _, ...unknown } = summary
      const directories = summary.removedContexts
        ? await repository.list(childOf(folder, CONTEXTS_DIRECTORY))
        : []
      return isMarked || directories.length > summary.contexts.length ? unknown : summary
    } catch (error) {
      return { state: 'unreadable', problem: reasonOf(error), contexts: [] }
    }
  }

  async #realPath(path: string): Promise<string> {
    return isUrl(path) ? path : ((await this.options.fs.realPath?.(path)) ?? path)
  }
}

function summarise(manifest: Manifest): Summary {
  const { node, takenAtMs, version, contexts } = manifest
  const gaps = originalGaps(manifest)
  return {
    state: gaps.length === 0 ? 'current' : 'stale',
    ...(gaps.length > 0 && { problem: describeGaps(gaps).join(' ') }),
    ...(manifest.removedContexts && { state: 'reduced', removedContexts: manifest.removedContexts }),
    node,
    cluster: manifest.owner.split('/')[0]!,
    takenAtMs,
    version,
    bytes: contexts.flatMap(contextFiles).reduce((sum, { bytes }) => sum + bytes, 0),
    traces: contexts.map(({ name, checkpoint, segments }) =>
      erasureTraceOf(
        name,
        checkpoint,
        segments.map(({ summary }) => summary)
      )
    ),
    contexts: contexts.map(({ name, checkpoint }) => ({ name, lastToken: checkpoint.segments.nextToken - 1 }))
  }
}
