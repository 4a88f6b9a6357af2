import type { FileSystem, KeyValueStore, OpenFile } from '../../../../src/storage/index.js'

/** Resolves after the latency of one operation, or never if the process ends first. */
export type Latency = () => Promise<void>

/** Every asynchronous change takes virtual time, so a process can end between any two of them. */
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

/** A batch is written after one latency, and confirmed after another. */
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
