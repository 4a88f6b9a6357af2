import { createHash } from 'node:crypto'
import { dirname, join } from 'node:path'
import type { CommittedEntry, GroupPosition } from '../../../consensus/index.js'
import {
  type FileSystem,
  type OfflineSegment,
  readFile,
  StorageCorruptionError,
  writeFileAndSync
} from '../../../storage/index.js'
import { decodeKeyValues, encodeKeyValue } from '../../core/state/key-values.js'
import { decodeSortable, encodeSortable } from '../../core/state/keys.js'
import type { PortableCheckpoint } from '../../core/state-schema.js'

/** Name of the subdirectory that holds a context's preserved state. */
export const PRESERVED_DIRECTORY = 'preserved'
/** The context id in the manifest of a store that was restored from a backup. */
export const BACKUP_CONTEXT_ID = 0

/** Describes an event store that does not belong to a running context. Stored as JSON. */
export interface PreservedManifest {
  /** Id of the context that the store belonged to. */
  readonly contextId: number
  readonly dcb: boolean
  readonly position: GroupPosition
  readonly checkpoint: PortableCheckpoint
  /** The last entry of the log, which may not have been committed. */
  readonly logEnd: { readonly index: number; readonly term: number }
  /** All event files, including any beyond the checkpoint. */
  readonly segments: readonly OfflineSegment[]
}

export interface PreservedContent {
  /** The keys as of the checkpoint, encoded with `encodeKeyValue`. */
  readonly keys?: AsyncIterable<Buffer>
  /** The log entries after the checkpoint. */
  readonly entries?: AsyncIterable<CommittedEntry>
}

type FileKind = 'keys' | 'log'

interface StoredManifest extends PreservedManifest {
  readonly format: number
  /** SHA-256 hashes of the files `keys-0`, `keys-1`, … and `log-0`, `log-1`, … */
  readonly files: Readonly<Record<FileKind, readonly string[]>>
}

const FORMAT = 1
const MANIFEST = 'manifest'
const FILE_BYTES = 8 * 1024 * 1024
const HASH_CHARACTERS = 64

/**
 * The manifest, keys and log of a preserved store, in a subdirectory next to its event files. Reads throw a StorageCorruptionError if a
 * file is missing or has been modified.
 */
export class PreservedState {
  readonly path: string
  readonly #fs: FileSystem

  constructor(
    { fs, directory }: { readonly fs: FileSystem; readonly directory: string },
    name = PRESERVED_DIRECTORY
  ) {
    this.#fs = fs
    this.path = join(directory, name)
  }

  /** Returns whether all files have been written. The manifest is written last, so it is enough to check that the manifest exists. */
  isComplete(): Promise<boolean> {
    return this.#fs.exists(join(this.path, MANIFEST))
  }

  /**
   * Like `isComplete`, but also fsyncs a complete directory. Call it before deleting the original state, because the operation that wrote
   * or renamed the directory may have been interrupted just before its own fsync.
   */
  async syncIfComplete(): Promise<boolean> {
    if (!(await this.isComplete())) return false
    await this.#fs.syncDirectory(this.path)
    await this.#fs.syncDirectory(dirname(this.path))
    return true
  }

  /** Durably writes all files. The manifest is written last, and atomically. */
  async write(manifest: PreservedManifest, { keys, entries }: PreservedContent): Promise<void> {
    await this.remove()
    await this.#fs.createDirectory(this.path)
    const files = {
      keys: await this.#writeAll('keys', keys ?? []),
      log: await this.#writeAll('log', encodeEntries(entries))
    }
    await this.#writeManifest({ format: FORMAT, ...manifest, files })
  }

  /** Rewrites the manifest for another context. */
  async reassign(contextId: number, checkpoint: PortableCheckpoint): Promise<void> {
    await this.#writeManifest({ ...(await this.manifest()), contextId, checkpoint })
  }

  async #writeManifest(manifest: StoredManifest): Promise<void> {
    const json = Buffer.from(`\n${JSON.stringify(manifest)}\n`)
    await writeFileAndSync(this.#fs, join(this.path, 'unfinished'), [
      Buffer.concat([Buffer.from(sha256(json)), json])
    ])
    await this.#fs.syncDirectory(this.path)
    await this.#fs.rename(join(this.path, 'unfinished'), join(this.path, MANIFEST))
    await this.#fs.syncDirectory(this.path)
  }

  async manifest(): Promise<StoredManifest> {
    const bytes = await this.#readFile(MANIFEST)
    const json = bytes.subarray(HASH_CHARACTERS)
    if (sha256(json) !== bytes.toString('latin1', 0, HASH_CHARACTERS))
      throw this.#unusable(MANIFEST, 'is corrupt')
    const manifest = JSON.parse(json.toString('utf8')) as StoredManifest
    if (manifest.format > FORMAT) throw this.#unusable(MANIFEST, 'was written by a newer version')
    return manifest
  }

  /** Verifies and yields the content of each file of one kind. */
  async *read(kind: FileKind): AsyncGenerator<Buffer> {
    for (const [number, hash] of (await this.manifest()).files[kind].entries()) {
      const bytes = await this.#readFile(`${kind}-${number}`)
      if (sha256(bytes) !== hash) throw this.#unusable(`${kind}-${number}`, 'is corrupt')
      yield bytes
    }
  }

  async *entries(): AsyncGenerator<CommittedEntry[]> {
    for await (const items of this.read('log'))
      yield [...decodeKeyValues(items)].map(([at, data]) => ({
        index: decodeSortable(at),
        term: decodeSortable(at, 8),
        data
      }))
  }

  async verify(): Promise<void> {
    for (const kind of ['keys', 'log'] as const) for await (const _ of this.read(kind));
  }

  /** Deletes the directory. The manifest is deleted first, so that a crash cannot leave a partial state that looks complete. */
  async remove(): Promise<void> {
    if (!(await this.#fs.isDirectory(this.path))) return
    await this.#fs.remove(join(this.path, MANIFEST))
    await this.#fs.syncDirectory(this.path)
    for (const name of await this.#fs.list(this.path)) await this.#fs.remove(join(this.path, name))
    // Fsync again, because another directory may be renamed to this name next.
    await this.#fs.syncDirectory(this.path)
    await this.#fs.removeIfEmpty(this.path)
  }

  async #writeAll(kind: FileKind, chunks: AsyncIterable<Buffer> | readonly Buffer[]): Promise<string[]> {
    const hashes: string[] = []
    for await (const bytes of coalesce(chunks)) {
      await writeFileAndSync(this.#fs, join(this.path, `${kind}-${hashes.length}`), [bytes])
      hashes.push(sha256(bytes))
    }
    return hashes
  }

  async #readFile(name: string): Promise<Buffer> {
    if (!(await this.#fs.exists(join(this.path, name)))) throw this.#unusable(name, 'is missing')
    return readFile(this.#fs, join(this.path, name))
  }

  #unusable(name: string, what: string): StorageCorruptionError {
    return new StorageCorruptionError(`${join(this.path, name)} ${what}`)
  }
}

async function* encodeEntries(entries: PreservedContent['entries']): AsyncGenerator<Buffer> {
  for await (const { index, term, data } of entries ?? [])
    yield encodeKeyValue(Buffer.concat([encodeSortable(index), encodeSortable(term)]), data)
}

async function* coalesce(chunks: AsyncIterable<Buffer> | readonly Buffer[]): AsyncGenerator<Buffer> {
  const gathered: Buffer[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    gathered.push(chunk)
    bytes += chunk.length
    if (bytes < FILE_BYTES) continue
    yield Buffer.concat(gathered.splice(0))
    bytes = 0
  }
  if (bytes > 0) yield Buffer.concat(gathered)
}

function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}
