import { LRUCache } from 'lru-cache'
import { Mutex } from '../../../../src/kernel/index.js'
import type { BackupHeader } from '../header.js'
import type { Manifest } from '../manifest.js'

/** The blocks that a backup needs. */
export interface Holdings extends Pick<Manifest, 'owner' | 'format' | 'dataKeys'> {
  /** The references in its pages and in each of its files. Backups that share a page share these arrays. */
  readonly lists: readonly (readonly string[])[]
}

const HEADER_BYTES_MAX = 16 * 1024 * 1024
/** The lists of files of about 2 TB. */
const PAGE_BYTES_MAX = 64 * 1024 * 1024
const LISTS_MAX = 4_000_000
const HEADER_BYTES = 1000

/** What a process has read of manifests. Without it, a backup would cost in proportion to the number and the size of the earlier ones. */
export class BackupCache {
  /** By the checksum of a manifest that has to be parsed as a whole. An error is remembered too, because that costs as much. */
  readonly headersByChecksum = new LRUCache<string, BackupHeader | Error>({
    maxSize: HEADER_BYTES_MAX,
    sizeCalculation
  })
  /** By URL. Another process may have reduced or removed the backup since. */
  readonly headers = new LRUCache<string, BackupHeader>({ maxSize: HEADER_BYTES_MAX, sizeCalculation })
  /** By URL. They may include blocks that the backup no longer needs, but never lack one. */
  readonly holdings = new LRUCache<string, Holdings>({
    maxSize: LISTS_MAX,
    sizeCalculation: ({ lists }) => lists.length + 100
  })
  /** The parsed content of pages, by the URL of their pool and their reference. Pass the size of the page. */
  readonly pages = new LRUCache<string, object>({ maxSize: PAGE_BYTES_MAX })
  /** Keeps one whole manifest in memory at a time. */
  readonly #reading = new Mutex()

  /** Returns the header of a manifest whose first line is `checksum`, and calls `read` unless it is known. */
  async headerFor(checksum: string, read: () => Promise<BackupHeader | Error>): Promise<BackupHeader> {
    const header = this.headersByChecksum.get(checksum) ?? (await this.#reading.run(read))
    if (/^[0-9a-f]{64}\n$/.test(checksum)) this.headersByChecksum.set(checksum, header)
    if (header instanceof Error) throw header
    return header
  }
}

function sizeCalculation(header: BackupHeader | Error): number {
  return header instanceof Error ? HEADER_BYTES : HEADER_BYTES + JSON.stringify(header).length
}
