import t from 'tap'
import { queryMetrics } from '../../../plugins/messaging/router-metrics.js'
import { silentLogger } from '../../../src/kernel/index.js'
import { QueryResponse } from '../../../src/wire/generated/query.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { Caller, Handler, queriesWith, queryRequest, queryResponse, Subscriber } from './fixtures.js'

const REQUESTS = 200
type Behaviour = 'works' | 'fails' | 'hangs'

/** Creates two instances of a component, `good` and `bad`. */
function instances() {
  const warnings: [object | string, string | undefined][] = []
  const log = {
    ...silentLogger,
    warn: (fields: object | string, text?: string) => void warnings.push([fields, text])
  }
  const { queries, clock } = queriesWith({ selector: 'metrics' }, undefined, log)
  const good = new Handler(queries, { clientId: 'good' })
  const bad = new Handler(queries, { clientId: 'bad' })
  let ids = 0
  /** Sends requests one by one, lets the instance that receives each respond, and returns the share of `bad`. */
  const run = (
    behaviour: Behaviour,
    request: (id: string) => void,
    respond: (handler: Handler, id: string, errorCode: string) => void
  ) => {
    let count = 0
    for (let n = 0; n < REQUESTS; n++) {
      const id = `r${++ids}`
      for (const { out } of [good, bad]) out.written.length = 0
      request(id)
      const [selected, ...others] = [good, bad].filter(({ calls }) =>
        calls.some(call => call === `query ${id}` || call === `getInitialResult ${id}`)
      )
      if (selected === undefined || others.length > 0)
        throw new Error(`${id} did not reach exactly one instance`)
      clock.advance(5)
      if (selected === good) respond(good, id, '')
      else {
        count++
        if (behaviour !== 'hangs') respond(bad, id, behaviour === 'fails' ? 'AXONIQ-5001' : '')
      }
    }
    return count / REQUESTS
  }
  return { queries, clock, warnings, run }
}

t.test('an ejection is counted, and logged with the instance at a limited rate', async t => {
  const { queries, warnings, run } = instances()
  const ejections = () =>
    [...queryMetrics(queries, false).measurements()].find(({ name }) => name === 'myelin.queries.ejections')!
      .value
  const ask = (behaviour: Behaviour) =>
    run(
      behaviour,
      id => queries.query('default', queryRequest({ id }), new Caller()),
      (handler, id, errorCode) => {
        handler.stream.respond(queryResponse(id, { errorCode }))
        handler.complete(id)
      }
    )
  ask('works')
  t.same([ejections(), warnings], [0, []])
  for (let seconds = 0; seconds < 8; seconds++) ask('fails')
  t.ok(ejections() > 1, `${ejections()} ejections`)
  t.equal(warnings.length, 1)
  t.match(warnings[0], [
    { context: 'default', query: 'find', clientId: 'bad', durationMs: 2000 },
    /^ejected a query handler/
  ])
})

for (const fault of ['fails', 'hangs'] as const) {
  t.test(`initial results avoid an instance that ${fault}, until it recovers`, async t => {
    const { queries, clock, run } = instances()
    const subscribers: Subscriber[] = []
    const subscribe = (behaviour: Behaviour) =>
      run(
        behaviour,
        id => {
          const subscriber = new Subscriber(queries)
          subscribers.push(subscriber)
          subscriber.subscribe(id, { numberOfPermits: 1 })
          subscriber.requestInitialResult(id)
        },
        (handler, id, errorCode) => {
          const value = decodeMessage(QueryResponse, queryResponse(id, { errorCode }))
          handler.send(id, { $case: 'initialResult', value })
        }
      )
    t.ok(Math.abs(subscribe('works') - 0.5) < 0.1, 'healthy instances share the work')
    t.ok(subscribe(fault) <= 0.1)
    for (const { call } of subscribers) call.onCancel()
    clock.advance(30_000)
    subscribe('works')
    t.ok(subscribe('works') > 0.35)
  })
}

t.test('an instance that rejects its queries keeps its share', async t => {
  const { queries, run } = instances()
  const share = run(
    'fails',
    id => queries.query('default', queryRequest({ id }), new Caller()),
    (handler, id, errorCode) => {
      handler.stream.respond(queryResponse(id, { errorCode: errorCode && 'AXONIQ-5003' }))
      handler.complete(id)
    }
  )
  t.ok(share > 0.35)
})
