import type { FileSystem, OpenFile } from '../../../src/storage/index.js'

/** Wraps a file system so that every opened file is passed through `change`. */
export function withOpenedFiles(fs: FileSystem, change: (file: OpenFile) => OpenFile): FileSystem {
  return {
    open: async (path, mode) => change(await fs.open(path, mode)),
    exists: path => fs.exists(path),
    isDirectory: path => fs.isDirectory(path),
    list: path => fs.list(path),
    createDirectory: path => fs.createDirectory(path),
    rename: (from, to) => fs.rename(from, to),
    remove: path => fs.remove(path),
    removeIfEmpty: directory => fs.removeIfEmpty(directory),
    syncDirectory: path => fs.syncDirectory(path),
    freeBytes: path => fs.freeBytes(path)
  }
}
