import assert from 'node:assert'
import { basename, dirname, join } from 'node:path'
import { type DeletionEvidence, parseSegmentFileName, removeSegments } from '../../../storage/index.js'
import type { ContextDefinition, CoreDeps, RenamedDirectory } from '../../core/event-store-options.js'
import {
  listGenerations,
  ownerOfDirectory,
  RESTORED_DIRECTORY,
  RETURNED_DIRECTORY,
  restoreTarget,
  SET_ASIDE_SUFFIX
} from '../directory/context-directories.js'
import { readJsonFile, writeJsonFile } from '../directory/json-file.js'
import { PreservedState } from '../directory/preserved-state.js'
import { LABEL_FILE, type ReplicaLabel, readLabel, readLabelIfIntact } from '../directory/replica-label.js'

/** Name of the quarantine directory within the event storage. It cannot collide with a context, whose name must start with a letter. */
export const QUARANTINE_DIRECTORY = '_quarantine'

export const NOTE_FILE = 'note.json'
/** The note has this name until all event files have been moved in. */
export const UNFINISHED_NOTE_FILE = 'note.unfinished.json'
/**
 * On a full disk, a replica is quarantined next to the quarantine directory instead of inside it, and its name gets this prefix. It has no
 * note, but a label, and an id that ends with the reason.
 */
const SIBLING_PREFIX = `${QUARANTINE_DIRECTORY}.`
/** Matches the directories of superseded files that predate the quarantine. They remain if moving them there has failed. */
const SUPERSEDED_DIRECTORY = /\.superseded-\d+$/

export type QuarantineReason =
  /** This member was removed from the group. */
  | 'removed'
  /** The node was removed from its cluster. */
  | 'unregistered'
  /** Another replica went through quorum-loss recovery, so these files may hold events that the context no longer has. */
  | 'superseded'
  /** The context is no longer in the cluster metadata, but no deletion of it is recorded. */
  | 'absent'
  /** The history of these files could not be compared with the leader's, so they may hold events that the context lacks. */
  | 'unverified'
  /** A state transfer takes the place of these files, which belong to the same history, but may not bring all of their events. */
  | 'replaced'
  /** The files were found without their corresponding state, or their history could not be identified. */
  | 'unclaimed'

/** The reasons for which a replica may have events, schedules or keys that no member has, each with an explanation for the operator. */
export const UNIQUE_DATA: Partial<Record<Note['reason'], string>> = {
  superseded: 'it may hold data that was lost in a quorum-loss recovery',
  absent: 'its context no longer exists, but no deletion of it is recorded',
  unverified: "its history could not be compared with the leader's"
}

/** Returns whether a replica may have data that no member has. Only an operator can decide to purge such a replica. */
export function mayHoldUniqueData(reason: Note['reason']): boolean {
  return reason in UNIQUE_DATA
}

/** Records why a replica is detached, and whose it was. Stored as JSON, together with `atMs`. */
export interface Note {
  /** `preserved` and `restored` replicas are there at an operator's request, so that a context can start from them. */
  readonly reason: QuarantineReason | 'preserved' | 'restored'
  readonly context: string
  /** The cluster id. This field, `contextId`, `uid` and `member` are absent if the owner of the files is uncertain. */
  readonly cluster?: string | undefined
  readonly contextId?: number | undefined
  readonly uid?: string | undefined
  readonly member?: number | undefined
  /** For a recovered copy, the context that it was copied from, and the properties that this had. */
  readonly source?:
    | { readonly name: string; readonly properties: Readonly<Record<string, string>> }
    | undefined
  /** Internal addresses of the other nodes. They are recorded here because this node may no longer have the cluster metadata. */
  readonly peers?: readonly { readonly host: string; readonly port: number }[] | undefined
}

/** A directory of event files that no running replica uses, usually with their state (`PreservedState`). Its files are never modified. */
export interface DetachedReplica extends Note {
  /** Name of the directory. It is unique within the quarantine. */
  readonly id: string
  readonly directory: string
  /** When the files stopped following their context, in milliseconds since the epoch, or 0 if unknown. */
  readonly atMs: number
  /** Whether it is in the quarantine. The location decides this, so that no lost or outdated note can expose other files to a purge. */
  readonly isPurgeable: boolean
  /** In the quarantine, whether all files have been moved in and the note is intact. Elsewhere, whether the state has been saved. */
  readonly isComplete: boolean
}

/** A directory of event files, or the root of the event storage, with the means to change it. */
export interface StorageLocation extends Pick<CoreDeps, 'fs' | 'clock' | 'log'> {
  readonly directory: string
  readonly suffix: string
}

/**
 * Lists, quarantines and purges the detached replicas in an event storage (ADR 53). `DetachedReader` reads them, and `Adoption` gives them
 * to a context. Files are moved with a rename, so no free space is needed. All state is on disk.
 */
export class DetachedReplicas {
  readonly #quarantine: string

  /** `inUse` returns the directory of a context's running replica, if there is one. */
  constructor(
    private readonly storage: StorageLocation,
    private readonly inUse: (context: string) => string | undefined = () => undefined,
    private readonly renamed: () => readonly RenamedDirectory[] = () => []
  ) {
    this.#quarantine = join(storage.directory, QUARANTINE_DIRECTORY)
  }

  /**
   * Lists the detached replicas of any context, past or present, with this name. Those in the quarantine come first, and each group is
   * sorted newest first. The order matters, because other nodes request only the first few.
   */
  async list(context: string): Promise<DetachedReplica[]> {
    const quarantined = (await this.listQuarantined()).filter(replica => replica.context === context)
    const replicas = quarantined.sort((a, b) => b.atMs - a.atMs)
    const candidates = (await listGenerations(this.storage, context, this.renamed())).flatMap(directory => [
      [directory, 'preserved'] as const,
      [join(directory, RETURNED_DIRECTORY), 'replaced'] as const,
      [join(directory, RESTORED_DIRECTORY), 'restored'] as const
    ])
    candidates.push([restoreTarget(this.storage, context), 'restored'])
    for (const [directory, reason] of candidates)
      if (directory !== this.inUse(context) && (await this.storage.fs.list(directory)).length > 0)
        replicas.push(await this.#readRetained(directory, { reason, context }))
    return replicas
  }

  /** Lists the replicas of these contexts, and those of all others that are in the quarantine or have their state. */
  async listAll(contexts: readonly string[]): Promise<DetachedReplica[]> {
    const { fs, directory: root } = this.storage
    const replicas = await this.listQuarantined()
    for (const context of contexts) replicas.push(...(await this.list(context)))
    for (const name of await fs.list(root)) {
      const [directory, context] = [join(root, name), this.#contextOf(name)]
      if (directory === this.inUse(context) || !(await fs.isDirectory(directory))) continue
      const reason = directory === restoreTarget(this.storage, context) ? 'restored' : 'preserved'
      const replica = await this.findIn(directory, { reason, context })
      if (replica !== undefined) replicas.push(replica)
    }
    return [...Map.groupBy(replicas, ({ directory }) => directory).values()].map(([first]) => first!)
  }

  /** Lists the purgeable replicas of all contexts. */
  async listQuarantined(): Promise<DetachedReplica[]> {
    const { fs, directory: root } = this.storage
    const replicas: DetachedReplica[] = []
    for (const id of await fs.list(this.#quarantine))
      if (await fs.isDirectory(join(this.#quarantine, id))) replicas.push(await this.#readQuarantined(id))
    for (const name of await fs.list(root)) {
      if (name.startsWith(SIBLING_PREFIX))
        replicas.push(await this.#readSibling(name, name.slice(SIBLING_PREFIX.length)))
      else if (SUPERSEDED_DIRECTORY.test(name) && (await this.eventFiles(join(root, name))).length > 0)
        replicas.push(await this.#readSibling(name, `${name}.superseded`))
    }
    return replicas
  }

  /**
   * Lists the purgeable replicas that hold, or may hold, events of this context. These include the files that a transfer replaced in an
   * earlier context with its name, because this context may have started from a store with the same events.
   */
  async listQuarantinedOf({
    name,
    contextId,
    uid
  }: Pick<ContextDefinition, 'name' | 'contextId' | 'uid'>): Promise<DetachedReplica[]> {
    const hasFormerName = (replica: Note) =>
      replica.contextId === contextId && (replica.uid ?? replica.context) === uid
    return (await this.listQuarantined()).filter(replica => {
      const { context, reason, contextId: owner = contextId } = replica
      return context === name ? owner === contextId || reason === 'replaced' : hasFormerName(replica)
    })
  }

  /** Returns the newest preserved or restored replica from which a context with this name can start, if there is one. */
  async find(context: string, reason: 'preserved' | 'restored'): Promise<DetachedReplica | undefined> {
    const { storage } = this
    const directories =
      reason === 'restored'
        ? [restoreTarget(storage, context)]
        : await listGenerations(storage, context, this.renamed())
    for (const directory of directories) {
      const replica = await this.findIn(directory, { reason, context })
      if (replica !== undefined) return replica
    }
    return undefined
  }

  /** Returns the replica in a directory outside the quarantine, provided that its state has been saved. */
  async findIn(directory: string, note: Note): Promise<DetachedReplica | undefined> {
    const isComplete = await new PreservedState({ ...this.storage, directory }).isComplete()
    return isComplete ? this.#readRetained(directory, note) : undefined
  }

  /** Returns the paths of the event files in a directory, in token order. */
  async eventFiles(directory: string): Promise<string[]> {
    const { fs, suffix } = this.storage
    const names = (await fs.list(directory)).filter(name => parseSegmentFileName(name, suffix) !== undefined)
    return names.map(name => join(directory, name))
  }

  /**
   * Returns the directory in the quarantine that is to receive these files. Reuses that of an interrupted attempt if there is one, and
   * otherwise creates it, with an id that starts with `stem`.
   */
  async begin(stem: string, note: Note, files: readonly string[]): Promise<string> {
    const { fs, clock } = this.storage
    for (let attempt = 1; ; attempt++) {
      const directory = this.#directoryFor(stem, attempt)
      const names = new Set(await fs.list(directory))
      if (names.size > 0 && !names.has(UNFINISHED_NOTE_FILE)) continue
      if (files.some(file => names.has(basename(file)))) continue
      const path = join(directory, UNFINISHED_NOTE_FILE)
      const begun = (await readJsonFile(fs, path)) as Note | undefined
      if (begun !== undefined && (begun.cluster !== note.cluster || begun.uid !== note.uid)) continue
      if (begun === undefined) {
        await fs.createDirectory(directory)
        await writeJsonFile(fs, path, { ...note, atMs: clock.now() }).catch(async (error: unknown) => {
          await this.#removeNoteAndLabel(directory)
          throw error
        })
      }
      return directory
    }
  }

  /** Durably moves event files, all from the same directory, to the quarantine. Safe to retry after a crash. */
  async quarantineFiles(stem: string, note: Note, files: readonly string[]): Promise<void> {
    const { fs } = this.storage
    if (files.length === 0 && !(await this.#hasUnfinished(stem))) return
    const directory = await this.begin(stem, note, files)
    for (const file of files) await fs.rename(file, join(directory, basename(file)))
    await fs.syncDirectory(directory)
    if (files.length > 0) await fs.syncDirectory(dirname(files[0]!))
    await fs.rename(join(directory, UNFINISHED_NOTE_FILE), join(directory, NOTE_FILE))
    await fs.syncDirectory(directory)
    this.#logQuarantined(directory, note)
  }

  /** Lists the names of the contexts for which a store is set aside. */
  async listRejoining(): Promise<string[]> {
    const { fs, directory } = this.storage
    return (await fs.list(directory))
      .filter(name => name.endsWith(SET_ASIDE_SUFFIX))
      .map(name => this.#contextOf(name))
  }

  /** Moves a store next to a replica's directory with one rename. It is a preserved store there, from which a context can still start. */
  async setAside(store: string, directory: string): Promise<void> {
    const { fs } = this.storage
    const target = directory + SET_ASIDE_SUFFIX
    // Create the quarantine now, because the transfer may fill the disk.
    await fs.createDirectory(this.#quarantine)
    if (store !== target) await fs.rename(store, target)
    await fs.syncDirectory(dirname(target))
    await fs.syncDirectory(dirname(store))
  }

  /** Moves the store that is set aside for a replica's directory to the quarantine with one rename, if there is such a store. */
  async quarantineSetAside(directory: string): Promise<void> {
    const { fs, directory: root } = this.storage
    const store = directory + SET_ASIDE_SUFFIX
    if (!(await fs.isDirectory(store))) return
    let note = (await readJsonFile(fs, join(store, NOTE_FILE))) as Note | undefined
    if (note === undefined) {
      note = await noteFromLabel({ ...this.storage, directory }, 'replaced')
      await writeNote({ fs, directory: store }, { ...note, atMs: 0 })
    }
    await fs.createDirectory(this.#quarantine)
    const stem = `${basename(directory)}.rejoined`
    let attempt = 1
    while (await fs.exists(this.#directoryFor(stem, attempt))) attempt++
    const target = this.#directoryFor(stem, attempt)
    await fs.rename(store, target)
    await fs.syncDirectory(this.#quarantine)
    await fs.syncDirectory(root)
    this.#logQuarantined(target, note)
  }

  /**
   * Quarantines a replica's whole labeled directory with a rename. This works even if the disk is too full to write a note. Returns false,
   * and changes nothing, if the directory holds anything other than event files and the label.
   */
  async quarantineWithoutNote(directory: string, stem: string, note: Note): Promise<boolean> {
    const { fs, directory: root } = this.storage
    const target = join(root, `${SIBLING_PREFIX}${stem}.${note.reason}`)
    const isPlain = (await fs.list(directory)).length === (await this.eventFiles(directory)).length + 1
    if (!isPlain || (await fs.exists(target))) return false
    await fs.rename(directory, target)
    await fs.syncDirectory(root)
    this.#logQuarantined(target, note)
    return true
  }

  /** Permanently deletes a replica. Its note is deleted last, so that an interrupted purge can be retried with the same evidence. */
  async purge({ directory, isPurgeable }: DetachedReplica, evidence: DeletionEvidence): Promise<void> {
    const { fs, suffix } = this.storage
    assert(isPurgeable, 'only a replica in the quarantine can be purged')
    await new PreservedState({ fs, directory }).remove()
    await removeSegments({ fs, directory, suffix }, evidence)
    await this.#removeNoteAndLabel(directory)
    await fs.syncDirectory(dirname(directory))
  }

  #contextOf(entry: string): string {
    return ownerOfDirectory(entry, this.renamed()).name ?? contextNameOf(entry)
  }

  #directoryFor(stem: string, attempt: number): string {
    return join(this.#quarantine, attempt === 1 ? stem : `${stem}.${attempt}`)
  }

  async #removeNoteAndLabel(directory: string): Promise<void> {
    const { fs } = this.storage
    for (const name of [NOTE_FILE, UNFINISHED_NOTE_FILE, LABEL_FILE]) await fs.remove(join(directory, name))
    await fs.removeIfEmpty(directory)
  }

  #logQuarantined(directory: string, { context, reason }: Note): void {
    this.storage.log[mayHoldUniqueData(reason) ? 'warn' : 'info'](
      { context, reason, directory },
      'moved event files to quarantine; see "myelin quarantine list"'
    )
  }

  async #hasUnfinished(stem: string): Promise<boolean> {
    const { fs } = this.storage
    for (const id of await fs.list(this.#quarantine))
      if (
        `${id}.`.startsWith(`${stem}.`) &&
        (await fs.exists(join(this.#quarantine, id, UNFINISHED_NOTE_FILE)))
      )
        return true
    return false
  }

  async #readQuarantined(id: string): Promise<DetachedReplica> {
    const { fs } = this.storage
    const directory = join(this.#quarantine, id)
    const finished = await readJsonFile(fs, join(directory, NOTE_FILE))
    const note = finished ?? (await readJsonFile(fs, join(directory, UNFINISHED_NOTE_FILE)))
    const unknown = { reason: 'unclaimed', context: contextNameOf(id), atMs: 0 } as const
    return { ...unknown, ...note, id, directory, isPurgeable: true, isComplete: finished !== undefined }
  }

  async #readSibling(name: string, id: string): Promise<DetachedReplica> {
    const directory = join(this.storage.directory, name)
    const label = await readLabelIfIntact({ ...this.storage, directory })
    const note = noteOf(label, id.split('.').at(-1) as QuarantineReason, id)
    return { ...note, id, directory, atMs: 0, isPurgeable: true, isComplete: true }
  }

  /** Describes a replica outside the quarantine. Its location gives its reason and name, because it may have no note. */
  async #readRetained(directory: string, { reason, context }: Note): Promise<DetachedReplica> {
    const { fs } = this.storage
    const isComplete = await new PreservedState({ fs, directory }).isComplete()
    const note = { atMs: 0, ...(await readJsonFile(fs, join(directory, NOTE_FILE))), context }
    const actual = reason === 'preserved' && !isComplete ? 'unclaimed' : reason
    return { ...note, reason: actual, id: basename(directory), directory, isPurgeable: false, isComplete }
  }
}

/** Durably writes the note of a detached replica. */
export function writeNote(
  { fs, directory }: Pick<StorageLocation, 'fs' | 'directory'>,
  note: Note & { readonly atMs: number }
): Promise<void> {
  return writeJsonFile(fs, join(directory, NOTE_FILE), note)
}

/** Returns the detached replicas in the event storage that contains `replica.directory`. */
export function detachedBeside(replica: StorageLocation): DetachedReplicas {
  return new DetachedReplicas({ ...replica, directory: dirname(replica.directory) })
}

/** Returns a note for files from a replica's directory. The directory's label determines which context is recorded as their owner. */
export async function noteFromLabel(replica: StorageLocation, reason: QuarantineReason): Promise<Note> {
  return noteOf(await readLabel(replica), reason, basename(replica.directory))
}

/** Without a label, the name of the directory tells the context. */
function noteOf(label: ReplicaLabel | undefined, reason: QuarantineReason, directoryName: string): Note {
  const { cluster, contextId, uid, member, name: context = contextNameOf(directoryName) } = label ?? {}
  return { reason, context, cluster, contextId, uid, member }
}

/** Moves files from a replica's directory to the quarantine. */
export async function quarantineFiles(
  replica: StorageLocation,
  reason: QuarantineReason,
  files: readonly string[]
): Promise<void> {
  if (files.length === 0) return
  const stem = `${basename(replica.directory)}.${reason}`
  await detachedBeside(replica).quarantineFiles(stem, await noteFromLabel(replica, reason), files)
}

function contextNameOf(directoryName: string): string {
  return directoryName.replace(/^context\./, '').split('.')[0]!
}
