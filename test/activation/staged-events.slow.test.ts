import t, { type Test } from 'tap'
import { type Client, rpcs } from '../../src/client/index.js'
import { ClusterToken } from '../../src/cluster/index.js'
import { scheduleFeature } from '../../src/eventstore/index.js'
import { ContextConfig, definePlugin, type InterceptedEvent } from '../../src/plugin-api.js'
import { TransformationState } from '../../src/wire/generated/event.js'
import { collect, failure, range } from '../client/support/helpers.js'
import { MASTER } from '../plugins/add-ons/encryption/fixtures.js'
import { allSettled } from '../support/cluster-processes.js'
import { filesWith } from '../support/files-with.js'
import { probeOf, testServer } from '../support/test-server.js'
import { until } from '../support/until.js'
import { intercepting, rewrite } from './fixtures.js'

const NEVER_MS = Date.UTC(3000)
const textOf = ({ payload }: InterceptedEvent) => JSON.parse(payload.data.toString()) as string
const setText = (event: InterceptedEvent, text: string) =>
  event.setPayload({ data: Buffer.from(JSON.stringify(text)) })
/** Runs in the next `append` hook of a suffix plugin. */
let interruption: (() => Promise<unknown>) | undefined

/** Returns a plugin that appends its `suffix` to each payload, and cannot undo that. Some payloads make it refuse or throw. */
const suffixing = (name: string) =>
  definePlugin({
    name,
    version: '1.0.0',
    kernel: '*',
    perContext: {
      config: [{ name: 'suffix', type: 'string', default: `+${name}`, doc: 'The suffix.' }],
      inject: ContextConfig,
      intercept: config => ({
        async append(events) {
          const interrupt = interruption
          interruption = undefined
          await interrupt?.()
          for (const event of events) {
            if (textOf(event) === 'refused') event.refuse('not this one')
            if (textOf(event) === 'fatal') throw new Error('a bug')
            setText(event, textOf(event) + config.string('suffix'))
          }
        }
      })
    }
  })
const hiding = intercepting('hiding', {
  read: events => events.forEach(event => void rewrite(event, 'hidden', '***'))
})

const probe = probeOf(ClusterToken)
const server = await testServer(t, {
  plugins: [suffixing('a'), suffixing('b'), hiding, 'encryption', probe.plugin],
  secrets: { master: MASTER }
})
const service = rpcs.EventTransformationService
const payload = (data: unknown) => Buffer.from(JSON.stringify(data))
const classic = (data: unknown, messageIdentifier = 'id') => ({
  messageIdentifier,
  aggregateIdentifier: '',
  aggregateSequenceNumber: 0,
  aggregateType: '',
  timestamp: 1,
  payload: { type: 'T', revision: '1', data: payload(data) },
  metaData: {},
  snapshot: false
})
let contexts = 0

async function createContext(...options: string[]) {
  const context = `context-${contexts++}`
  await server.run('register-context', '-c', context, '-g', 'default', ...options)
  await allSettled(server.url)
  const client: Client = server.open({ context })
  const schedules = () => probe.service().view.eventStore.get(context).feature(scheduleFeature)
  return {
    context,
    client,
    schedules,
    activate: (plugin: string, config = {}) => server.activate(plugin, config, context),
    read: async () =>
      (await collect(client.events.stream(), await client.events.head())).map(({ data }) => data),
    schedule: async (data: unknown, instant = NEVER_MS) =>
      (await collect(client.call(rpcs.EventScheduler.ScheduleEvent, [{ instant, event: classic(data) }])))[0]!
        .token
  }
}

/** Starts a transformation. `replace` takes the new data of an event, or undefined to delete it. */
async function startTransformation(client: Client) {
  const [transformationId] = await collect(client.call(service.StartTransformation, [{}]))
  let sequence = 0
  return {
    async replace(token: number, data: unknown) {
      const listing = client.call(rpcs.EventStore.ListEvents, [{ trackingToken: token, numberOfPermits: 1 }])
      const stored = (await collect(listing, 1))[0]!.event!
      const event = { ...stored, payload: { ...stored.payload!, data: payload(data ?? '') } }
      const request =
        data === undefined
          ? ({ $case: 'deleteEvent', value: { token } } as const)
          : ({ $case: 'replaceEvent', value: { token, event } } as const)
      await collect(
        client.call(service.TransformEvents, [{ transformationId, sequence: sequence++, request }]),
        1
      )
    },
    async apply() {
      await collect(
        client.call(service.ApplyTransformation, [{ transformationId, lastSequence: sequence - 1 }])
      )
      await until('the transformation is applied', async () => {
        const [newest] = await collect(client.call(service.Transformations, [{}]))
        return newest!.state === TransformationState.APPLIED
      })
    }
  }
}

function assertEncrypted(t: Test, context: string, emails: readonly string[]) {
  const eventFilesWith = (text: string) =>
    filesWith(server.directory, text).filter(file => file.includes(`${context}/`))
  t.not(eventFilesWith('"email":"enc1:').length, 0)
  t.strictSame(emails.flatMap(eventFilesWith), [])
}

t.test('a scheduled event passes each plugin that it has not passed yet, and no other', async t => {
  const { context, schedule, schedules, activate, read } = await createContext()
  const tokens = [await schedule('none')]
  await activate('a')
  tokens.push(await schedule('first'))
  await activate('b')
  tokens.push(await schedule('both'))
  const late = [await schedule('paused'), await schedule('changed')]
  await schedules().fire(tokens)
  await server.run('pause-plugin', '-p', 'a', '-c', context)
  await schedules().fire([late[0]!])
  await activate('b', { suffix: '+c' })
  await schedules().fire([late[1]!])
  t.strictSame(await read(), ['none+a+b', 'first+a+b', 'both+a+b', 'paused+a+b', 'changed+a+b+c'])
})

t.test('what a read hook hides is not lost when a scheduled event is intercepted again', async t => {
  const { context, schedule, schedules, activate, read } = await createContext()
  await activate('a')
  await activate('hiding')
  const token = await schedule('hidden')
  await activate('a', { suffix: '+c' })
  await schedules().fire([token])
  await server.run('pause-plugin', '-p', 'hiding', '-c', context)
  t.strictSame(await read(), ['hidden+a+c'])
})

t.test('a scheduled event that a hook refuses or fails on is postponed, and blocks no other', async t => {
  const { context, schedule, schedules, activate, read } = await createContext()
  const [refused, fatal, fine] = [await schedule('refused'), await schedule('fatal'), await schedule('fine')]
  await activate('a')
  await schedules().fire([refused, fatal, fine])
  t.strictSame(await read(), ['fine+a'])
  const kept = new Map((await collect(schedules().list('', ''))).flat().map(one => [one.token, one]))
  t.ok(Math.abs(kept.get(fatal)!.dueMs - Date.now()) < 60_000, 'a failure is tried again soon')
  t.ok(Math.abs(kept.get(refused)!.dueMs - Date.now()) < 600_000, 'a refusal is tried again later')
  await until('the status names the refused event', async () =>
    (await server.run('status').catch(String)).includes(refused)
  )
  await server.run('pause-plugin', '-p', 'a', '-c', context)
  await schedules().fire([refused])
  t.strictSame(await read(), ['fine+a', 'refused'], 'it is published once the plugins accept it')
  await server.run('delete-context', '-c', context)
})

t.test('scheduled events keep their order when a hook fails on all of them', async t => {
  const { context, schedule, schedules, activate } = await createContext()
  const tokens = await Promise.all(range(20).map(() => schedule('fatal')))
  await activate('a')
  await schedules().fire(tokens.slice(0, 10))
  await schedules().fire(tokens.slice(10))
  const due = await probe
    .service()
    .view.eventStore.get(context)
    .state.stateOf(scheduleFeature)
    .stored.due(NEVER_MS, 20)
  t.strictSame(
    due.map(({ token }) => token),
    tokens
  )
  await server.run('delete-context', '-c', context)
})

t.test(
  'an event that was scheduled in clear is published without the data of a shredded subject',
  async t => {
    const { context, client, schedule, schedules, activate, read } = await createContext()
    const person = { id: 7, email: 'shredded@example.com' }
    const token = await schedule(person)
    await activate('encryption', { key: 'secret:master', fields: 'T:$.id:$.email' })
    await client.events.append([{ type: 'T', data: person }])
    await server.run('shred', '--yes', '-c', context, '7')
    await schedules().fire([token])
    t.strictSame(
      await read(),
      range(2).map(() => ({ id: 7, email: null }))
    )
    assertEncrypted(t, context, [person.email])
    t.match(await failure(schedule(person)), { code: 'AXONIQ-3004' }, 'a client is still refused')
  }
)

t.test('a change that races with the interception of a scheduled event is not lost', async t => {
  const { context, schedule, schedules, activate, read } = await createContext()
  const [first, second] = [await schedule('first'), await schedule('second')]
  await activate('a')
  interruption = () => activate('b')
  t.match(await failure(schedules().fire([first])), { code: 'AXONIQ-1400' })
  const { fence } = probe.service().view.eventStore.get(context)
  const masked = Buffer.from(rpcs.EventStore.AppendEvent.request.encode(classic('masked')).finish())
  interruption = () => schedules().update(second, masked, fence.key)
  t.match(await failure(schedules().fire([second])), { code: 'AXONIQ-1400' })
  await schedules().fire([first, second])
  t.strictSame(await read(), ['first+a+b', 'masked'])
})

t.test('scheduled events of a DCB context are encrypted as configured at their publication', async t => {
  const { context, client, schedule, activate, read } = await createContext('--dcb')
  const { ScheduleEvent, RescheduleEvent } = rpcs.DcbEventScheduler
  const people = range(3).map(id => ({ id, email: `scheduled-${id}@example.com`, name: `name-of-${id}` }))
  const scheduleTagged = async (data: unknown) => {
    const event = {
      identifier: 'id',
      timestamp: 1,
      name: 'T',
      version: '1',
      payload: payload(data),
      metadata: {}
    }
    return (await collect(client.call(ScheduleEvent, [{ instant: NEVER_MS, event }])))[0]!.token
  }
  const tokens = [await schedule(people[0]), await scheduleTagged(people[1])]
  await activate('encryption', { key: 'secret:master', fields: 'T:$.id:$.email' })
  tokens.push(await scheduleTagged(people[2]))
  await activate('encryption', { fields: 'T:$.id:$.email,T:$.id:$.name' })
  for (const [i, token] of tokens.entries())
    await collect(client.call(RescheduleEvent, [{ token, instant: i }]))
  await until('they are published', async () => (await client.events.head()) === 3)
  t.strictSame(await read(), people)
  await server.run('shred', '--yes', '-c', context, '0', '1', '2')
  t.strictSame(
    await read(),
    people.map(({ id }) => ({ id, email: null, name: null }))
  )
  assertEncrypted(t, context, ['scheduled-', 'name-of-'])
})

t.test('the changes of a transformation pass the plugins that were activated after them', async t => {
  const { client, activate, read } = await createContext()
  await client.events.append(range(4).map(() => ({ type: 'T', data: 'old' })))
  const { replace, apply } = await startTransformation(client)
  await replace(0, 'none')
  await replace(1, undefined)
  await replace(2, 'refused')
  await activate('a')
  await replace(3, 'first')
  await activate('b')
  t.match(await failure(apply()), { code: 'AXONIQ-3004', message: /replacement for event 2: not this one/ })
  await replace(2, 'both')
  await apply()
  const [none, , ...others] = await read()
  t.strictSame([none, ...others], ['none+a+b', 'both+a+b', 'first+a+b'])
})

t.test('staged replacements of tagged events are encrypted, even on several pages', async t => {
  const { context, client, activate, read } = await createContext('--dcb')
  const people = range(3).map(id => ({ email: `staged-${id}@example.com`, padding: 'x'.repeat(600_000) }))
  await client.events.append(people.map((_, id) => ({ type: 'T', tags: { person: `${id}` }, data: {} })))
  const { replace, apply } = await startTransformation(client)
  for (const [token, person] of people.entries()) await replace(token, person)
  await activate('encryption', { key: 'secret:master', fields: 'T:tag.person:$.email' })
  await apply()
  const emails = (all: unknown[]) => all.map(data => (data as { email: string }).email)
  t.strictSame(emails(await read()), emails(people))
  assertEncrypted(t, context, ['staged-'])
})
