import type { FileSystem, OpenFile } from '../../../src/storage/index.js'
import type { SimulatedProcess } from './simulated-process.js'

/** Fraction of the blocking fsyncs that are slow. */
const SLOW_SHARE = 0.05

/**
 * Wraps a file system so that fsyncs take virtual time, during which the process may crash. They take none during boot, because nothing
 * else runs then.
 */
export function delayed(fs: FileSystem, process: SimulatedProcess): FileSystem {
  const pause = (): Promise<void> => {
    if (process.booting !== undefined) return Promise.resolve()
    return new Promise(resolve => void process.later(process.world.diskDelay(process.id), resolve))
  }
  /** Blocks the event loop on the disk, which is usually fast. */
  const block = () => {
    const { world, id, booting } = process
    if (booting === undefined && world.diskRandom.chance(SLOW_SHARE)) process.block(world.diskDelay(id))
  }
  return {
    open: async (path, mode) => slowly(await fs.open(path, mode), pause, block),
    exists: path => fs.exists(path),
    isDirectory: path => fs.isDirectory(path),
    list: path => fs.list(path),
    createDirectory: path => fs.createDirectory(path),
    rename: (from, to) => fs.rename(from, to),
    remove: path => fs.remove(path),
    removeIfEmpty: directory => fs.removeIfEmpty(directory),
    syncDirectory: async path => {
      await pause()
      return fs.syncDirectory(path)
    },
    freeBytes: path => fs.freeBytes(path)
  }
}

function slowly(file: OpenFile, pause: () => Promise<void>, block: () => void): OpenFile {
  return {
    path: file.path,
    size: () => file.size(),
    read: (target, position) => file.read(target, position),
    write: (buffers, position) => file.write(buffers, position),
    writeNow: (buffers, position) => file.writeNow(buffers, position),
    sync: async () => {
      await pause()
      await file.sync()
    },
    syncNow: () => {
      block()
      file.syncNow()
    },
    truncate: length => file.truncate(length),
    close: () => file.close()
  }
}
