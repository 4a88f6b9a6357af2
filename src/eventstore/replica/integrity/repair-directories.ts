import type { KeyValueStore, TokenRange } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { RecoverableEvents } from '../../core/ports.js'
import { KeyKind, writeKey } from '../../core/state/keys.js'
import { intersectRanges, mergeRanges, subtractRanges } from '../../core/token-ranges.js'

/** A directory, such as a backup, that an operator has given as a repair source. Stored as JSON. */
export interface RepairDirectory {
  readonly path: string
  /** The directories at or below `path` that may hold the context's event files. */
  readonly directories: readonly string[]
}

interface Entry extends RepairDirectory {
  readonly contextId: number
  readonly ranges: readonly TokenRange[]
}

const KEY = Buffer.of(KeyKind.scrub, 1)
/** Maximum number of repair directories per context. */
const DIRECTORIES_MAX = 8

/**
 * Durably records which repair directories hold intact copies of corrupt events. Only the checksum of the complete file can verify these
 * copies, so a repair cannot use them while other events are still missing. Recording them prevents a later `--accept-loss` from discarding
 * the events (ADR 28). The caller must serialize changes.
 */
export class RepairDirectories {
  #entries: readonly Entry[] = []
  #loading: Promise<void> | undefined

  constructor(private readonly store: KeyValueStore) {}

  load(): Promise<void> {
    this.#loading ??= this.store.get(KEY).then(stored => {
      if (stored !== undefined) this.#entries = JSON.parse(stored.toString('utf8')) as Entry[]
    })
    return this.#loading
  }

  /** Returns a context's repair directories. The list is empty until `load` has resolved. */
  list(contextId: number): Entry[] {
    return this.#entries.filter(entry => entry.contextId === contextId)
  }

  /** Returns the tokens in `requested` whose events were found intact in a recorded directory, or undefined if there are none. */
  findRecoverable(contextId: number, requested: readonly TokenRange[]): RecoverableEvents | undefined {
    const entries = this.list(contextId)
      .map(({ path, ranges }) => ({ path, ranges: intersectRanges(requested, ranges) }))
      .filter(({ ranges }) => ranges.length > 0)
    if (entries.length === 0) return undefined
    return {
      folders: entries.map(({ path }) => path),
      ranges: mergeRanges(entries.flatMap(({ ranges }) => ranges))
    }
  }

  async add(contextId: number, directory: RepairDirectory, ranges: readonly TokenRange[]): Promise<void> {
    if (ranges.length === 0) return
    await this.load()
    const known = this.list(contextId).find(({ path }) => path === directory.path)
    if (known === undefined && this.list(contextId).length >= DIRECTORIES_MAX)
      throw new ServerError(
        'AXONIQ-2100',
        `Cannot record ${directory.path} for later repairs: this node has reached its limit of ${DIRECTORIES_MAX} repair directories. Repeat the command with --forget-directories to clear the list`
      )
    const added = { ...directory, contextId, ranges: mergeRanges([...(known?.ranges ?? []), ...ranges]) }
    await this.#save([...this.#entries.filter(entry => entry !== known), added])
  }

  /** Removes a token range (by default, all tokens) from a context's records, and drops the directories that have no tokens left. */
  async forget(contextId: number, tokens: TokenRange = [0, Number.POSITIVE_INFINITY]): Promise<void> {
    await this.load()
    if (this.findRecoverable(contextId, [tokens]) === undefined) return
    const entries = this.#entries.map(entry =>
      entry.contextId === contextId ? { ...entry, ranges: subtractRanges(entry.ranges, [tokens]) } : entry
    )
    await this.#save(entries.filter(({ ranges }) => ranges.length > 0))
  }

  async #save(entries: readonly Entry[]): Promise<void> {
    await writeKey(this.store, KEY, Buffer.from(JSON.stringify(entries), 'utf8'), { sync: true })
    this.#entries = entries
  }
}
