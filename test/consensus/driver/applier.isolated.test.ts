import t from 'tap'
import {
  type Entry,
  EntryKind,
  encodeConfChange,
  LEAVE_JOINT,
  Message,
  MessageType
} from '../../../src/consensus/core/index.js'
import { loadInitialState } from '../../../src/consensus/driver/lifecycle/initial-state.js'
import { LogCache } from '../../../src/consensus/driver/log/log-cache.js'
import { LIMITS_DEFAULTS } from '../../../src/consensus/driver/options.js'
import { TIMING_DEFAULTS } from '../../../src/consensus/driver/timing.js'
import { NotStoredError, OutcomeUnknownError } from '../../../src/consensus/index.js'
import { MemoryLogStorage, StorageFullError } from '../../../src/storage/index.js'
import { liveBytes } from '../../support/live-memory.js'
import { newGroup } from './new-group.js'

const entry = (
  index: number,
  data: Buffer = Buffer.of(1),
  kind: Entry['kind'] = EntryKind.normal
): Entry => ({ index, term: 1, kind, data })

/** Applies one batch to a state at index 5, and returns what happened to its entries. */
async function applyAtFive(entries: Entry[], untilMs = Number.POSITIVE_INFINITY) {
  const { group, machine } = await newGroup()
  const confChanges = t.capture(group.replica.core, 'applyConfChange')
  const batch = new Message(MessageType.storageApply)
  batch.entries = entries
  group.applier.add(batch)
  group.applier.apply(untilMs)
  group.applier.stop()
  return {
    passedToCore: confChanges().map(({ args }) => args[0]),
    applied: machine.indexes,
    failure: group.replica.failure?.message
  }
}

t.test('entries that an installed state covers are not applied again', async t => {
  const confChange = entry(4, encodeConfChange(LEAVE_JOINT), EntryKind.confChange)
  t.strictSame(await applyAtFive([confChange, entry(5), entry(6)]), {
    passedToCore: [4],
    applied: [6],
    failure: undefined
  })
})

t.test('the deadline is checked after each large entry', async t => {
  const large = Buffer.alloc(1024 * 1024)
  t.same((await applyAtFive([entry(6, large), entry(7, large)], 0)).applied, [6])
  t.same((await applyAtFive([entry(6), entry(7)], 0)).applied, [6, 7])
})

t.test('a gap between entries stops the group', async t => {
  const { applied, failure } = await applyAtFive([entry(6), entry(8)])
  t.same(applied, [6])
  t.match(failure, 'entry 8 does not follow 6')
})

/** Creates three proposals of one byte each. The first two are in the log, at indexes 5 and 6 of term 1. */
async function threeProposals() {
  const { group, budget } = await newGroup()
  const pending = group.proposals
  const outcomes: unknown[] = [undefined, undefined, undefined]
  for (const i of outcomes.keys()) {
    const resolve = (result: unknown) => (outcomes[i] = result)
    const reject = (error: unknown) => resolve((error as Error).constructor)
    pending.add({ data: Buffer.of(i), resolve, reject, proposedMs: 0, index: 0, term: 0 })
  }
  pending.accepted(2, 5, 1)
  return { pending, budget, outcomes }
}

t.test('only proposals that never reached the log are reported as not stored', async t => {
  const expired = await threeProposals()
  expired.pending.expire(TIMING_DEFAULTS.proposalTimeoutMs)
  t.strictSame(expired.outcomes, [OutcomeUnknownError, OutcomeUnknownError, NotStoredError])
  const full = await threeProposals()
  full.pending.rejectAll(new StorageFullError('disk full'))
  t.strictSame(full.outcomes, [OutcomeUnknownError, OutcomeUnknownError, StorageFullError])
  t.same([expired.budget.bytes, full.budget.bytes], [0, 0])
})

t.test('an installed state leaves the outcome unknown only for the proposals that it covers', async t => {
  const { pending, budget, outcomes } = await threeProposals()
  pending.rejectThrough(5)
  t.strictSame(outcomes, [OutcomeUnknownError, undefined, undefined])
  t.equal(budget.bytes, 2)
})

t.test(
  'a proposal whose index was reused stays pending, and succeeds if its own entry is applied',
  async t => {
    const { pending, budget, outcomes } = await threeProposals()
    pending.accepted(1, 6, 2)
    t.equal(pending.count, 3)
    pending.applied(5, 1, 'first')
    pending.applied(6, 1, 'second')
    t.strictSame(outcomes, ['first', 'second', NotStoredError])
    t.equal(budget.bytes, 0)
  }
)

t.test('an applied proposal is released while later ones are still pending', async t => {
  const pending = (await newGroup()).group.proposals
  const ignore = () => {}
  const before = await liveBytes()
  for (let index = 1; index <= 64; index++) {
    const data = Buffer.alloc(1024 * 1024)
    pending.add({ data, resolve: ignore, reject: ignore, proposedMs: 0, index: 0, term: 0 })
    pending.accepted(1, index, 1)
    pending.applied(index - 1, 1, undefined)
  }
  t.ok((await liveBytes()) - before < 8 * 1024 * 1024)
  t.equal(pending.count, 1)
})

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
