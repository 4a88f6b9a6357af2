import type { FileSystem } from '../../src/storage/index.js'

/** Returns `root` with another volume mounted at `directory`. That volume receives full paths, not relative ones. */
export function mounted(root: FileSystem, directory: string, volume: FileSystem): FileSystem {
  const of = (path: string) => (path.startsWith(directory) ? volume : root)
  return {
    open: (path, mode) => of(path).open(path, mode),
    exists: path => of(path).exists(path),
    isDirectory: path => of(path).isDirectory(path),
    list: path => of(path).list(path),
    createDirectory: path => of(path).createDirectory(path),
    rename: (from, to) => of(to).rename(from, to),
    link: (from, to) => of(to).link!(from, to),
    remove: path => of(path).remove(path),
    removeIfEmpty: path => of(path).removeIfEmpty(path),
    syncDirectory: path => of(path).syncDirectory(path),
    freeBytes: path => of(path).freeBytes(path)
  }
}
