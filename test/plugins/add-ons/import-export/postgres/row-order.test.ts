import * as fc from 'fast-check'
import t from 'tap'
import type { EventLog } from '../../../../../plugins/add-ons/import-export/event-log.js'
import { encodeAggregateEvent } from '../../../../../plugins/add-ons/import-export/parse-line.js'
import type { RowKey } from '../../../../../plugins/add-ons/import-export/postgres/event-table.js'
import { type IndexRange, IndexSet } from '../../../../../plugins/add-ons/import-export/postgres/index-set.js'
import { ReadRate } from '../../../../../plugins/add-ons/import-export/postgres/read-rate.js'
import { RowOrder } from '../../../../../plugins/add-ons/import-export/postgres/row-order.js'
import { RowSorter, SORTER_LIMITS } from '../../../../../plugins/add-ons/import-export/postgres/row-sorter.js'

const ascending = (one: number, other: number) => one - other
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

/** The rows that have committed, each with the index of its predecessor. */
class MemoryTable {
  readonly rows = new Map<number, number | undefined>()
  hasWriters = async () => false

  async keysIn(ranges: readonly IndexRange[], limit: number): Promise<RowKey[]> {
    return [...this.rows.keys()]
      .filter(index => ranges.some(([first, last]) => index >= first && index <= last))
      .sort(ascending)
      .slice(0, limit)
      .map(index => {
        const predecessor = this.rows.get(index)
        const isMissing = predecessor !== undefined && !this.rows.has(predecessor)
        return isMissing
          ? { index, predecessor: undefined, fault: 'hole' }
          : { index, predecessor, fault: undefined }
      })
  }

  async summarize([first, last]: IndexRange): Promise<[number, number]> {
    const indexes = [...this.rows.keys()].filter(index => index >= first && index <= last)
    return [indexes.length, indexes.reduce((sum, index) => sum + index - first, 0)]
  }

  async idsAfter(after: number, limit: number): Promise<[number, string][]> {
    return (await this.keysIn([[after + 1, Number.MAX_SAFE_INTEGER]], limit)).map(({ index }) => [
      index,
      `id${index}`
    ])
  }

  sorter(limits: Partial<typeof SORTER_LIMITS> = {}, skip: number[] = []): RowSorter {
    return new RowSorter(this, new ReadRate(), new Set(skip), { ...SORTER_LIMITS, ...limits })
  }
}

const orderOf = ({ order }: RowSorter) => order.indexesOf({ from: 0, to: order.length })

function contextWith(indexes: readonly number[]): EventLog {
  async function* skim() {
    yield indexes.map(index => ({ api: 'aggregate', bytes: encodeAggregateEvent({ id: `id${index}` }) }))
  }
  return { skim } as unknown as EventLog
}

t.test('the holes of a set are exactly what it lacks', async () => {
  const runs = fc.array(fc.tuple(fc.integer({ min: -5000, max: 9000 }), fc.nat(80)), { maxLength: 12 })
  fc.assert(
    fc.property(
      runs,
      fc.integer({ min: -5001, max: 9100 }),
      fc.integer({ min: 1, max: 5 }),
      (runs, start, countMax) => {
        const members = [...new Set(runs.flatMap(([from, length]) => range(from, from + length)))].sort(
          ascending
        )
        const set = new IndexSet()
        for (const index of members) set.add(index)
        const bounds = [start - 1, ...members.filter(index => index >= start), Number.MAX_SAFE_INTEGER + 1]
        const holes = bounds.slice(1).map((next, i) => [bounds[i]! + 1, next - 1])
        return (
          String(set.holes(start, countMax)) ===
          String(holes.filter(([first, last]) => first! <= last!).slice(0, countMax))
        )
      }
    )
  )
})

t.test('positions are translated as a plain list of the indexes would, across packed blocks', async () => {
  const near = fc
    .tuple(fc.constantFrom(0, 4096, 8192, 9000), fc.integer({ min: -3, max: 3 }))
    .map(([at, by]) => Math.min(8999, Math.max(0, at + by)))
  fc.assert(
    fc.property(
      fc.array(fc.tuple(near, near), { maxLength: 2 }),
      near,
      fc.array(near, { maxLength: 2 }),
      (swaps, at, gapsAt) => {
        const indexes = range(0, 9000).map(i => 2 * i + 1)
        for (const [i, j] of swaps) [indexes[i], indexes[j]] = [indexes[j]!, indexes[i]!]
        const order = new RowOrder()
        for (const index of indexes) order.push(index)
        const position = {
          index: 2 * at + 1,
          gaps: gapsAt.filter(i => i < at).flatMap(i => [2 * i, 2 * i + 1])
        }
        const passed = indexes.map(index => index <= position.index && !position.gaps.includes(index))
        const count = passed.filter(Boolean).length
        const actual = order.countPassed(position)
        const back = order.countPassed(order.positionAfter(at, 9000)!)
        return (
          actual.count === count &&
          actual.isPrefix === passed.slice(0, count).every(Boolean) &&
          back.count === at &&
          back.isPrefix &&
          String(order.indexesOf({ from: at, to: 9000 })) === String(indexes.slice(at))
        )
      }
    ),
    { numRuns: 60 }
  )
})

t.test('a position with too many gaps is refused', async t => {
  const order = new RowOrder()
  for (const index of [9, 3, 1, 2]) order.push(index)
  t.strictSame(
    [order.positionAfter(1, 3), order.positionAfter(1, 2)],
    [{ index: 9, gaps: [1, 2, 3] }, undefined]
  )
})

t.test(
  'every row gets one token after its predecessor, whatever the indexes, the timing and the restarts',
  async () => {
    const row = fc.record({
      index: fc.integer({ min: -50, max: 30_000 }),
      aggregate: fc.nat(3),
      next: fc.constantFrom('', '', 'poll', 'restart')
    })
    await fc.assert(
      fc.asyncProperty(
        fc.uniqueArray(row, { selector: ({ index }) => index, maxLength: 40 }),
        fc.integer({ min: 1, max: 4 }),
        async (rows, waitingRowsMax) => {
          const table = new MemoryTable()
          const last = new Map<number, number>()
          let sorter = table.sorter({ pageRowsMax: 3, waitingRowsMax })
          for (const { index, aggregate, next } of rows) {
            table.rows.set(index, last.get(aggregate))
            last.set(aggregate, index)
            if (next === 'poll') await sorter.findNewRows({ isThorough: false })
            if (next !== 'restart') continue
            const copied = orderOf(sorter)
            sorter = table.sorter({ pageRowsMax: 3 })
            await sorter.adopt(contextWith([...copied, 77_777]), copied.length + 1)
            if (String(orderOf(sorter)) !== String(copied)) return false
          }
          await sorter.findNewRows({ isThorough: true })
          const order = orderOf(sorter)
          const follows = (index: number, i: number) => order.indexOf(table.rows.get(index) ?? Number.NaN) < i
          return order.length === rows.length && order.every(follows) && sorter.waitingRows === 0
        }
      )
    )
  }
)

t.test('dense holes are checked by a count, which a row that replaces another does not pass', async t => {
  const table = new MemoryTable()
  for (const i of range(0, 20)) table.rows.set(2 * i, undefined)
  const sorter = table.sorter({ pageRowsMax: 5 })
  await sorter.findNewRows({ isThorough: true })
  const probes = t.capture(table, 'keysIn', table.keysIn)
  await sorter.findNewRows({ isThorough: true })
  t.equal(probes().length, 2, 'only the open ends are probed')
  table.rows.delete(14)
  table.rows.set(15, undefined)
  await sorter.findNewRows({ isThorough: true })
  t.equal(orderOf(sorter).at(-1), 15)
})

t.test('the digest of an order depends on nothing after it', async t => {
  const digestOf = (indexes: number[]) => {
    const order = new RowOrder()
    for (const index of indexes) order.push(index)
    return order.digest(5000)
  }
  t.equal(digestOf(range(0, 5000)), digestOf(range(0, 9000)))
  t.not(digestOf(range(0, 5000)), digestOf([1, 0, ...range(2, 5000)]))
})

t.test('a missing event gets time to commit, but only while a transaction is open', async t => {
  const table = new MemoryTable()
  table.rows.set(2, 1).set(3, 2)
  const sorter = table.sorter({ commitMsMax: 50 })
  t.equal((await sorter.findNewRows({ isThorough: true })).count, 1)
  table.hasWriters = async () => true
  t.equal((await sorter.findNewRows({ isThorough: true })).count, 1, 'and not for ever')
  table.hasWriters = async () => {
    table.rows.set(1, undefined)
    return false
  }
  t.equal((await sorter.findNewRows({ isThorough: true })).count, 0)
  t.strictSame(orderOf(sorter), [1, 2, 3])
})

t.test(
  'a skipped row takes the later events of its aggregate with it, also those with lower indexes',
  async t => {
    const table = new MemoryTable()
    table.rows.set(4, undefined).set(5, 4).set(1, 5).set(6, 1).set(7, undefined)
    const sorter = table.sorter({}, [5])
    await sorter.findNewRows({ isThorough: true })
    t.strictSame([orderOf(sorter), sorter.skippedRows], [[4, 7], 3])
  }
)

t.test('the search for the row of an event is bounded', async t => {
  const table = new MemoryTable()
  for (const index of range(0, 10)) table.rows.set(index, undefined)
  const sorter = table.sorter({ pageRowsMax: 2, waitingRowsMax: 4 })
  await sorter.adopt(contextWith([3, 9]), 2)
  t.strictSame(orderOf(sorter), [3])
})
