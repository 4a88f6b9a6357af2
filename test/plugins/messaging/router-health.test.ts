import t from 'tap'
import { routerHealth } from '../../../plugins/messaging/health.js'
import type { Health } from '../../../src/kernel/index.js'
import { CommandResponse } from '../../../src/wire/generated/command.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { dispatchMany, handler } from '../../messaging/command-fixtures.js'
import { CommandResponses, messagingWith } from '../../messaging/fixtures.js'
import { Caller, Handler, queriesWith, queryRequest } from '../../messaging/query/fixtures.js'

const titles = (health: unknown) => (health as Health).problems?.map(({ title }) => title) ?? []

t.test('a command handler that stops responding is named, until it responds again', async t => {
  const { messaging, clock } = messagingWith()
  const { check } = routerHealth('command', messaging.commands, clock)
  const { stream, out } = handler(messaging.commands, { clientId: 'orders-1' })
  const dispatchAndWait = (count: number, ms: number) => {
    dispatchMany(messaging.commands, count, new CommandResponses())
    check()
    clock.advance(ms)
    return titles(check())
  }
  t.same(dispatchAndWait(9, 100_000), [], 'a few slow commands are not a fault')
  t.same(dispatchAndWait(1, 0), ['The command handler orders-1 of orders in context default is stuck'])
  const response = {
    ...decodeMessage(CommandResponse, Buffer.alloc(0)),
    requestIdentifier: out.commandIds()[0]!
  }
  stream.respond(encodeMessage(CommandResponse, response))
  t.same(dispatchAndWait(100, 4000), [])
  t.match(dispatchAndWait(0, 1000), [/is stuck/])
})

t.test(
  'a query handler is stuck even if its callers give up, but not once it has been idle for a while',
  async t => {
    const { queries, clock } = queriesWith()
    const { check } = routerHealth('query', queries, clock)
    const stuck = new Handler(queries)
    stuck.stream.addPermits('', 1000)
    for (let i = 0; i < 100; i++)
      queries.query('default', queryRequest({ id: `${i}` }), new Caller())?.cancel()
    check()
    clock.advance(5000)
    t.match(titles(check()), [/query handler .* is stuck/])
    clock.advance(115_000)
    t.same(titles(check()), [])
    queries.query('default', queryRequest({ id: 'next' }), new Caller())
    t.same(titles(check()), [], 'the cancelled queries no longer count')
  }
)

t.test('a hung query handler stays named while the load balancer avoids it', async t => {
  const { queries, clock } = queriesWith({ selector: 'metrics' })
  const { check } = routerHealth('query', queries, clock)
  new Handler(queries, { clientId: 'hung' })
  const healthy = new Handler(queries)
  const namedAtSeconds: number[] = []
  for (let second = 0; second < 300; second++) {
    const id = `${second}`
    const query = queries.query('default', queryRequest({ id }), new Caller())
    if (healthy.calls.includes(`query ${id}`)) {
      healthy.respond(id)
      healthy.complete(id)
    }
    clock.advance(1000)
    query?.cancel()
    if (titles(check()).some(title => /handler hung .* is stuck/.test(title))) namedAtSeconds.push(second)
  }
  t.ok(namedAtSeconds.length > 60, `named after ${namedAtSeconds[0]} s`)
  t.equal(namedAtSeconds.length, 300 - namedAtSeconds[0]!, 'without interruption')
})
