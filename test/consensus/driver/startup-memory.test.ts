import t from 'tap'
import { loadInitialState } from '../../../src/consensus/driver/lifecycle/initial-state.js'
import { LogCache } from '../../../src/consensus/driver/log/log-cache.js'
import { LIMITS_DEFAULTS } from '../../../src/consensus/driver/options.js'
import { MemoryLogStorage } from '../../../src/storage/index.js'

const GROUPS = 8
const ENTRIES = 100
const BYTES = 1000
const OVERHEAD = 96
const START = { index: 0, term: 0 }

async function starting(cacheBytesMax: number) {
  const log = new MemoryLogStorage()
  await log.open(new Map())
  for (let group = 1; group <= GROUPS; group++) {
    const entries = Array.from({ length: ENTRIES }, (_, i) => ({
      index: i + 1,
      term: 1,
      kind: 0,
      data: Buffer.alloc(BYTES)
    }))
    await log.append([{ group, entries, hardState: { term: 1, vote: 1, commit: ENTRIES } }])
  }
  const limits = { ...LIMITS_DEFAULTS, cacheBytesMax, loadBytesMax: 10 * BYTES }
  const cache = new LogCache(log, limits)
  const start = (group: number) => loadInitialState(group, START, { log, limits, cache, node: 'node-1' })
  return { cache, start }
}

t.test('groups that start concurrently share the cache for the entries they are about to apply', async t => {
  const logBytes = ENTRIES * (BYTES + OVERHEAD)
  const { cache, start } = await starting(2 * 3.5 * logBytes)
  const groups = Array.from({ length: GROUPS }, (_, i) => i + 1)
  let bytesMax = 0
  const initialStates = await Promise.all(
    groups.map(async group => {
      const initialState = await start(group)
      bytesMax = Math.max(bytesMax, cache.bytes)
      return initialState
    })
  )
  const cached = initialStates.filter(initialState => initialState.cachedEntries.length > 0)
  t.ok(bytesMax <= 3.5 * logBytes, `${bytesMax} bytes`)
  t.equal(cache.bytes, cached.length * logBytes, 'memory is reserved only for cached entries')
  t.ok(cached.length < GROUPS)
  t.ok(
    cached.every(initialState => initialState.cachedEntries.length === ENTRIES),
    'a group caches either all of its entries or none'
  )

  for (const group of groups) cache.release(group)
  t.equal(cache.bytes, 0)
  t.equal((await start(1)).cachedEntries.length, ENTRIES, 'there is space again')
})
