import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { handler } from '../command-fixtures.js'
import { CommandResponses, command, messagingWith } from '../fixtures.js'
import { Caller, Handler, queriesWith, queryRequest } from '../query/fixtures.js'

t.test('a long command queue is rerouted in order over several ticks, ahead of new commands', async t => {
  const { commands } = messagingWith().messaging
  const stuck = handler(commands, { permits: 0 })
  const responses = new CommandResponses()
  const ids = Array.from({ length: 2000 }, (_, i) => `${i}`)
  const pending = ids.map(id => commands.context('default').dispatch(command({ id }), responses.reply)!)
  const successor = handler(commands, { clientId: 'successor' })
  stuck.stream.close('gone')
  t.ok(successor.out.written.length < ids.length / 2)
  commands.context('default').abandon(pending.at(-1)!)
  commands.context('default').dispatch(command({ id: 'new' }), responses.reply)
  for (let tick = 0; tick < 10; tick++) await setImmediate()
  t.same(successor.out.commandIds(), [...ids.slice(0, -1), 'new'])
  t.same(responses.all, [])
})

t.test('the queries of a lost handler are failed over several ticks', async t => {
  const { queries } = queriesWith()
  const { stream } = new Handler(queries, { permits: 0 })
  const callers = Array.from({ length: 2000 }, () => new Caller())
  for (const [i, caller] of callers.entries()) queries.query('default', queryRequest({ id: `${i}` }), caller)
  stream.close('gone')
  t.ok(queries.context('default').shared.inProgress > callers.length / 2)
  for (let tick = 0; tick < 10; tick++) await setImmediate()
  t.equal(queries.context('default').shared.inProgress, 0)
})
