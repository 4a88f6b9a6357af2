import { join, relative } from 'node:path'
import type { BackupEntry, BackupList } from '../../src/api/index.js'
import type { CopyListing } from '../../src/erasures/index.js'
import { type ErasureTrace, erasureTraceOf } from '../../src/eventstore/index.js'
import { reasonOf, SingleFlight } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { hasSymbolicLink, readChunks } from './files.js'
import { describeGaps } from './gaps.js'
import {
  CONTEXTS_DIRECTORY,
  contextFiles,
  INCOMPLETE_FILE,
  MANIFEST_FILES,
  type Manifest,
  originalGaps
} from './manifest.js'
import type { NodeDirectories } from './node-directories.js'
import { openBackup } from './verify.js'

export interface BackupCatalogOptions {
  readonly fs: FileSystem
  /** The directory that contains all backups. */
  readonly location: string
  readonly directories: Pick<NodeDirectories, 'events' | 'state' | 'journal'>
  /** Returns the directory of the backup that the node is writing. */
  readonly running: () => string | undefined
  /** How many directory entries one search may visit. */
  readonly entriesMax?: number
}

type Listing = Pick<BackupList, 'location' | 'backups' | 'isTruncated'>
/** `traces` is absent if the contents of the backup are unknown. */
type Summary = Omit<BackupEntry, 'name' | 'folder'> & { readonly traces?: readonly ErasureTrace[] }
type Found = Omit<Listing, 'backups'> & { readonly backups: readonly (BackupEntry & Summary)[] }

const ENTRIES_MAX = 10_000
/** The length of a manifest's first line, which is the SHA-256 of the rest. */
const CHECKSUM_BYTES = 64

/** Finds the backups in the backup location. It reads their manifests, but does not verify their other files. */
export class BackupCatalog {
  readonly #search = new SingleFlight<Found>()
  /** The results of the previous search, by manifest checksum. A large manifest is expensive to parse, and the dashboard polls. */
  #summaries = new Map<string, Summary>()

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
      problems: isTruncated ? [`${location} has too many entries to search them all`] : []
    }
  }

  #find(): Promise<Found> {
    return this.#search.run(async () => {
      const location = await this.#realPath(this.options.location)
      const { found, isTruncated } = await this.#findDirectories(location)
      const summaries = new Map<string, Summary>()
      const backups: (BackupEntry & Summary)[] = []
      for (const folder of found)
        backups.push({
          name: relative(location, folder),
          folder,
          ...(await this.#describe(folder, summaries))
        })
      this.#summaries = summaries
      const timeOf = ({ takenAtMs = Number.MAX_SAFE_INTEGER }: BackupEntry) => takenAtMs
      return { location, backups: backups.sort((a, b) => timeOf(b) - timeOf(a)), isTruncated }
    })
  }

  /** Searches breadth-first, because the location may be the node's working directory, with large unrelated trees in it. */
  async #findDirectories(location: string): Promise<{ found: string[]; isTruncated: boolean }> {
    const { fs, directories, entriesMax = ENTRIES_MAX } = this.options
    const { events, state, journal } = directories
    const own = await Promise.all([events, state, journal].map(path => this.#realPath(path)))
    const paths = (await fs.list(location)).map(name => join(location, name))
    const found: string[] = []
    for (let i = 0; i < Math.min(paths.length, entriesMax); i++) {
      const path = paths[i]!
      if (own.includes(path) || (await hasSymbolicLink(fs, path))) continue
      // Listing fails for a file, and for a directory such as lost+found that the node may not read.
      const names = await fs.list(path).catch((): string[] => [])
      if ([INCOMPLETE_FILE, ...MANIFEST_FILES].some(name => names.includes(name))) found.push(path)
      else if (paths.length <= entriesMax)
        paths.push(...names.slice(0, entriesMax).map(name => join(path, name)))
    }
    return { found, isTruncated: paths.length > entriesMax }
  }

  async #describe(folder: string, summaries: Map<string, Summary>): Promise<Summary> {
    const { fs, running } = this.options
    if (folder === running()) return { state: 'running', contexts: [] }
    try {
      if (await fs.exists(join(folder, INCOMPLETE_FILE))) return { state: 'incomplete', contexts: [] }
      const checksum = await this.#readChecksum(folder)
      const summary = this.#summaries.get(checksum) ?? summarise((await openBackup(fs, folder)).manifest)
      if (checksum !== '') summaries.set(checksum, summary)
      // An interrupted reduction leaves files that the manifest no longer describes.
      const { traces: _, ...unknown } = summary
      const directories = summary.removedContexts ? await fs.list(join(folder, CONTEXTS_DIRECTORY)) : []
      return directories.length > summary.contexts.length ? unknown : summary
    } catch (error) {
      return { state: 'unreadable', problem: reasonOf(error), contexts: [] }
    }
  }

  /** Returns the checksum that the manifest claims, or an empty string if there is none. */
  async #readChecksum(folder: string): Promise<string> {
    const { fs } = this.options
    const path = join(folder, MANIFEST_FILES[0])
    if (!(await fs.exists(path)) || (await fs.isRegularFile?.(path)) === false) return ''
    for await (const chunk of readChunks(fs, path, CHECKSUM_BYTES))
      if (/^[0-9a-f]{64}$/.test(String(chunk))) return String(chunk)
    return ''
  }

  async #realPath(path: string): Promise<string> {
    return (await this.options.fs.realPath?.(path)) ?? path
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
