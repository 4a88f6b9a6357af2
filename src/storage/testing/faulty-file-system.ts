import { dirname } from 'node:path'
import type { FileSystem, OpenFile } from '../file-system.js'
import { FileNotFoundError, StorageFullError } from '../storage-errors.js'
import { FaultyFile } from './faulty-file.js'
import { SeededRandom } from './seeded-random.js'

/** A file system operation into which a fault can be injected. */
export type Operation =
  'open' | 'read' | 'write' | 'sync' | 'truncate' | 'rename' | 'link' | 'remove' | 'syncDirectory'

/** Thrown by any operation after the simulated process has crashed. */
export class CrashedError extends Error {
  override readonly name = 'CrashedError'
}

type DirectoryChange =
  | { readonly kind: 'create'; readonly path: string; readonly file: FaultyFile }
  | { readonly kind: 'rename'; readonly from: string; readonly to: string }
  | { readonly kind: 'remove'; readonly path: string }

/** Reports that an operation has removed or overwritten the byte range `from` to `to` (exclusive) of a file. */
export interface DestructiveOperation {
  readonly operation: 'remove' | 'rename' | 'truncate' | 'write'
  readonly path: string
  /** The content of the whole file before the operation. */
  readonly content: Buffer
  readonly from: number
  readonly to: number
}

export interface FaultyFileSystemOptions {
  readonly seed: number
  /** Capacity of the disk. Default: unlimited. */
  readonly spaceBytes?: number
}

/**
 * An in-memory file system for fault injection. In a simulated power failure, writes that were not fsynced are lost, torn or reordered. A
 * file may also disappear if its directory was not fsynced. Tests can also make operations fail, fill the disk, and corrupt stored data.
 */
export class FaultyFileSystem implements FileSystem {
  readonly #random: SeededRandom
  #files = new Map<string, FaultyFile>()
  #durable = new Map<string, FaultyFile>()
  #unsynced: DirectoryChange[] = []
  #generation = 0
  #dead = false
  #operations = 0
  #stopAt = Number.POSITIVE_INFINITY
  #fault: ((operation: Operation, path: string) => Error | undefined) | undefined
  spaceBytes: number
  /** Called immediately after each operation that destroys non-zero bytes. */
  onDestruction: ((destruction: DestructiveOperation) => void) | undefined

  constructor(options: FaultyFileSystemOptions) {
    this.#random = new SeededRandom(options.seed)
    this.spaceBytes = options.spaceBytes ?? Number.MAX_SAFE_INTEGER
  }

  /** Number of operations so far that have modified the disk. */
  get operations(): number {
    return this.#operations
  }

  get paths(): string[] {
    return [...this.#files.keys()].sort()
  }

  /** All files by path, as currently visible to a reader. */
  get files(): ReadonlyMap<string, FaultyFile> {
    return this.#files
  }

  /** Crashes the process at the `count`-th modifying operation from now. That operation and all later ones fail. */
  crashAfter(count: number): void {
    this.#stopAt = this.#operations + count
  }

  /** Installs a hook that is called before every operation. If it returns an error, the operation fails with that error. */
  injectFault(fault: ((operation: Operation, path: string) => Error | undefined) | undefined): void {
    this.#fault = fault
  }

  /** Returns a handle for one run of a simulated process. After a crash, the handle can no longer open or modify files. */
  attach(): FileSystem {
    const generation = this.#generation
    const ifAlive = async <T>(path: string, operation: () => Promise<T>) => {
      if (generation !== this.#generation) throw new CrashedError(`${path} was accessed by a crashed process`)
      return operation()
    }
    return {
      open: (path, mode) => ifAlive(path, () => this.open(path, mode)),
      exists: path => this.exists(path),
      isDirectory: path => this.isDirectory(path),
      list: path => this.list(path),
      createDirectory: async () => {},
      rename: (from, to) => ifAlive(from, () => this.rename(from, to)),
      link: (from, to) => ifAlive(to, () => this.link(from, to)),
      remove: path => ifAlive(path, () => this.remove(path)),
      removeIfEmpty: directory => ifAlive(directory, () => this.removeIfEmpty(directory)),
      syncDirectory: path => ifAlive(path, () => this.syncDirectory(path)),
      freeBytes: () => this.freeBytes()
    }
  }

  /** Simulates a process exit without a reboot. Changes that were not fsynced stay visible, but a power failure can still lose them. */
  endProcess(): void {
    this.#generation++
    this.#dead = false
    this.#stopAt = Number.POSITIVE_INFINITY
    this.#fault = undefined
  }

  /** Simulates a power failure and reboot. Open files become unusable, and a random subset of the changes that were not fsynced is lost. */
  crash(): void {
    this.endProcess()
    const surviving = this.#random.below(this.#unsynced.length + 1)
    for (const change of this.#unsynced.slice(0, surviving)) applyTo(this.#durable, change)
    this.#unsynced = []
    this.#files = new Map(this.#durable)
    for (const file of new Set(this.#files.values())) file.crash(this.#random)
  }

  /** Durably creates or replaces a file from outside the process, or removes it if `content` is undefined. */
  put(path: string, content: Buffer | undefined): void {
    const file = new FaultyFile()
    if (content !== undefined) file.write(content, 0)
    file.sync()
    const change: DirectoryChange =
      content === undefined ? { kind: 'remove', path } : { kind: 'create', path, file }
    for (const earlier of this.#unsynced.splice(0)) applyTo(this.#durable, earlier)
    applyTo(this.#files, change)
    applyTo(this.#durable, change)
  }

  flipBit(path: string, offset: number, bit: number): void {
    this.#existing(path).corrupt(content =>
      content.writeUInt8(content.readUInt8(offset) ^ (1 << bit), offset)
    )
  }

  zero(path: string, offset: number, length: number): void {
    this.#existing(path).corrupt(content => void content.fill(0, offset, offset + length))
  }

  /** Simulates a misdirected write, by copying `length` bytes from offset `from` to offset `to`. */
  misdirect(path: string, { from, to, length }: { from: number; to: number; length: number }): void {
    this.#existing(path).corrupt(content => void content.copy(content, to, from, from + length))
  }

  contentOf(path: string): Buffer {
    return Buffer.from(this.#existing(path).content)
  }

  async open(path: string, mode: 'read' | 'write' | 'create'): Promise<OpenFile> {
    this.#step('open', path)
    if (mode !== 'create') return this.#handle(path, this.#existing(path))
    if (this.#files.has(path)) throw new Error(`Cannot open ${path}: it already exists`)
    const file = new FaultyFile()
    this.#change({ kind: 'create', path, file })
    return this.#handle(path, file)
  }

  async exists(path: string): Promise<boolean> {
    return this.#files.has(path) || this.#pathsBelow(path).length > 0
  }

  async isDirectory(path: string): Promise<boolean> {
    return !this.#files.has(path) && (await this.exists(path))
  }

  async list(directory: string): Promise<string[]> {
    const names = this.#pathsBelow(directory).map(path => path.slice(directory.length + 1).split('/')[0]!)
    return [...new Set(names)].sort()
  }

  async createDirectory(): Promise<void> {}

  async rename(from: string, to: string): Promise<void> {
    this.#step('rename', from)
    const moved = [from, ...this.#pathsBelow(from)]
    if (moved.length === 1) this.#existing(from)
    const reports = moved.map(path => this.#watch('rename', to + path.slice(from.length)))
    this.#change({ kind: 'rename', from, to })
    for (const report of reports) report?.()
  }

  async link(from: string, to: string): Promise<void> {
    this.#step('link', to)
    if (this.#files.has(to)) throw new Error(`Cannot create ${to}: it already exists`)
    this.#change({ kind: 'create', path: to, file: this.#existing(from) })
  }

  async remove(path: string): Promise<void> {
    this.#step('remove', path)
    const report = this.#watch('remove', path)
    if (this.#files.has(path)) this.#change({ kind: 'remove', path })
    else if (await this.isDirectory(path)) throw new Error(`Cannot remove ${path}: it is a directory`)
    report?.()
  }

  /** Directories exist only as path prefixes in this model, so there is nothing to remove. */
  async removeIfEmpty(directory: string): Promise<void> {
    this.#step('remove', directory)
  }

  async syncDirectory(path: string): Promise<boolean> {
    this.#step('syncDirectory', path)
    // Empty directories do not exist in this model, so they are treated as removed. An fsync of the parent makes the removal durable.
    const isGone = (directory: string) =>
      dirname(directory) === path && this.#pathsBelow(directory).length === 0
    const due = new Set<DirectoryChange>()
    // Making a rename durable must also make the creation of the source file durable. Otherwise, the old name could reappear.
    const sources = new Set<string>()
    for (const change of this.#unsynced.toReversed()) {
      const target = change.kind === 'rename' ? change.to : change.path
      if (dirname(target) !== path && !isGone(dirname(target)) && !sources.has(target)) continue
      due.add(change)
      if (change.kind === 'rename') sources.add(change.from)
    }
    let remaining: DirectoryChange[] = []
    for (const change of this.#unsynced) {
      if (!due.has(change)) {
        remaining.push(change)
        continue
      }
      applyTo(this.#durable, change)
      if (change.kind === 'rename') remaining = remaining.map(earlier => afterRename(earlier, change))
    }
    this.#unsynced = remaining
    return true
  }

  async freeBytes(): Promise<number> {
    return Math.max(0, this.spaceBytes - this.#usedBytes())
  }

  #handle(path: string, file: FaultyFile): OpenFile {
    const generation = this.#generation
    const step = (operation: Operation) => {
      if (generation !== this.#generation) throw new CrashedError(`${path} was opened before the crash`)
      this.#step(operation, path)
    }
    const write = (buffers: readonly Buffer[], position: number) => {
      step('write')
      const bytes = Buffer.concat(buffers)
      const growth = Math.max(0, position + bytes.length - file.size)
      if (this.spaceBytes < Number.MAX_SAFE_INTEGER && this.#usedBytes() + growth > this.spaceBytes)
        throw new StorageFullError(`The disk that holds ${path} is full: free up some space`)
      const report = this.#watch('write', path, file, position, position + bytes.length)
      file.write(bytes, position)
      report?.()
    }
    const sync = () => {
      try {
        step('sync')
      } catch (error) {
        if (!(error instanceof CrashedError)) file.failSync()
        throw error
      }
      file.sync()
    }
    return {
      path,
      size: async () => file.size,
      read: async (target, position) => {
        step('read')
        return file.read(target, position)
      },
      write: async (buffers, position) => write(buffers, position),
      writeNow: write,
      sync: async () => sync(),
      syncNow: sync,
      truncate: async length => {
        step('truncate')
        const report = this.#watch('truncate', path, file, length)
        file.truncate(length)
        report?.()
      },
      close: async () => {}
    }
  }

  #step(operation: Operation, path: string): void {
    if (operation !== 'read' && operation !== 'open') this.#operations++
    if (this.#operations >= this.#stopAt) this.#dead = true
    if (this.#dead) throw new CrashedError(`cannot ${operation} ${path} after the crash`)
    const fault = this.#fault?.(operation, path)
    if (fault !== undefined) throw fault
  }

  /** Call this before an operation, and call the returned function after it. Returns undefined if there is nothing to report. */
  #watch(
    operation: DestructiveOperation['operation'],
    path: string,
    file = this.#files.get(path),
    from = 0,
    to = Number.POSITIVE_INFINITY
  ): (() => void) | undefined {
    const listener = this.onDestruction
    if (listener === undefined || file === undefined) return undefined
    const old = file.content.subarray(from, to)
    if (old.equals(Buffer.alloc(old.length))) return undefined
    const content = Buffer.from(file.content)
    return () => listener({ operation, path, content, from, to: Math.min(to, content.length) })
  }

  #pathsBelow(directory: string): string[] {
    const prefix = `${directory}/`
    return [...this.#files.keys()].filter(path => path.startsWith(prefix))
  }

  #change(change: DirectoryChange): void {
    applyTo(this.#files, change)
    this.#unsynced.push(change)
  }

  #existing(path: string): FaultyFile {
    const file = this.#files.get(path)
    if (file === undefined) throw new FileNotFoundError(`Cannot open ${path}: it does not exist`)
    return file
  }

  #usedBytes(): number {
    let bytes = 0
    for (const file of new Set(this.#files.values())) bytes += file.size
    return bytes
  }
}

/** Rewrites the paths of an unsynced change after a parent directory has been renamed, so that an fsync of the new path covers it. */
function afterRename(change: DirectoryChange, { from, to }: { from: string; to: string }): DirectoryChange {
  const moved = (path: string) => (path.startsWith(`${from}/`) ? to + path.slice(from.length) : path)
  return change.kind === 'rename'
    ? { ...change, from: moved(change.from), to: moved(change.to) }
    : { ...change, path: moved(change.path) }
}

function applyTo(files: Map<string, FaultyFile>, change: DirectoryChange): void {
  if (change.kind === 'create') files.set(change.path, change.file)
  else if (change.kind === 'remove') files.delete(change.path)
  else {
    for (const [path, file] of [...files]) {
      if (!`${path}/`.startsWith(`${change.from}/`)) continue
      files.delete(path)
      files.set(change.to + path.slice(change.from.length), file)
    }
  }
}
