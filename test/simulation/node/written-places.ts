import type { FileSystem, OpenFile } from '../../../src/storage/index.js'
import { withOpenedFiles } from './opened-files.js'

/** Number of last writes to remember: records, the end mark of a file, and zeroes that were written ahead. */
const KEPT = 3

interface Place {
  readonly path: string
  readonly position: number
}

/**
 * Remembers the last writes of a journal. Damage there looks exactly like a write that was torn by a crash, so the journal removes
 * these records, which is correct.
 */
export class WrittenPlaces {
  #last: Place[] = []

  watch(fs: FileSystem): FileSystem {
    return withOpenedFiles(fs, file => this.#watched(file))
  }

  /** The position in the file from which on damage would look like a torn write. */
  tornFrom(path: string): number {
    const places = this.#last.filter(place => place.path === path)
    return Math.min(Number.POSITIVE_INFINITY, ...places.map(({ position }) => position))
  }

  #watched(file: OpenFile): OpenFile {
    const note = (buffers: readonly Buffer[], position: number) => {
      const isContent = buffers.some(buffer => buffer.subarray(0, 8).some(byte => byte !== 0))
      // On a full disk, repeated attempts and the reserve must not push the last write that succeeded out of the list.
      if (!isContent || file.path.endsWith('reserve')) return
      const others = this.#last.filter(place => place.path !== file.path || place.position !== position)
      this.#last = [...others, { path: file.path, position }].slice(-KEPT)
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
