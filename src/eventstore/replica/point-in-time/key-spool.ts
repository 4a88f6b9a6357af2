import { type FileSystem, readFile, writeFileAndSync } from '../../../storage/index.js'
import { decodeKeyValues, encodeKeyValue } from '../../core/state/key-values.js'
import type { StateItem } from '../../core/state-cut.js'

const FILE_BYTES = 256 * 1024

/** Holds a context's keys in temporary files, from which each kind can be read repeatedly. The caller removes the files. */
export class KeySpool {
  readonly #kinds = new Map<
    number,
    { readonly paths: string[]; readonly buffered: Buffer[]; bytes: number }
  >()

  constructor(
    private readonly deps: { readonly fs: FileSystem; readonly pause: () => Promise<void> },
    private readonly pathPrefix: string
  ) {}

  async put(key: Buffer, value: Buffer): Promise<void> {
    const kind = this.#kinds.get(key[0]!) ?? { paths: [], buffered: [], bytes: 0 }
    this.#kinds.set(key[0]!, kind)
    kind.buffered.push(encodeKeyValue(key, value))
    kind.bytes += key.length + value.length
    if (kind.bytes < FILE_BYTES) return
    const path = `${this.pathPrefix}-${key[0]}-${kind.paths.length}`
    await writeFileAndSync(this.deps.fs, path, [Buffer.concat(kind.buffered.splice(0))])
    kind.paths.push(path)
    kind.bytes = 0
    await this.deps.pause()
  }

  /** Yields the items of one kind, in the order in which they were added. */
  async *items(kind: number): AsyncGenerator<StateItem> {
    for await (const chunk of this.chunks([kind])) yield* decodeKeyValues(chunk)
  }

  /** Yields the items of some kinds, or of all, encoded with `encodeKeyValue`. */
  async *chunks(kinds: Iterable<number> = this.#kinds.keys()): AsyncGenerator<Buffer> {
    for (const kind of kinds) {
      const { paths = [], buffered = [] } = this.#kinds.get(kind) ?? {}
      for (const path of paths) {
        yield await readFile(this.deps.fs, path)
        await this.deps.pause()
      }
      yield Buffer.concat(buffered)
    }
  }
}
