import t from 'tap'
import { PageIndex } from '../../src/eventstore/features/receipts/page-index.js'
import { range } from '../client/support/helpers.js'

const scattered = (i: number) => Math.imul(i, 0x9e3779b1) >>> 1
const HASHES = {
  scattered,
  'in one shard': (i: number) => scattered(i) >>> 8,
  'repeated, and at the end of the last shard': (i: number) => 2 ** 31 - 1 - (i % 200),
  'starting at 0': (i: number) => i % 500
}

for (const [name, hashOf] of Object.entries(HASHES))
  t.test(
    `an index finds exactly what it holds while it grows and shrinks, with hashes that are ${name}`,
    async t => {
      const index = new PageIndex()
      const pages = range(600)
      const expectOnly = (held: readonly number[]) => {
        const expected = Map.groupBy(held, hashOf)
        t.strictSame(
          pages.map(page =>
            index
              .pagesOf(hashOf(page))
              ?.sort((a, b) => a - b)
              .join()
          ),
          pages.map(page => expected.get(hashOf(page))?.join())
        )
      }
      for (const page of pages) index.add(hashOf(page), page)
      expectOnly(pages)
      for (const remainder of range(7)) {
        for (const page of pages) if (page % 7 === remainder) index.remove(hashOf(page), page)
        expectOnly(pages.filter(page => page % 7 > remainder))
      }
    }
  )
