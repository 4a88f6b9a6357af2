import type { Clock } from '../../kernel/index.js'
import { type FileSystem, LocalRecordSource, type RecordSource } from '../../storage/index.js'

export interface SpareSourcesOptions {
  readonly fs: FileSystem
  readonly clock: Clock
  readonly suffixes: readonly string[]
  /** The preserved stores and quarantine entries of all contexts that have had this name. */
  readonly directoriesOf: (context: string) => Promise<readonly string[]>
}

/** A source lists its files once, and remembers where it has found records. Other nodes read through it for this long. */
const REUSE_MS = 10_000

/** Event files on this node that belong to no replica, as sources for repairs here and on other nodes. */
export class SpareSources {
  #recent:
    | { readonly context: string; readonly atMs: number; readonly sources: Promise<RecordSource[]> }
    | undefined

  constructor(private readonly options: SpareSourcesOptions) {}

  /** Returns one source for each directory, as the directories are now. */
  async list(context: string): Promise<RecordSource[]> {
    const { fs, suffixes, directoriesOf } = this.options
    return (await directoriesOf(context)).map(directory =>
      Object.assign(LocalRecordSource.inDirectory(fs, directory, suffixes), { origin: 'spare' as const })
    )
  }

  /** Returns the source at a position of `list`, for another node that reads piece by piece. */
  async at(context: string, position: number): Promise<RecordSource | undefined> {
    const atMs = this.options.clock.monotonicMs()
    if (this.#recent?.context !== context || atMs - this.#recent.atMs >= REUSE_MS)
      this.#recent = { context, atMs, sources: this.list(context) }
    return (await this.#recent.sources)[position]
  }
}
