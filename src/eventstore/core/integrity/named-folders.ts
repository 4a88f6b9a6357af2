import type { KeyValueStore, TokenRange } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import { KeyKind } from '../state/keys.js'
import { intersectRanges, joinRanges, subtractRanges } from './token-ranges.js'

/** A folder that an operator has named as a source. */
export interface NamedFolder {
  readonly path: string
  /** Where it may have event files of the context. */
  readonly directories: readonly string[]
}

/** Corrupt events that named folders have intact, but that no repair could keep. */
export interface Supply {
  readonly folders: readonly string[]
  readonly ranges: readonly TokenRange[]
}

interface Entry extends NamedFolder {
  readonly contextId: number
  readonly ranges: readonly TokenRange[]
}

const KEY = Buffer.of(KeyKind.scrub, 1)
/** For each context. */
const FOLDERS_MAX = 8

/**
 * Remembers, across restarts, the folders with events that no repair could keep, because only the checksum of the whole file would prove
 * them. So a later command that accepts the loss does not give them up (ADR 28). The caller makes one change at a time.
 */
export class NamedFolders {
  #entries: readonly Entry[] = []
  #loading: Promise<void> | undefined

  constructor(private readonly store: KeyValueStore) {}

  load(): Promise<void> {
    this.#loading ??= this.store.get(KEY).then(stored => {
      if (stored !== undefined) this.#entries = JSON.parse(stored.toString('utf8')) as Entry[]
    })
    return this.#loading
  }

  /** Empty until `load` has resolved. */
  of(contextId: number): Entry[] {
    return this.#entries.filter(entry => entry.contextId === contextId)
  }

  /** What the folders had of these tokens; undefined if nothing. */
  supplyOf(contextId: number, wanted: readonly TokenRange[]): Supply | undefined {
    const entries = this.of(contextId)
      .map(({ path, ranges }) => ({ path, ranges: intersectRanges(wanted, ranges) }))
      .filter(({ ranges }) => ranges.length > 0)
    if (entries.length === 0) return undefined
    return {
      folders: entries.map(({ path }) => path),
      ranges: joinRanges(entries.flatMap(({ ranges }) => ranges))
    }
  }

  async add(contextId: number, folder: NamedFolder, ranges: readonly TokenRange[]): Promise<void> {
    if (ranges.length === 0) return
    await this.load()
    const known = this.of(contextId).find(({ path }) => path === folder.path)
    if (known === undefined && this.of(contextId).length >= FOLDERS_MAX)
      throw new ServerError(
        'AXONIQ-2100',
        `The node remembers ${FOLDERS_MAX} folders already, and so will not use ${folder.path} later: repeat this with --forget-folders`
      )
    const added = { ...folder, contextId, ranges: joinRanges([...(known?.ranges ?? []), ...ranges]) }
    await this.#save([...this.#entries.filter(entry => entry !== known), added])
  }

  /** These tokens, or all, need no folder any more. */
  async forget(contextId: number, tokens: TokenRange = [0, Number.POSITIVE_INFINITY]): Promise<void> {
    await this.load()
    if (this.supplyOf(contextId, [tokens]) === undefined) return
    const entries = this.#entries.map(entry =>
      entry.contextId === contextId ? { ...entry, ranges: subtractRanges(entry.ranges, [tokens]) } : entry
    )
    await this.#save(entries.filter(({ ranges }) => ranges.length > 0))
  }

  async #save(entries: readonly Entry[]): Promise<void> {
    const batch = this.store.batch()
    batch.put(KEY, Buffer.from(JSON.stringify(entries), 'utf8'))
    await batch.write({ sync: true })
    this.#entries = entries
  }
}
