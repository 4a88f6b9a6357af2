import type { Test } from 'tap'
import { ConflictError, HandlerError, OutcomeUnknownError } from '../../../src/client/index.js'
import { until } from '../../support/until.js'
import { failure, gate, range, unique } from '../support/helpers.js'
import type { OpenClient } from './open-client.js'

export async function testCommands(t: Test, open: OpenClient): Promise<void> {
  const { commands: caller } = await open(t)

  await t.test('a handler gets the command, and its result is the reply', async t => {
    const { commands } = await open(t)
    const command = {
      type: unique('Echo'),
      id: unique('id'),
      timestamp: 5,
      data: { n: 1 },
      metadata: { user: 'ada' }
    }
    const registration = await commands.handle(command.type, ({ bytes: _, ...rest }) => rest, {
      resultType: 'Echoed'
    })
    t.has(await caller.dispatch(command), { type: 'Echoed', data: command })
    t.type(await failure(commands.handle(command.type, () => {})), TypeError)
    await registration.close()
    t.match(await failure(caller.dispatch(command)), { name: 'UnavailableError', code: 'AXONIQ-4000' })
    await commands.handle(command.type, () => {})
    t.equal((await caller.dispatch(command)).data, undefined)
  })

  await t.test("a handler's errors reach the caller", async t => {
    const { commands } = await open(t, 'classic', { onError() {} })
    const type = unique('Fail')
    const outcomes: Record<string, () => unknown> = {
      plain: () => Promise.reject(new Error('The course is full')),
      detailed: () => Promise.reject(new HandlerError('No', { data: { seats: 0 } })),
      conflict: () => Promise.reject(new ConflictError('Too late')),
      unknown: () => Promise.reject(new OutcomeUnknownError('Lost')),
      unserializable: () => 1n
    }
    await commands.handle(type, ({ data }) => outcomes[data as string]!())
    const errorOf = (data: string) => failure(caller.dispatch({ type, data }))
    t.match(await errorOf('plain'), {
      name: 'HandlerError',
      code: 'AXONIQ-4002',
      message: 'The course is full'
    })
    t.match(await errorOf('detailed'), { name: 'HandlerError', data: { seats: 0 } })
    t.match(await errorOf('conflict'), { name: 'HandlerError', code: 'AXONIQ-4004' })
    t.ok((await errorOf('unknown')) instanceof OutcomeUnknownError)
    t.match(await errorOf('unserializable'), { message: /The result cannot be converted to JSON/ })
  })

  await t.test('a client handles no more commands at a time than its concurrency', async t => {
    const { commands } = await open(t, 'classic', { concurrency: 3 })
    const type = unique('Work')
    const stuck = gate()
    let running = 0
    let runningMax = 0
    await commands.handle(type, async ({ data }) => {
      runningMax = Math.max(runningMax, ++running)
      await (data === 'stuck' ? stuck.opened : new Promise(setImmediate))
      running--
    })
    const blocked = range(2).map(() => caller.dispatch({ type, data: 'stuck' }))
    await until('two handlers are stuck', () => running === 2)
    await Promise.all(range(50).map(() => caller.dispatch({ type })))
    stuck.open()
    await Promise.all(blocked)
    t.equal(runningMax, 3)
  })

  await t.test('commands with the same routing key reach the same instance, whatever their type', async t => {
    const types = [unique('Open'), unique('Close')]
    for (const instance of range(2)) {
      const { commands } = await open(t)
      for (const type of types) await commands.handle(type, () => instance)
    }
    const route = (type: string) =>
      Promise.all(
        range(40).map(async i => (await caller.dispatch({ type }, { routingKey: `key-${i}` })).data)
      )
    const instances = await route(types[0]!)
    t.equal(new Set(instances).size, 2)
    t.strictSame(await route(types[1]!), instances)
  })

  await t.test('aborting a command that has been sent leaves its outcome unknown', async t => {
    const { commands } = await open(t)
    const command = { type: unique('Slow'), id: unique('id') }
    const controller = new AbortController()
    const slow = gate()
    await commands.handle(command.type, () => {
      controller.abort()
      return slow.opened
    })
    const error = await failure(caller.dispatch(command, { signal: controller.signal }))
    slow.open()
    t.match(error, { name: 'OutcomeUnknownError', ids: [command.id], cause: { name: 'AbortError' } })
  })

  await t.test('closing a client lets its handlers finish, and make calls meanwhile', async t => {
    const client = await open(t)
    const type = unique('Slow')
    const [started, slow] = [gate(), gate()]
    await client.commands.handle(type, async () => {
      started.open()
      await slow.opened
      return (await client.events.append([{ type: 'Finished' }])).ids.length
    })
    const reply = caller.dispatch({ type })
    await started.opened
    const closed = client.close()
    await client.events.head()
    slow.open()
    t.equal((await reply).data, 1)
    await closed
    t.match(await failure(caller.dispatch({ type })), { code: 'AXONIQ-4000' })
  })
}
