import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { SearchCall } from '../../plugins/search/search-call.js'
import { type SearchLimits, SearchManager } from '../../plugins/search/search-manager.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { ManualClock } from '../../src/kernel/index.js'
import { QueryEventsRequest, QueryEventsResponse } from '../../src/wire/generated/event.js'
import type { StreamCall } from '../../src/wire/grpc/index.js'
import { ALL_RIGHTS, decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { event } from '../eventstore/store-fixture.js'
import { GroupHistory, Member } from '../eventstore/transfer-fixture.js'
import { disk } from '../eventstore/transfer-pair.js'
import { FakeStream } from '../messaging/query/fixtures.js'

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

t.test('rows wait during backpressure, and are sent when the transport has drained', async t => {
  const member = await Member.open(disk(new GroupHistory(), {}))
  t.teardown(() => member.close())
  await member.store.feature(aggregateFeature).append([event('a', 0)])
  const searches = new SearchManager(LIMITS, new ManualClock())
  t.teardown(() => searches.stop())
  const out = Object.assign(new FakeStream(), { hasBackpressure: true, rights: ALL_RIGHTS })
  const sent = () => out.written.map(message => decodeMessage(QueryEventsResponse, message).data?.$case)
  const search = new SearchCall(out as unknown as StreamCall, member.store, searches)
  search.onMessage(
    encodeMessage(QueryEventsRequest, {
      query: '',
      numberOfPermits: 10,
      liveEvents: false,
      forceReadFromLeader: false,
      querySnapshots: false,
      contextName: ''
    })
  )
  while (out.outcome === 'open' && search.waitingRows === 0) await delay(5)
  t.same(sent(), ['columns'])
  out.hasBackpressure = false
  search.onDrain()
  while (out.outcome === 'open') await delay(5)
  t.same(sent(), ['columns', 'row', 'filesCompleted'])
})
