import t from 'tap'
import type { BackupFile, Manifest } from '../../../../plugins/add-ons/backup/manifest.js'
import { loadPages, storePages } from '../../../../plugins/add-ons/backup/repository/manifest-pages.js'

/** Divides a list of segments into pages. Only the files at `boundaries` have a hash that ends a page. */
async function paginate(count: number, boundaries: readonly number[]) {
  const segments = Array.from(
    { length: count },
    (_, i): BackupFile => ({ path: `${i}.events`, bytes: 1, sha256: boundaries.includes(i) ? '0' : 'f' })
  )
  const stored = new Map<string, BackupFile[]>()
  const manifest = { contexts: [{ segments }] } as unknown as Manifest
  const { contexts } = await storePages(manifest, async (page, sha256) => {
    stored.set(sha256, JSON.parse(String(page)))
    return sha256
  })
  const body = { contexts } as unknown as Manifest
  await loadPages(body, async ref => stored.get(ref))
  const firstCopies = [...stored.values()].filter((_, i) => i % 2 === 0)
  return { segments, loaded: body.contexts[0]!.segments, pageLengths: firstCopies.map(page => page.length) }
}

t.test('a page ends at a boundary, or after 32 files', async t => {
  const { segments, loaded, pageLengths } = await paginate(100, [4, 80])
  t.same(pageLengths, [5, 32, 32, 12])
  t.same(loaded, segments)
})

t.test('the last file, which changes with every backup, is in no page', async t => {
  t.same((await paginate(5, [4])).pageLengths, [])
  t.same((await paginate(32, [])).pageLengths, [])
  t.same((await paginate(33, [])).pageLengths, [32])
})
