import { fdatasyncSync, fstatSync, writeSync } from 'node:fs'
import {
  type FileHandle,
  link,
  lstat,
  mkdir,
  open,
  readdir,
  realpath,
  rename,
  rm,
  rmdir,
  stat,
  statfs
} from 'node:fs/promises'
import { dirname } from 'node:path'
import type { FileSystem, OpenFile } from './file-system.js'
import { FileNotFoundError, StorageFullError, StorageIoError } from './storage-errors.js'

const FLAGS = { read: 'r', write: 'r+', create: 'wx+' } as const
const DISK_FULL_CODES = new Set(['ENOSPC', 'EDQUOT'])
const MISSING_CODES = new Set(['ENOENT', 'ENOTDIR'])
/** EBUSY means that another file system is mounted on the directory. */
const NOT_EMPTY_CODES = new Set(['ENOTEMPTY', 'EEXIST', 'EBUSY'])
/** These codes mean that directories cannot be fsynced, as on network shares and Windows (EPERM). Disk failures use other codes. */
const DIRECTORY_SYNC_UNSUPPORTED_CODES = new Set(['EINVAL', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS', 'EPERM'])

/** The `FileSystem` implementation for real disks, based on `node:fs`. */
export class NodeFileSystem implements FileSystem {
  readonly #withoutDirectorySync = new Set<number>()

  /**
   * `onNoDirectorySync` is called once for each file system that cannot fsync directories. On such a file system, recently created or
   * renamed files may be missing after a power failure.
   */
  constructor(private readonly onNoDirectorySync: (path: string) => void = () => {}) {}

  async open(path: string, mode: 'read' | 'write' | 'create'): Promise<OpenFile> {
    return new NodeFile(path, await translatingErrors(path, 'open', () => open(path, FLAGS[mode])))
  }

  async exists(path: string): Promise<boolean> {
    return (await unlessMissing(path, 'access', stat(path))) !== undefined
  }

  async isDirectory(path: string): Promise<boolean> {
    return (await unlessMissing(path, 'access', stat(path)))?.isDirectory() ?? false
  }

  async isRegularFile(path: string): Promise<boolean> {
    return (await unlessMissing(path, 'access', lstat(path)))?.isFile() ?? false
  }

  async list(directory: string): Promise<string[]> {
    const names = (await unlessMissing(directory, 'list', readdir(directory))) ?? []
    // Any configured directory may be the root of a volume, whose lost+found only root can read.
    return names.filter(name => name !== 'lost+found').sort()
  }

  async createDirectory(path: string): Promise<void> {
    const first = await translatingErrors(path, 'create', () => mkdir(path, { recursive: true }))
    if (first === undefined) return
    for (let directory = path; directory.length >= dirname(first).length; directory = dirname(directory)) {
      await this.syncDirectory(directory)
      if (directory === dirname(directory)) return
    }
  }

  rename(from: string, to: string): Promise<void> {
    return translatingErrors(from, 'rename', () => rename(from, to))
  }

  remove(path: string): Promise<void> {
    return translatingErrors(path, 'remove', () => rm(path, { force: true }))
  }

  async removeIfEmpty(directory: string): Promise<void> {
    try {
      await rmdir(directory)
    } catch (error) {
      if (!isMissing(error) && !NOT_EMPTY_CODES.has(codeOf(error)))
        throw translate(directory, 'remove', error)
    }
  }

  syncDirectory(path: string): Promise<boolean> {
    return translatingErrors(path, 'sync', async () => {
      const handle = await open(path, 'r')
      try {
        await handle.sync()
        return true
      } catch (error) {
        if (!DIRECTORY_SYNC_UNSUPPORTED_CODES.has(codeOf(error))) throw error
        const { dev } = await handle.stat()
        if (!this.#withoutDirectorySync.has(dev)) this.onNoDirectorySync(path)
        this.#withoutDirectorySync.add(dev)
        return false
      } finally {
        await handle.close()
      }
    })
  }

  async freeBytes(path: string): Promise<number> {
    const { bavail, bsize } = await translatingErrors(path, 'read the free space of', () => statfs(path))
    return bavail * bsize
  }

  link(from: string, to: string): Promise<void> {
    return translatingErrors(to, 'create', () => link(from, to))
  }

  async realPath(path: string): Promise<string | undefined> {
    try {
      return await realpath(path)
    } catch (error) {
      if (codeOf(error) === 'ENOENT') return undefined
      throw translate(path, 'resolve', error)
    }
  }
}

class NodeFile implements OpenFile {
  constructor(
    readonly path: string,
    private readonly handle: FileHandle
  ) {}

  get descriptor(): number {
    return this.handle.fd
  }

  /** Uses a synchronous fstat: the kernel already knows the size of an open file, so a trip through the thread pool would cost far more. */
  size(): Promise<number> {
    return translatingErrors(this.path, 'read', async () => fstatSync(this.handle.fd).size)
  }

  async read(target: Buffer, position: number): Promise<number> {
    let done = 0
    while (done < target.length) {
      const { bytesRead } = await translatingErrors(this.path, 'read', () =>
        this.handle.read(target, done, target.length - done, position + done)
      )
      if (bytesRead === 0) break
      done += bytesRead
    }
    return done
  }

  async write(buffers: readonly Buffer[], position: number): Promise<void> {
    let rest = buffers
    let at = position
    while (rest.length > 0) {
      const { bytesWritten } = await translatingErrors(this.path, 'write', () =>
        this.handle.writev(rest.slice(0, VECTORS_MAX), at)
      )
      at += bytesWritten
      rest = skip(rest, bytesWritten)
    }
  }

  writeNow(buffers: readonly Buffer[], position: number): void {
    const bytes = buffers.length === 1 ? buffers[0]! : Buffer.concat(buffers)
    try {
      for (let done = 0; done < bytes.length;)
        done += writeSync(this.handle.fd, bytes, done, bytes.length - done, position + done)
    } catch (error) {
      throw translate(this.path, 'write', error)
    }
  }

  sync(): Promise<void> {
    return translatingErrors(this.path, 'sync', () => this.handle.datasync())
  }

  syncNow(): void {
    try {
      fdatasyncSync(this.handle.fd)
    } catch (error) {
      throw translate(this.path, 'sync', error)
    }
  }

  truncate(length: number): Promise<void> {
    return translatingErrors(this.path, 'truncate', () => this.handle.truncate(length))
  }

  close(): Promise<void> {
    return translatingErrors(this.path, 'close', () => this.handle.close())
  }
}

/** IOV_MAX on Linux. */
const VECTORS_MAX = 1024

/** Returns the buffers that remain after the first `bytes` bytes, without leading empty buffers. */
function skip(buffers: readonly Buffer[], bytes: number): readonly Buffer[] {
  let skipped = 0
  for (let i = 0; i < buffers.length; i++) {
    const { length } = buffers[i]!
    if (skipped + length > bytes) return [buffers[i]!.subarray(bytes - skipped), ...buffers.slice(i + 1)]
    skipped += length
  }
  return []
}

/** Resolves to undefined if the path does not exist. An inaccessible path must not be reported as missing, so other errors are thrown. */
function unlessMissing<T>(path: string, action: string, result: Promise<T>): Promise<T | undefined> {
  return result.catch((error: unknown) => {
    if (isMissing(error)) return undefined
    throw translate(path, action, error)
  })
}

function isMissing(error: unknown): boolean {
  return MISSING_CODES.has(codeOf(error))
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? ''
}

async function translatingErrors<T>(path: string, action: string, operation: () => Promise<T>): Promise<T> {
  try {
    return await operation()
  } catch (error) {
    throw translate(path, action, error)
  }
}

/** Returns whether a system error is ENOSPC or EDQUOT. */
export function isDiskFull(error: unknown): boolean {
  return DISK_FULL_CODES.has(codeOf(error))
}

function translate(path: string, action: string, error: unknown): unknown {
  const { message } = error as NodeJS.ErrnoException
  // Callers retry after a StorageFullError. A failed fsync may have lost data, so it must never be reported as one.
  if (action !== 'sync' && isDiskFull(error)) {
    return new StorageFullError(`The disk that holds ${path} is full: free up some space`, { cause: error })
  }
  const Failure = action === 'open' && isMissing(error) ? FileNotFoundError : StorageIoError
  return new Failure(`Cannot ${action} ${path}: ${message}`, { cause: error })
}
