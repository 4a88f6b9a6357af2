import { BackupFileError, mapAhead, sha256Of } from '../files.js'
import type { BackupFile, Manifest } from '../manifest.js'
import { BLOCK_BYTES, TRANSFERS_MAX } from './block-pool.js'

// In a bucket, most of a manifest's lists of files are stored as blocks, which are called pages. Successive backups share them, so a
// manifest costs in proportion to what has changed. Like the manifest, each page is stored twice, the second time with a line break.
// In the body, the two references, separated by a space, take the place of its files.

const LISTS = ['segments', 'keys', 'indexes'] as const
/** A page ends after a file whose hash starts with this, which is one in 16. So a change to a list does not move the later boundaries. */
const BOUNDARY = '0'
/** This also limits the files after the last page, which each manifest lists in full. */
const PAGE_FILES_MAX = 32
/** An entry has at most 200 kB. */
const PAGE_BYTES_MAX = BLOCK_BYTES / 2

/** Returns the contexts for the body of a manifest, and the references to their pages. `store` returns the reference to a page. */
export async function storePages(
  { contexts }: Manifest,
  store: (page: Buffer, sha256: string) => Promise<string>
): Promise<{ contexts: object[]; pages: string[] }> {
  const pages: string[] = []
  const paginate = async (files: readonly BackupFile[]) => {
    const list: (string | BackupFile)[] = []
    const entries: string[] = []
    let bytes = 0
    for (const [i, file] of files.entries()) {
      entries.push(JSON.stringify(file))
      bytes += entries.at(-1)!.length
      // A page of one file would not be worth its request.
      const isBoundary = file.sha256.startsWith(BOUNDARY) && entries.length > 1
      // The last file is the one that changes, so its page would be uploaded again with each backup.
      const endsPage = (isBoundary || entries.length >= PAGE_FILES_MAX) && i < files.length - 1
      if (!endsPage && bytes < PAGE_BYTES_MAX) continue
      const json = `[${entries.splice(0)}]`
      for (const page of [Buffer.from(json), Buffer.from(`${json}\n`)])
        pages.push(await store(page, sha256Of(page)))
      list.push(pages.slice(-2).join(' '))
      bytes = 0
    }
    return [...list, ...files.slice(files.length - entries.length)]
  }
  const stored: object[] = []
  for (const context of contexts) {
    const lists: Record<string, unknown> = {}
    for (const name of LISTS) if (context[name] !== undefined) lists[name] = await paginate(context[name])
    stored.push({ ...context, ...lists })
  }
  return { contexts: stored, pages }
}

/** Replaces the references in an unvalidated body with the files that `load` returns for them, and sets `pages`. */
export async function loadPages(body: Manifest, load: (ref: string) => Promise<unknown>): Promise<void> {
  const pages: string[] = []
  const loadEither = ([first, second = '']: string[]) =>
    load(first!).catch((error: unknown) =>
      error instanceof BackupFileError ? load(second) : Promise.reject(error)
    )
  for (const context of Array.isArray(body.contexts) ? body.contexts : []) {
    for (const name of LISTS) {
      const list: unknown = context?.[name]
      if (!Array.isArray(list)) continue
      const pairs = list.filter(item => typeof item === 'string').map(item => item.split(' ', 2))
      const loaded = await Array.fromAsync(mapAhead(pairs, TRANSFERS_MAX, loadEither))
      if (!loaded.every(Array.isArray)) throw new BackupFileError('has an invalid page')
      const next = loaded.values()
      context[name] = list.flatMap(item => (typeof item === 'string' ? next.next().value : [item]))
      for (const pair of pairs) pages.push(...pair)
    }
  }
  Object.assign(body, { pages })
}
