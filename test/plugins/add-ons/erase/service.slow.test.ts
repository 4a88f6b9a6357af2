import assert from 'node:assert/strict'
import t, { type Test } from 'tap'
import { z } from 'zod'
import { connect } from '../../../../src/client/entry.js'
import {
  defineEvent,
  defineProjection,
  defineState,
  Erased,
  MyelinError,
  rpcs
} from '../../../../src/client/index.js'
import { type Client, Clients } from '../../../../src/local-client/index.js'
import { TransformationState } from '../../../../src/wire/generated/event.js'
import { ServerError } from '../../../../src/wire/index.js'
import { collect, range } from '../../../client/support/helpers.js'
import { runInProcess, runMyelin } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { ServerProcess } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'
import { probeOf, testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'
import { MASTER } from '../encryption/fixtures.js'

const ERASED = 'erased@example.invalid'
const tags = ({ patient }: { patient: string }) => ({ patient })
const MailChanged = defineEvent('MailChanged', {
  schema: z.object({ patient: z.string(), mail: z.string(), phone: z.string() }),
  tags,
  personal: { patient: ['mail', 'phone'] }
})
const ContactWithPhone = defineEvent('ContactChanged', {
  schema: z.object({ patient: z.string(), email: z.string(), phone: z.string() }),
  tags,
  personal: { patient: ['email', 'phone'] },
  previous: MailChanged,
  upcast: ({ mail, ...rest }) => ({ ...rest, email: mail })
})
// The name `phone` now has another meaning, and is no longer personal.
const ContactChanged = defineEvent('ContactChanged', {
  schema: z.object({ patient: z.string(), email: z.string().nullable(), phone: z.boolean() }),
  tags,
  personal: { patient: ['email'] },
  previous: ContactWithPhone,
  upcast: data => ({ ...data, phone: data.phone !== '' })
})
const Visited = defineEvent('Visited', {
  schema: z.object({
    patient: z.string(),
    doctor: z.string(),
    doctorName: z.string(),
    companions: z.array(z.object({ name: z.string(), age: z.int() })),
    note: z.string().default('')
  }),
  tags: ({ patient, doctor }) => ({ patient, doctor }),
  personal: { patient: ['companions[*].name'], doctor: ['doctorName'] }
})
const ALL = [ContactChanged, Visited]
const emails = defineState('emails', {
  tag: 'patient',
  initial: [] as unknown[],
  snapshot: { version: 1, every: 1 }
}).on(ContactChanged, (all, { email }) => [...all, email])
const contact = (patient: string) => ContactChanged({ patient, email: `${patient}@now.example`, phone: true })
const history = (patient: string) => [
  MailChanged({ patient, mail: `${patient}@first.example`, phone: 'home' }),
  ContactWithPhone({ patient, email: `${patient}@second.example`, phone: 'work' }),
  contact(patient)
]
const visit = (patient: string, note = '') =>
  Visited({
    patient,
    doctor: 'd1',
    doctorName: 'Dr Who',
    companions: [{ name: 'Rose Tyler', age: 19 }],
    note
  })

t.test('every version declares its personal fields, or none does', async t => {
  const schema = z.object({ patient: z.string() })
  const next = { schema, tags, upcast: tags }
  const Plain = defineEvent('Plain', { schema, tags })
  t.throws(
    () => defineEvent('E', { ...next, previous: Plain, personal: {} }),
    /^Version 1 of Plain must declare/
  )
  t.throws(() => defineEvent('E', { ...next, previous: MailChanged }), /^Version 2 of E must declare/)
  t.throws(
    () => defineEvent('E', { schema, tags, personal: { patient: ['a..b' as never] } }),
    /must be a path/
  )
})

t.test('an application erases by its definitions', async t => {
  const clients = probeOf(Clients)
  const server = await testServer(t, {
    plugins: ['encryption', clients.plugin],
    secrets: { master: MASTER },
    properties: { 'axoniq.axonserver.standalone-dcb': true }
  })
  const { client } = server
  const { events } = client
  const stored = async (patient: string) =>
    (await collect(events.source([{ tags: { patient } }]))).map(({ data }) => data)
  const emailsOf = async (patient: string) => (await events.load({ all: emails(patient) })).all
  const service = rpcs.EventTransformationService

  /** Overrides methods of the client that the add-on opens for each request. The number of the preview's request is 1. */
  function override(t: Test, methodsOf: (client: Client, request: number) => object) {
    const open = clients.service().open.bind(clients.service())
    let requests = 0
    t.capture(clients.service(), 'open', (options: Parameters<typeof open>[0]) => {
      const opened = open(options)
      return Object.assign(opened, methodsOf(opened, ++requests))
    })
  }

  function beforeCall(t: Test, rpc: { path: string }, hook: (request: number) => unknown) {
    override(t, (opened, request) => {
      const call = opened.call.bind(opened)
      return {
        async *call(...args: Parameters<typeof call>) {
          if ((args[0] as unknown) === rpc.path) await hook(request)
          yield* call(...args)
        }
      }
    })
  }

  await t.test('in all versions and under former names, with their copies', async t => {
    await events.append([...history('ann'), visit('ann'), ...history('bob')])
    await events.schedule(contact('ann'), { after: '1h' })
    const bob = await stored('bob')
    await emailsOf('ann')
    const notices = await events.start(
      defineProjection('notices', { initial: () => [] as object[] }).on(Erased, (data, { state }) =>
        state.push(data)
      )
    )
    t.not(filesWith(server.directory, 'ann@').length, 0)

    const erasure = await events.erase({ patient: 'ann' }, ALL)
    t.hasStrict(erasure, { count: 5 })
    t.strictSame(erasure.remaining, [])
    t.strictSame(await stored('ann'), [
      { patient: 'ann', mail: ERASED, phone: '' },
      { patient: 'ann', email: ERASED, phone: '' },
      { patient: 'ann', email: ERASED, phone: true },
      { ...visit('ann').data, companions: [{ name: '', age: 19 }] }
    ])
    t.strictSame(await stored('bob'), bob)
    await notices.reached(erasure.marker)
    t.match(notices.state, [{ tag: { key: 'patient', value: 'ann' }, positions: [0, 1, 2, 3] }])
    await notices.stop()
    await until('the disk is clean', async () => filesWith(server.directory, 'ann@').length === 0)
    await server.clock.advance('1h')
    t.strictSame(await emailsOf('ann'), Array(4).fill(ERASED))
  })

  await t.test('a repeat changes nothing, but tells the projections again', async t => {
    const [before, head] = [await stored('ann'), await events.head()]
    t.strictSame(await events.erase({ patient: 'ann' }, ALL), { count: 0, marker: head + 1, remaining: [] })
    t.strictSame(await stored('ann'), before)
    t.strictSame(await events.erase({ patient: 'nobody' }, ALL), {
      count: 0,
      marker: head + 1,
      remaining: []
    })
  })

  await t.test('concurrent erasures wait for each other', async t => {
    const patients = range(4).map(i => `p${i}`)
    await events.append(patients.map(contact))
    await Promise.all(patients.map(patient => events.erase({ patient }, [MailChanged, ...ALL])))
    t.strictSame((await Promise.all(patients.map(emailsOf))).flat(), Array(4).fill(ERASED))
  })

  await t.test('concurrent erasures of one event keep the masks of each other', async t => {
    const shared = Visited({ ...visit('jo').data, doctor: 'd2' })
    await events.append([shared])
    await events.schedule(shared, { after: '1h' })
    const tags = [{ patient: 'jo' }, { doctor: 'd2' }, { patient: 'jo' }]
    const erasures = await Promise.all(tags.map(tag => events.erase(tag, ALL)))
    t.strictSame(erasures.map(({ count }) => count).sort(), [0, 2, 2])
    await server.clock.advance('1h')
    const masked = { ...shared.data, doctorName: '', companions: [{ name: '', age: 19 }] }
    t.strictSame(await stored('jo'), [masked, masked])
  })

  for (const [patient, step, rpc] of [
    ['kim', 'before the scheduled events are read', rpcs.Erasure.ListCopies],
    ['lee', 'before it is masked', rpcs.Erasure.UpdateScheduledEvent]
  ] as const)
    await t.test(`an event that falls due ${step} is erased`, async t => {
      await events.schedule(contact(patient), { after: '1h' })
      beforeCall(t, rpc, request => request === 2 && server.clock.advance('1h'))
      const head = await events.head()
      t.hasStrict(await events.erase({ patient }, ALL), { count: 1 })
      t.strictSame(await emailsOf(patient), [ERASED])
      const notices = await collect(events.source([{ types: [Erased] }], { from: head }))
      t.strictSame(notices.at(-1)?.data.positions, [head])
    })

  await t.test('it names the new events that it cannot erase, or cannot keep up with', async t => {
    const patient = 'max'
    await events.append([contact(patient)])
    beforeCall(t, service.ApplyTransformation, () =>
      events.append([{ type: 'Paid', tags: { patient } }, contact(patient)])
    )
    const { count, remaining } = await events.erase({ patient }, ALL)
    t.strictSame(await emailsOf(patient), [ERASED, ERASED, ERASED, 'max@now.example'])
    const last = (await collect(events.source([{ tags: { patient } }]))).at(-1)!
    t.equal(count, 3)
    t.strictSame(remaining, [
      'an event Paid (version 1), which was added during the erasure',
      `the event at position ${last.position}, which was added during the erasure`
    ])
  })

  await t.test('a scheduled event without the tag is named, but not changed', async t => {
    const { type, data } = contact('ned')
    await events.schedule(
      { type, version: '3', data, tags: { patient: 'oz' } },
      { key: 'other', after: '1h' }
    )
    await events.schedule({ type: 'Due', data: { patient: 'ned' } }, { key: 'untagged', after: '1h' })
    const { count, remaining } = await events.erase({ patient: 'ned' }, [...ALL, 'Due'])
    t.equal(count, 0)
    t.match([...remaining].sort(), [/other \(ContactChanged\)/, /untagged \(Due\)/])
    await server.clock.advance('1h')
    t.strictSame(await stored('oz'), [data])
  })

  await t.test('nothing changes unless the definitions cover every event', async t => {
    const patient = 'cy'
    await events.append([contact(patient), { type: 'Paid', tags: { patient } }])
    const before = await stored(patient)
    const refused = (version: string) => ({ code: 'AXONIQ-2311', message: `are personal in ${version}.` })
    await t.rejects(events.erase({ patient }, ALL), refused('Paid (version 1)'))
    await t.rejects(
      events.erase({ patient }, [ContactWithPhone, 'Paid']),
      refused('ContactChanged (version 3)')
    )
    const newer = {
      type: 'ContactChanged',
      version: '4',
      tags: { patient },
      data: { address: 'cy@new.example' }
    }
    await events.schedule(newer, { key: 'newer', after: '1d' })
    await t.rejects(events.erase({ patient }, [...ALL, 'Paid']), refused('ContactChanged (version 4)'))
    await events.cancelSchedule({ key: 'newer' })
    await t.rejects(events.erase({ patinet: patient }, ALL), /^None of the events declares/)
    t.strictSame(await stored(patient), before)
    t.hasStrict(await events.erase({ patient }, [...ALL, 'Paid']), { count: 1 })
  })

  await t.test('nothing changes if a schema would refuse its masks', async t => {
    const Fed = defineEvent('Fed', {
      schema: z.object({ patient: z.string(), diet: z.enum(['vegan', 'any']) }),
      tags,
      personal: { patient: ['diet'] }
    })
    await events.append([Fed({ patient: 'di', diet: 'vegan' })])
    await t.rejects(events.erase({ patient: 'di' }, [Fed]), {
      name: 'TypeError',
      message: /^Nothing was erased. The Fed event with its masks does not match its schema \(diet/
    })
    t.strictSame(await stored('di'), [{ patient: 'di', diet: 'vegan' }])
  })

  await t.test('every version is checked, however large the events are', async t => {
    const patient = 'pat'
    const Scanned = defineEvent('Scanned', {
      schema: z.object({ patient: z.string(), name: z.string().min(1), scan: z.string() }),
      tags,
      personal: { patient: ['name'] }
    })
    await events.append(Array(60).fill(visit(patient, 'x'.repeat(20_000))))
    await events.append([Scanned({ patient, name: 'Pat', scan: 'x'.repeat(1_100_000) })])
    await t.rejects(events.erase({ patient }, [Visited, Scanned]), /^Nothing was erased. The Scanned event/)
  })

  await t.test('it names an object whose keys stay, but not the keys', async t => {
    const Diagnosed = defineEvent('Diagnosed', {
      schema: z.object({ patient: z.string(), illnesses: z.record(z.string(), z.object({ days: z.int() })) }),
      tags,
      personal: { patient: ['illnesses'] }
    })
    await events.append([Diagnosed({ patient: 'quin', illnesses: { measles: { days: 9 } } })])
    t.strictSame((await events.erase({ patient: 'quin' }, [Diagnosed])).remaining, [
      'keys of field Diagnosed:$.illnesses',
      'keys of field Diagnosed:$.illnesses[*]'
    ])
  })

  await t.test('a retry still names the places in which a value stays', async t => {
    await events.append([contact('ray'), visit('ray', 'Write to ray@now.example')])
    // The first attempt erases everything, and then fails to reply.
    override(t, (opened, request) => {
      const close = opened.close.bind(opened)
      const stopping = new ServerError('AXONIQ-1400', 'The node is stopping')
      return request === 2 ? { close: () => close().then(() => Promise.reject(stopping)) } : {}
    })
    const { count, remaining } = await events.erase({ patient: 'ray' }, ALL)
    t.strictSame([count, remaining], [0, ['field Visited:$.note']])
  })

  await t.test('it names the places in which a value stays', async t => {
    await events.append([contact('ed'), visit('ed', 'Write to ed@now.example')])
    t.strictSame((await events.erase({ patient: 'ed' }, ALL)).remaining, ['field Visited:$.note'])
  })

  await t.test(
    'it replaces an abandoned erasure, but leaves the transformations of others alone',
    async t => {
      await events.append([contact('fay')])
      const start = (description: string) =>
        collect(client.call(service.StartTransformation, [{ description }]))
      const [other] = await start('myelin erase: 1 events, tokens 0a')
      await t.rejects(events.erase({ patient: 'fay' }, ALL), /is ACTIVE.*apply or cancel it first/)
      await collect(client.call(service.CancelTransformation, [other!]))
      await start('myelin erase: 1 events, tokens 0a (for an application)')
      t.hasStrict(await events.erase({ patient: 'fay' }, ALL), { count: 1 })
    }
  )

  await t.test(
    'a failed erasure makes no call in the next one, which may be for another context',
    async t => {
      const { marker } = await events.append([contact('lee'), ...Array(16).fill(contact('kim'))])
      for (const i of range(16))
        await events.saveSnapshot({
          type: 'Patient',
          aggregate: { type: 'patient', id: 'kim', sequence: marker! - 1 - i }
        })
      const requests: number[] = []
      // One snapshot is refused while the others wait to be retried.
      beforeCall(t, rpcs.EventStore.AppendSnapshot, request => {
        throw new MyelinError(requests.push(request) === 80 ? 'AXONIQ-1001' : 'AXONIQ-2100', 'refused')
      })
      await t.rejects(events.erase({ patient: 'kim' }, ALL), { code: 'AXONIQ-1001' })
      t.hasStrict(await events.erase({ patient: 'lee' }, ALL), { count: 1 })
      t.strictSame([...new Set(requests)], [2])
    }
  )

  await t.test('a value is found at the end of a snapshot whose tree would take a gigabyte', async t => {
    const store = rpcs.DcbSnapshotStore
    const add = (key: string, last: string) => {
      const payload = Buffer.from(`[${'[],'.repeat(1_300_000)}"${last}"]`)
      const snapshot = { name: 'Hostile', version: '1', payload, timestamp: 0, metadata: {} }
      return collect(client.call(store.Add, [{ key: Buffer.from(key), snapshot }]))
    }
    const count = async (key: string) =>
      (await collect(client.call(store.List, [{ key: Buffer.from(key), toSequence: 1 }]))).length
    await add('copy', 'una\\u0040now.example')
    await add('other', 'somebody@else.example')
    await events.append([contact('una')])
    t.strictSame((await events.erase({ patient: 'una' }, ALL)).remaining, [])
    t.strictSame([await count('copy'), await count('other')], [0, 1])
    await collect(client.call(store.Delete, [{ key: Buffer.from('other'), toSequence: 1 }]))
  })

  await t.test(
    'an erasure that runs out of memory fails alone, and leaves no transformation open',
    async t => {
      const hostile = { type: 'ContactChanged', version: '3', tags: { patient: 'val' } }
      await events.append([
        { ...hostile, data: { email: 'val@now.example', rest: Array(1_300_000).fill([]) } }
      ])
      await collect(
        client.call(service.StartTransformation, [
          { description: 'myelin erase: 1 events, tokens 0 (for an application)' }
        ])
      )
      const version = [{ type: hostile.type, number: 3, path: ['email'] }]
      await t.rejects(
        collect(client.call(rpcs.PersonalData.Erase, [{ tagKey: 'patient', tagValue: 'val', version }])),
        {
          code: 'AXONIQ-2002',
          message: /more than \d+ MB of memory.*myelin erase/
        }
      )
      const all = await collect(client.call(service.Transformations, [{}]))
      t.equal(all[0]?.state, TransformationState.CANCELLED)
      await events.append([contact('wes')])
      t.hasStrict(await events.erase({ patient: 'wes' }, ALL), { count: 1 })
    }
  )

  await t.test('requests are bounded', async t => {
    const send = (path: string[]) =>
      collect(
        client.call(rpcs.PersonalData.Erase, [{ tagKey: 'k', version: [{ type: 'T', number: 1, path }] }])
      )
    await t.rejects(send(Array(1001).fill('a')), /at most 1000 fields/)
    await t.rejects(send(['a'.repeat(256)]), /1 to 255 characters/)
    for (const count of [...Array(10).fill(10_000), 1])
      await events.append(Array(count).fill({ type: 'Paid', tags: { patient: 'busy' } }))
    await t.rejects(events.erase({ patient: 'busy' }, [...ALL, 'Paid']), /more than 100000 events/)
  })

  await t.test('encrypted fields are masked, unless they cannot be read', async t => {
    await server.activate('encryption', {
      key: 'secret:master',
      fields: ['ContactChanged:$.patient:$.email']
    })
    await events.append([...history('gil'), contact('hal'), contact('ivy')])
    t.hasStrict(await events.erase({ patient: 'gil' }, ALL), { count: 3 })
    t.strictSame(await emailsOf('gil'), Array(3).fill(ERASED))
    const run = (...args: string[]) => runInProcess([...args, '-c', 'default', '-S', server.url])
    t.hasStrict(await run('shred', 'hal', '--yes'), { exitCode: 0 })
    t.hasStrict(await events.erase({ patient: 'hal' }, ALL), { count: 0 })
    t.hasStrict(await run('pause-plugin', '-p', 'encryption', '--force'), { exitCode: 0 })
    await t.rejects(
      events.erase({ patient: 'ivy' }, ALL),
      /encrypted while the plugin encryption is not active/
    )
  })
})

t.test('the role ERASE erases in its own context, and cannot transform', async t => {
  const directory = testDirectory(t)
  const server = await ServerProcess.start({
    directory,
    properties: {
      'axoniq.axonserver.standalone-dcb': 'true',
      'axoniq.axonserver.accesscontrol.enabled': 'true'
    }
  })
  t.teardown(() => server.stop())
  const run = async (command: string) => {
    const { exitCode, output, errors } = await runMyelin([...command.split(' '), '-S', server.url], directory)
    assert.equal(exitCode, 0, errors)
    return output
  }
  await run('register-context -c north -g default --dcb')
  await run('register-application -a clinic -r USE_CONTEXT,ERASE@north -T the-token-of-the-clinic')
  const open = (context: string) =>
    connect({ servers: [server.address], context, token: 'the-token-of-the-clinic' })
  const [north, other] = [await open('north'), await open('default')]
  t.teardown(() => Promise.all([north.close(), other.close()]))
  for (const { events } of [north, other]) await events.append([contact('ann')])

  await t.rejects(other.events.erase({ patient: 'ann' }, ALL), { code: 'AXONIQ-1001', message: /\bERASE\b/ })
  await t.rejects(collect(north.call(rpcs.EventTransformationService.StartTransformation, [{}])), {
    code: 'AXONIQ-1001'
  })
  await north.events.erase({ patient: 'ann' }, ALL)
  t.strictSame(await north.events.load({ all: emails('ann') }), { all: [ERASED] })
  t.strictSame(await other.events.load({ all: emails('ann') }), { all: ['ann@now.example'] })
  t.match(await run('erasures -c north'), 'erase for clinic')
})

t.test('a node without the add-on says so', async t => {
  const server = await ServerProcess.start({ properties: { 'myelin.plugins': '-erase' } })
  t.teardown(() => server.remove())
  const client = await connect({ servers: [server.address] })
  await t.rejects(client.events.erase({ patient: 'ann' }, ALL), {
    code: 'AXONIQ-1002',
    message: 'add-on erase'
  })
  await client.close()
})
