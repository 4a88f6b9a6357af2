import assert from 'node:assert'
import { basename, dirname, join } from 'node:path'
import {
  type DeletionEvidence,
  openIfExists,
  parseSegmentFileName,
  removeSegments
} from '../../../storage/index.js'
import type { ContextDefinition, CoreDeps } from '../../core/event-store-options.js'
import { readJsonFile, writeJsonFile } from '../directory/json-file.js'
import { PreservedState } from '../directory/preserved-state.js'
import { LABEL_FILE, readLabel, readLabelIfIntact } from '../directory/replica-label.js'

/** Name of the quarantine directory within the event storage. It cannot collide with a context, whose name must start with a letter. */
export const QUARANTINE_DIRECTORY = '_quarantine'

const METADATA_FILE = 'note.json'
/** The metadata file has this name until all of the entry's files have been moved in. */
const UNFINISHED_METADATA_FILE = 'note.unfinished.json'
/**
 * On a full disk, an entry is created next to the quarantine directory instead of inside it, and its name gets this prefix. The id of such
 * an entry ends with the `QuarantineReason`.
 */
const SIBLING_PREFIX = `${QUARANTINE_DIRECTORY}.`
/** Matches the directories in which release 0.3.0 and earlier kept superseded files, before the quarantine existed. */
const LEGACY_DIRECTORY = /^(?:context\.)*([^.]+).*\.superseded-\d+$/

export type QuarantineReason =
  /** This member was removed from the group. */
  | 'removed'
  /** The node was removed from its cluster. */
  | 'unregistered'
  /** Another replica went through quorum-loss recovery, so these files may hold events that the context no longer has. */
  | 'superseded'
  /** A state transfer replaced the files, but the new state does not include all of their events. */
  | 'replaced'
  /** The files were found without their corresponding state. */
  | 'unclaimed'

/** Records why files are in quarantine, and which replica they belonged to. Stored as JSON. */
export interface QuarantineMetadata {
  readonly reason: QuarantineReason
  readonly context: string
  /** The cluster id. This field, `contextId` and `member` are absent if the owner of the files is uncertain. */
  readonly cluster?: string | undefined
  readonly contextId?: number | undefined
  readonly member?: number | undefined
  /** Internal addresses of the other nodes. They are recorded here because this node may no longer have the cluster metadata. */
  readonly peers?: readonly { readonly host: string; readonly port: number }[] | undefined
}

/** A quarantined directory and its metadata. */
export interface QuarantineEntry extends QuarantineMetadata {
  /** Name of the entry's directory. */
  readonly id: string
  readonly directory: string
  /** When the files were moved, in milliseconds since the epoch, or 0 if unknown. */
  readonly atMs: number
  /** Whether all files have been moved in. Also false if the metadata file is lost. */
  readonly isComplete: boolean
}

export interface QuarantineOptions extends Pick<CoreDeps, 'fs' | 'clock' | 'log'> {
  /** Root directory of the event storage. */
  readonly directory: string
  readonly suffix: string
}

/**
 * Holds event files that no replica uses, until there is evidence that they can safely be destroyed (ADR 25). Each entry is a directory
 * with a metadata file (the *note*). Files are moved in with a rename, so no free space is needed. All state is on disk.
 */
export class Quarantine {
  readonly #root: string

  constructor(private readonly options: QuarantineOptions) {
    this.#root = join(options.directory, QUARANTINE_DIRECTORY)
  }

  async list(): Promise<QuarantineEntry[]> {
    const entries: QuarantineEntry[] = []
    for (const id of await this.options.fs.list(this.#root))
      if (await this.options.fs.isDirectory(join(this.#root, id))) entries.push(await this.#read(id))
    for (const name of await this.options.fs.list(this.options.directory))
      if (name.startsWith(SIBLING_PREFIX)) entries.push(await this.#readSibling(name))
    return entries
  }

  /** Lists the entries that hold, or may hold, events of this context. */
  async listForContext(context: Pick<ContextDefinition, 'name' | 'contextId'>): Promise<QuarantineEntry[]> {
    return (await this.list()).filter(
      entry => entry.context === context.name && (entry.contextId ?? context.contextId) === context.contextId
    )
  }

  /** Returns the paths of the event files in a directory, in token order. */
  async eventFiles(directory: string): Promise<string[]> {
    const { fs, suffix } = this.options
    const names = (await fs.list(directory)).filter(name => parseSegmentFileName(name, suffix) !== undefined)
    return names.map(name => join(directory, name))
  }

  /** Returns the total size of an entry's event files, in bytes. */
  async sizeInBytes({ directory }: QuarantineEntry): Promise<number> {
    let bytes = 0
    for (const path of await this.eventFiles(directory)) {
      const file = await openIfExists(this.options.fs, path)
      if (file !== undefined) bytes += await file.size().finally(() => file.close())
    }
    return bytes
  }

  /**
   * Returns the directory of an unfinished entry for these files. Reuses the entry of an interrupted attempt if there is one, and otherwise
   * creates a new entry. The entry's id starts with `stem`.
   */
  async begin(stem: string, note: QuarantineMetadata, files: readonly string[]): Promise<string> {
    const { fs, clock } = this.options
    for (let attempt = 1; ; attempt++) {
      const directory = join(this.#root, attempt === 1 ? stem : `${stem}.${attempt}`)
      const names = new Set(await fs.list(directory))
      if (names.size > 0 && !names.has(UNFINISHED_METADATA_FILE)) continue
      if (files.some(file => names.has(basename(file)))) continue
      const path = join(directory, UNFINISHED_METADATA_FILE)
      const begun = (await readJsonFile(fs, path)) as QuarantineMetadata | undefined
      if (begun !== undefined && begun.cluster !== note.cluster) continue
      if (begun === undefined) {
        await fs.createDirectory(directory)
        await writeJsonFile(fs, path, { ...note, atMs: clock.now() }).catch(async (error: unknown) => {
          await this.removeMetadata(directory)
          throw error
        })
      }
      return directory
    }
  }

  /** Durably moves event files, all from the same directory, into an entry. Safe to retry after a crash. */
  async admit(stem: string, note: QuarantineMetadata, files: readonly string[]): Promise<void> {
    const { fs, log } = this.options
    if (files.length === 0 && !(await this.#hasUnfinishedEntry(stem))) return
    const directory = await this.begin(stem, note, files)
    for (const file of files) await fs.rename(file, join(directory, basename(file)))
    await fs.syncDirectory(directory)
    if (files.length > 0) await fs.syncDirectory(dirname(files[0]!))
    await fs.rename(join(directory, UNFINISHED_METADATA_FILE), join(directory, METADATA_FILE))
    await fs.syncDirectory(directory)
    const { context, reason } = note
    log[reason === 'superseded' ? 'warn' : 'info'](
      { context, reason, directory },
      'moved event files to quarantine; see "myelin quarantine list"'
    )
  }

  /**
   * Quarantines a replica's whole labeled directory with a rename. This works even if the disk is too full to write a metadata file.
   * Returns false, and changes nothing, if the directory holds anything other than event files and the label.
   */
  async admitDirectory(directory: string, id: string): Promise<boolean> {
    const { fs, log } = this.options
    const target = join(this.options.directory, SIBLING_PREFIX + id)
    const isPlain = (await fs.list(directory)).length === (await this.eventFiles(directory)).length + 1
    if (!isPlain || (await fs.exists(target))) return false
    await fs.rename(directory, target)
    await fs.syncDirectory(this.options.directory)
    log.info({ directory: target }, 'moved event files to quarantine; see "myelin quarantine list"')
    return true
  }

  /** Converts the directories in which earlier releases kept superseded files into quarantine entries. */
  async adoptLegacyDirectories(): Promise<void> {
    const { fs, directory } = this.options
    for (const name of await fs.list(directory)) {
      const context = LEGACY_DIRECTORY.exec(name)?.[1]
      if (context === undefined) continue
      await this.admit(name, { reason: 'superseded', context }, await this.eventFiles(join(directory, name)))
      await fs.removeIfEmpty(join(directory, name))
    }
  }

  /** Permanently deletes an entry. Its metadata is deleted last, so that an interrupted purge can be retried with the same evidence. */
  async purge({ directory }: QuarantineEntry, evidence: DeletionEvidence): Promise<void> {
    const { fs, suffix } = this.options
    assert(
      dirname(directory) === this.#root || basename(directory).startsWith(SIBLING_PREFIX),
      'only quarantine entries can be purged'
    )
    await new PreservedState({ fs, directory }).remove()
    await removeSegments({ fs, directory, suffix }, evidence)
    await this.removeMetadata(directory)
    await fs.syncDirectory(dirname(directory))
  }

  /** Removes an entry's metadata files, and then its directory if that is empty. The directory need not be in the quarantine anymore. */
  async removeMetadata(directory: string): Promise<void> {
    const { fs } = this.options
    for (const name of [METADATA_FILE, UNFINISHED_METADATA_FILE, LABEL_FILE])
      await fs.remove(join(directory, name))
    await fs.removeIfEmpty(directory)
  }

  async #hasUnfinishedEntry(stem: string): Promise<boolean> {
    const { fs } = this.options
    for (const id of await fs.list(this.#root))
      if (
        `${id}.`.startsWith(`${stem}.`) &&
        (await fs.exists(join(this.#root, id, UNFINISHED_METADATA_FILE)))
      )
        return true
    return false
  }

  async #readSibling(name: string): Promise<QuarantineEntry> {
    const directory = join(this.options.directory, name)
    const id = name.slice(SIBLING_PREFIX.length)
    const label = await readLabelIfIntact({ ...this.options, directory })
    const { cluster, contextId, member, name: context = id.split('.')[0]! } = label ?? {}
    const reason = id.split('.').at(-1) as QuarantineReason
    return { reason, context, cluster, contextId, member, id, directory, atMs: 0, isComplete: true }
  }

  async #read(id: string): Promise<QuarantineEntry> {
    const { fs } = this.options
    const directory = join(this.#root, id)
    const finished = await readJsonFile(fs, join(directory, METADATA_FILE))
    const note = finished ?? (await readJsonFile(fs, join(directory, UNFINISHED_METADATA_FILE)))
    const unknown = { reason: 'unclaimed', context: id.split('.')[0]!, atMs: 0 } as const
    return { ...unknown, ...note, id, directory, isComplete: finished !== undefined }
  }
}

/** Returns the quarantine of the event storage that contains `replica.directory`. */
export function quarantineForReplica(replica: QuarantineOptions): Quarantine {
  return new Quarantine({ ...replica, directory: dirname(replica.directory) })
}

/** Moves files from a replica's directory to quarantine. The directory's label determines which context is recorded as their owner. */
export async function quarantineFiles(
  replica: QuarantineOptions,
  reason: QuarantineReason,
  files: readonly string[]
): Promise<void> {
  if (files.length === 0) return
  const stem = basename(replica.directory)
  const { cluster, contextId, member, name } = (await readLabel(replica)) ?? {}
  const context = name ?? stem.replace(/^context\./, '').split('.')[0]!
  const note = { reason, context, cluster, contextId, member }
  await quarantineForReplica(replica).admit(`${stem}.${reason}`, note, files)
}
