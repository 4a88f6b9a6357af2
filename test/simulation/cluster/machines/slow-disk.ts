import type { FileSystem, KeyValueStore, OpenFile } from '../../../../src/storage/index.js'

/** Resolves after the latency of one operation, or never if the process exits first. */
export type Latency = () => Promise<void>

/** Wraps a file system so that every asynchronous mutation takes virtual time, which lets a process crash between any two of them. */
export function slowFileSystem(fs: FileSystem, latency: Latency): FileSystem {
  const slowFile = (file: OpenFile): OpenFile => ({
    ...file,
    write: (buffers, position) => latency().then(() => file.write(buffers, position)),
    sync: () => latency().then(() => file.sync()),
    truncate: length => latency().then(() => file.truncate(length))
  })
  return {
    ...fs,
    open: (path, mode) => latency().then(async () => slowFile(await fs.open(path, mode))),
    rename: (from, to) => latency().then(() => fs.rename(from, to)),
    link: (from, to) => latency().then(() => fs.link!(from, to)),
    remove: path => latency().then(() => fs.remove(path)),
    syncDirectory: path => latency().then(() => fs.syncDirectory(path))
  }
}

/** Wraps a store so that a batch is written after one delay and acknowledged after another. */
export function slowStore(store: KeyValueStore, latency: Latency): KeyValueStore {
  return {
    ...store,
    compact: range => latency().then(() => store.compact(range)),
    batch: () => {
      const batch = store.batch()
      const { write } = batch
      batch.write = options =>
        latency()
          .then(() => write(options))
          .then(latency)
      return batch
    }
  }
}
