import type { FileSystem, OpenFile } from '../../../src/storage/index.js'
import { withOpenedFiles } from './opened-files.js'

/** Number of recent writes to remember: records, the end-of-file marker, and preallocated zeros. */
const WRITES_REMEMBERED = 3

interface WriteLocation {
  readonly path: string
  readonly position: number
}

/**
 * Remembers where a journal wrote most recently. Corruption there is indistinguishable from a torn write, so the journal is right to
 * discard those records.
 */
export class RecentWrites {
  #last: WriteLocation[] = []

  watch(fs: FileSystem): FileSystem {
    return withOpenedFiles(fs, file => this.#watched(file))
  }

  /** Returns the file offset from which corruption would look like a torn write. */
  tornFrom(path: string): number {
    const writes = this.#last.filter(write => write.path === path)
    return Math.min(Number.POSITIVE_INFINITY, ...writes.map(({ position }) => position))
  }

  #watched(file: OpenFile): OpenFile {
    const note = (buffers: readonly Buffer[], position: number) => {
      const isContent = buffers.some(buffer => buffer.subarray(0, 8).some(byte => byte !== 0))
      // On a full disk, retries and writes to the reserve file must not evict the last successful write from the list.
      if (!isContent || file.path.endsWith('reserve')) return
      const others = this.#last.filter(write => write.path !== file.path || write.position !== position)
      this.#last = [...others, { path: file.path, position }].slice(-WRITES_REMEMBERED)
    }
    return Object.assign(Object.create(file) as OpenFile, {
      write: (buffers: readonly Buffer[], position: number) => {
        note(buffers, position)
        return file.write(buffers, position)
      },
      writeNow: (buffers: readonly Buffer[], position: number) => {
        note(buffers, position)
        file.writeNow(buffers, position)
      }
    })
  }
}
