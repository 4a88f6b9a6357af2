import {
  type FindEarlierKeys,
  KEY_SETS,
  type KeySet,
  type PinnedKeys,
  transformationsOf
} from '../../../../src/eventstore/index.js'
import { fileProblem, type ThrottleHook } from '../files.js'
import type { ContextManifest, KeyFile } from '../manifest.js'
import { hasErasedSince } from '../recovery/later-erasures.js'
import type { Backup, BackupDraft } from '../repository/backup-repository.js'
import { KeyFiles } from './key-files.js'

/** A context in the backup that a new one builds on. */
export interface EarlierContext {
  readonly backup: Backup
  readonly context: ContextManifest
}

/** Writes the keys of a backup, as changes to those of an earlier one where it can. */
export class KeyWriter {
  /** The sets that an earlier backup has intact, by group and set. */
  readonly #shared = new Map<string, KeyFiles>()

  constructor(
    private readonly draft: BackupDraft,
    private readonly earlier: ReadonlyMap<number, EarlierContext>,
    private readonly pause: ThrottleHook
  ) {}

  /** Shares the earlier files. This comes before the pin, because only that can dump the keys of a file that turns out to be corrupt. */
  async shareEarlier(): Promise<void> {
    for (const { backup, context } of this.earlier.values()) {
      for (const set of context.mark === undefined ? [] : KEY_SETS) {
        const keys = KeyFiles.continuing(set, context.keys)
        if (await this.#shareAll(backup, keys.files)) this.#shared.set(`${context.group} ${set}`, keys)
      }
    }
  }

  readonly findEarlier: FindEarlierKeys = ({ group, checkpoint }, set) => {
    const keys = this.#shared.get(`${group} ${set}`)
    if (keys === undefined) return undefined
    const { context } = this.earlier.get(group)!
    // The earlier files have the values that were erased.
    if (
      set === 'erasable' &&
      hasErasedSince(transformationsOf(context.checkpoint), transformationsOf(checkpoint))
    )
      return undefined
    return keys.asEarlierKeys(context.mark!)
  }

  /** Returns the key files of each group. `directories` has the directory of each in the backup. */
  async write(pinned: PinnedKeys, directories: ReadonlyMap<number, string>): Promise<Map<number, KeyFile[]>> {
    const contexts = new Map(
      Array.from(directories, ([group, directory]) => {
        const keysOf = (set: KeySet) =>
          pinned.isContinued(group, set) ? this.#shared.get(`${group} ${set}`)! : KeyFiles.empty(set)
        return [group, new ContextKeys(this.draft, directory, KEY_SETS.map(keysOf))]
      })
    )
    for await (const { group, set, items } of pinned.chunks(this.pause)) {
      await this.pause()
      await contexts
        .get(group)!
        .add(items, { set, ...(pinned.isContinued(group, set) && { kind: 'changes' }) })
    }
    for (const [group, context] of contexts)
      for (const keys of context.sets) await this.#advanceNextDump(pinned, group, context, keys)
    return new Map(Array.from(contexts, ([group, { sets }]) => [group, sets.flatMap(({ files }) => files)]))
  }

  async #shareAll(backup: Backup, files: readonly KeyFile[]): Promise<boolean> {
    const { draft } = this
    for (const file of files) {
      await this.pause()
      if (await draft.share(backup, file)) continue
      // A file system may have no hard links.
      const copy =
        backup.repository.isRemote ||
        (await draft.write(file, backup.repository.read(backup, file)).catch(fileProblem))
      if (typeof copy !== 'object') return false
    }
    return true
  }

  async #advanceNextDump(
    pinned: PinnedKeys,
    group: number,
    context: ContextKeys,
    keys: KeyFiles
  ): Promise<void> {
    const { set } = keys
    const changes = context.added.filter(file => file.set === set && file.kind === 'changes')
    for (let bytes = keys.nextDumpBytes(changes); bytes > 0;) {
      const { items, last } = await pinned.laterChunk({ group, set }, keys.lastKey, this.pause)
      await context.add(items, { set, kind: 'nextDump', ...(last && { lastKey: last.toString('base64') }) })
      bytes = last === undefined ? 0 : bytes - items.length
    }
  }
}

/** The key files of one context. */
class ContextKeys {
  readonly added: KeyFile[] = []
  #nextNumber: number

  constructor(
    private readonly draft: BackupDraft,
    private readonly directory: string,
    readonly sets: readonly KeyFiles[]
  ) {
    const numbers = sets.flatMap(({ files }) =>
      files.map(({ path }) => Number.parseInt(path.split('/').at(-1)!, 10))
    )
    this.#nextNumber = numbers.reduce((highest, number) => Math.max(highest, number), -1) + 1
  }

  async add(items: Buffer, fields: Pick<KeyFile, 'set' | 'kind' | 'lastKey'>): Promise<void> {
    const path = `${this.directory}/${this.#nextNumber++}.keys`
    const file = { ...(await this.draft.write({ path, bytes: items.length }, [items])), ...fields }
    this.added.push(file)
    this.sets.find(({ set }) => set === fields.set)!.files.push(file)
  }
}
