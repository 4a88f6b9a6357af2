import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { SearchCall } from '../../../../plugins/add-ons/search/search-call.js'
import { type SearchLimits, SearchManager } from '../../../../plugins/add-ons/search/search-manager.js'
import { aggregateFeature } from '../../../../src/eventstore/index.js'
import { AdmissionControl, ManualClock } from '../../../../src/kernel/index.js'
import { QueryEventsRequest, QueryEventsResponse } from '../../../../src/wire/generated/event.js'
import type { StreamCall } from '../../../../src/wire/grpc/index.js'
import { ALL_RIGHTS, decodeMessage, encodeMessage } from '../../../../src/wire/index.js'
import { event } from '../../../eventstore/store-fixture.js'
import { GroupHistory, Member } from '../../../eventstore/transfer-fixture.js'
import { disk } from '../../../eventstore/transfer-pair.js'
import { FakeStream } from '../../../messaging/query/fixtures.js'
import { NO_INTERCEPTION } from '../../../support/interception.js'

const LIMITS: SearchLimits = {
  concurrentMax: 1,
  concurrentPerCallerMax: 1,
  defaultLimit: 10,
  rowsMax: 10,
  waitingRowsMax: 10,
  rowBytesMax: 4096,
  rssBytesMax: 2 ** 27,
  stepTimeoutMs: 60_000,
  timeoutMs: 60_000
}

const MIB = 2 ** 20

/** Opens a call with backpressure on a store that has one event. */
async function open(t: Test, memoryBytesMax = 512 * MIB) {
  const member = await Member.open(disk(new GroupHistory(), {}))
  t.teardown(() => member.close())
  await member.store.feature(aggregateFeature).append([event('a', 0)])
  const clock = new ManualClock()
  const admission = new AdmissionControl({ memoryBytesMax })
  const searches = new SearchManager(LIMITS, clock, admission)
  t.teardown(() => searches.stop())
  const memory = admission.memory.reserve({ context: 'a', caller: 'ann', client: 'one' })
  const out = Object.assign(new FakeStream(), { hasBackpressure: true, rights: ALL_RIGHTS, memory })
  const search = new SearchCall(out as unknown as StreamCall, member.store, searches, NO_INTERCEPTION)
  const drain = async () => {
    out.hasBackpressure = false
    search.onDrain()
    while (out.outcome === 'open') await delay(5)
  }
  return { clock, out, search, searches, drain }
}

const request = (query: string) =>
  encodeMessage(QueryEventsRequest, {
    query,
    numberOfPermits: 10,
    liveEvents: false,
    forceReadFromLeader: false,
    querySnapshots: false,
    contextName: ''
  })

t.test('rows wait during backpressure, and are sent when the transport has drained', async t => {
  const { out, search, drain } = await open(t)
  const sent = () => out.written.map(message => decodeMessage(QueryEventsResponse, message).data?.$case)
  search.onMessage(request(''))
  while (out.outcome === 'open' && search.waitingRows === 0) await delay(5)
  t.same(sent(), ['columns'])
  // The fake transport never releases what was written during backpressure.
  const columnsBytes = out.written[0]!.length
  t.ok(out.memory.amount > columnsBytes, 'the row is charged to the call')
  await drain()
  t.same(sent(), ['columns', 'row', 'filesCompleted'])
  t.equal(out.memory.amount, columnsBytes)
})

t.test('a search fails if its client has no memory left and does not read the rows', async t => {
  const { clock, out, search } = await open(t, MIB)
  search.onMessage(request(''))
  out.memory.fork().charge(MIB / 2)
  while (out.outcome === 'open' && search.waitingRows === 0) await delay(5)
  clock.advance(3000)
  await delay(0)
  t.match(out.error, { code: 'AXONIQ-1900', message: /myelin.admission.memory-max/ })
})

t.test('a request that is malformed or does not fit takes no process', async t => {
  const { search, searches } = await open(t, MIB)
  const repeated = Buffer.concat(Array(1000).fill(request('x')))
  t.throws(() => search.onMessage(repeated), { code: 'AXONIQ-2001' })
  t.throws(() => search.onMessage(request(' '.repeat(MIB))), { code: 'AXONIQ-1900' })
  t.equal(searches.counts.started, 0)
})
