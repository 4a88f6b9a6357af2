import { randomUUID } from 'node:crypto'
import t from 'tap'
import type { SubjectKey } from '../../../../plugins/add-ons/encryption/ciphertext.js'
import { type ForEach, KeyStore } from '../../../../plugins/add-ons/encryption/key-store.js'
import { rpcs } from '../../../../src/client/index.js'
import { PluginStates } from '../../../../src/plugin-api.js'
import { TransformationState } from '../../../../src/wire/generated/event.js'
import { collect, failure, range } from '../../../client/support/helpers.js'
import { filesWith } from '../../../support/files-with.js'
import { probeOf, testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'
import { MASTER, OTHER_MASTER } from './fixtures.js'
import { checkPaths, EMAIL, FIELDS, joined, json, MARKER, start, subscribed } from './server-fixture.js'

// Each test has its own node, and spends most of its time waiting for it.
t.jobs = 3

t.test('every write and read of a DCB context', async t => {
  const server = await start(t, { dcb: true }, [...FIELDS, 'Enrolled:tag.student:$.email'])
  const { events, client, get } = server
  const tags = { student: '7' }
  await events.append([
    { ...joined('7'), tags },
    { type: 'Enrolled', tags, data: { email: EMAIL } }
  ])
  await events.append([
    { type: 'Member', data: { email: EMAIL }, aggregate: { type: 'M', id: '7', sequence: 0 } }
  ])
  const content = {
    name: 'Joined',
    version: '1',
    payload: json(joined('7').data),
    timestamp: 1,
    metadata: {}
  }
  const key = Buffer.from('key')
  await collect(client.call(rpcs.DcbSnapshotStore.Add, [{ key, sequence: 0, snapshot: content }]))
  const event = { ...content, identifier: 'scheduled' }
  await collect(client.call(rpcs.DcbEventScheduler.ScheduleEvent, [{ instant: 0, event }]))
  const decoded = async (responses: AsyncIterable<unknown>) =>
    JSON.stringify(await collect(responses), (_, value) =>
      value?.type === 'Buffer' ? `${Buffer.from(value.data)}` : value
    )
  t.match(await failure(events.append([{ type: 'Member', tags, data: { email: EMAIL } }])), {
    code: 'AXONIQ-3004',
    message: /subject aggregate is missing/
  })

  await checkPaths(t, server, {
    source: () => collect(events.source([{ tags }])),
    stream: () => collect(events.stream({ criteria: 'all' }), 4),
    'classic stream': () => server.read(4),
    aggregate: () => collect(events.aggregate('7')),
    'persistent stream': () => subscribed(client),
    'last snapshot': () => decoded(client.call(rpcs.DcbSnapshotStore.GetLast, [{ key }])),
    snapshots: () => decoded(client.call(rpcs.DcbSnapshotStore.List, [{ key, toSequence: 9 }])),
    'snapshotted source': () =>
      decoded(client.call(rpcs.SnapshottedDcbEventStore.Source, [{ snapshotKey: key }])),
    search: () => get('/v1/search?query=select(payloadData)')
  })
})

t.test(
  'a search evaluates the plaintext, but the filter of a persistent stream sees the ciphertext',
  async t => {
    const { events, client, get } = await start(t)
    await events.append([joined('7'), { type: 'Other', data: { email: EMAIL } }])
    const filter = `payloadData contains "${EMAIL}"`
    t.match(await get(`/v1/search?query=${encodeURIComponent(filter)}`), 'Joined')
    t.strictSame(await subscribed(client, { filter }), [{ email: EMAIL }])
  }
)

t.test('a transformation encrypts an earlier event, and delays the erasure of keys', async t => {
  const { events, client, configure, shred, read, directory } = await start(t, {}, [])
  await events.append([joined('7')])
  await configure(`fields=${FIELDS}`)
  await events.append([joined('8', 'bob@example.com')])
  const [stored] = await collect(client.call(rpcs.EventStore.ListEvents, [{ numberOfPermits: 1 }]), 1)
  const service = rpcs.EventTransformationService
  const [transformationId] = await collect(client.call(service.StartTransformation, [{}]))
  const request = { $case: 'replaceEvent', value: { token: 0, event: stored!.event } } as const
  await collect(client.call(service.TransformEvents, [{ transformationId, sequence: 0, request }]), 1)
  await t.rejects(shred('8'), /read as null, but the keys are still on the members' disks/)
  await collect(client.call(service.ApplyTransformation, [{ transformationId, lastSequence: 0 }]))
  await until('the transformation is applied', async () => {
    const [newest] = await collect(client.call(service.Transformations, [{}]))
    return newest!.state === TransformationState.APPLIED
  })
  t.match(await shred('8'), /^8: already shredded\nEvery replica has erased/)
  t.strictSame(filesWith(directory, EMAIL), [])
  t.match(await read(2), [joined('7'), joined('8', null)])
})

t.test('a write that cannot be encrypted stores nothing', async t => {
  const { events, log } = await start(t)
  const people = (count: number) => ({
    type: 'Met',
    data: { people: range(count).map(() => ({ id: 1, name: 1 })) }
  })
  const cases = [
    [
      [{ type: 'Joined', data: Buffer.from(`<email>${EMAIL}</email>`) }],
      /cannot encrypt Joined, because its payload is not JSON/
    ],
    [[{ type: 'Joined', data: { email: EMAIL } }], /its subject \$\.id is missing/],
    [[{ type: 'Other', data: {}, metadata: { [MARKER]: 'x' } }], /reserved/],
    [[{ type: 'Other', data: {}, metadata: { [MARKER]: Buffer.from('x') } }], /reserved/],
    [range(11).map(() => people(5000)), /more than 50000 fields/]
  ] as const
  for (const [refused, message] of cases)
    t.match(await failure(events.append([joined('7'), ...refused])), { code: 'AXONIQ-3004', message })
  const snapshot = { type: 'Member', data: Buffer.of(1), aggregate: { type: 'M', id: '7', sequence: 0 } }
  t.match(await failure(events.saveSnapshot(snapshot)), { code: 'AXONIQ-3005' })
  t.equal(await events.head(), 0)
  t.notMatch(JSON.stringify(log), EMAIL)
})

t.test('each subject has one key, even if concurrent and large appends create it', async t => {
  const { events, read, shred } = await start(t)
  const people = range(1200).map(id => ({ id, name: `name-${id}` }))
  await Promise.all(range(4).map(() => events.append([{ type: 'Met', data: { people } }])))
  await shred('1', '1100')
  const expected = {
    people: people.map(({ id, name }) => ({ id, name: id === 1 || id === 1100 ? null : name }))
  }
  for (const { data } of await read(4)) t.equal(JSON.stringify(data), JSON.stringify(expected))
})

t.test('shredding', async t => {
  const server = await start(t)
  const { events, read, shred, log } = server
  t.match(await failure(shred('ada-7')), { exitCode: 3 }, 'the context has no keys yet')
  await events.append([joined('ada-7'), joined('bob-8'), joined('eve-9')])
  t.match(await failure(shred('ada-7', 'typo-1')), {
    exitCode: 3,
    message: /ada-7: shredded\ntypo-1: has no key/
  })
  await t.resolves(events.append([joined('typo-1')]), 'a subject without a key is not locked out')
  t.match(await failure(events.append([joined('ada-7')])), {
    code: 'AXONIQ-3004',
    message: /has been shredded/
  })
  await events.append([joined('ada-7', null)])

  const head = await events.head()
  await failure(shred('ada-7', 'typo-2', '--notify'))
  t.equal(await events.head(), head + 1, 'applications are told only of subjects that are shredded')
  t.match(await collect(events.stream({ from: head }), 1), [
    { type: 'myelin.Shredded', data: { subject: 'ada-7' } }
  ])

  await server.pause()
  t.strictSame(JSON.parse(await shred('ada-7', 'bob-8', '-o', 'json')), {
    outcomes: ['already-shredded', 'shredded'],
    unfinished: []
  })
  await server.run('unregister-plugin', '-p', 'encryption', '--force')
  await server.activate('encryption', { key: 'secret:master' })
  t.strictSame(
    (await read(5)).map(({ data }) => (data as { email: unknown }).email),
    [null, null, EMAIL, EMAIL, null],
    'reads depend neither on the fields nor on the registration'
  )
  await Promise.all([shred('eve-9'), shred('typo-1'), shred('eve-9')])
  t.match(JSON.stringify(log), 'POST /internal/encryption/shred')
  t.notMatch(JSON.stringify(log), /ada-7|bob-8|typo-1/)
  await t.rejects(shred('-c', 'nowhere', '7'), /AXONIQ-1302/)
  await t.rejects(shred('--timeout', 'long', '7'), /--timeout must be/)
})

t.test('shredding needs the plugin, and the role TRANSFORM_ADMIN in the context', async t => {
  await t.rejects((await testServer(t)).run('shred', '--yes', '7'), /has not loaded the plugin encryption/)
  const { run, url } = await start(t, { properties: { 'axoniq.axonserver.accesscontrol.enabled': true } })
  const statusWith = async (roles: string) => {
    const token = randomUUID()
    await run('register-application', '-a', `app-${token}`, '-r', roles, '-T', token)
    const headers = { 'Content-Type': 'application/json', 'AxonIQ-Access-Token': token }
    return (
      await fetch(`${url}/internal/encryption/shred`, {
        method: 'POST',
        headers,
        body: json({ subjects: ['7'] })
      })
    ).status
  }
  t.equal(await statusWith('USE_CONTEXT@default,TRANSFORM@default,TRANSFORM_ADMIN@_admin'), 403)
  t.equal(await statusWith('TRANSFORM_ADMIN@default'), 200)
})

t.test('the master secret must be long, and cannot change once it has been used', async t => {
  const { events, configure, read } = await start(t)
  await t.rejects(configure('key=secret:short'), /fewer than 32 characters/)
  await t.rejects(configure('fields=Joined:$.email'), /must have the form TYPE:SUBJECT:FIELD/)
  await configure('key=secret:other')
  await events.append([joined('7')])
  await t.rejects(configure('key=secret:master'), /Nothing was changed.*master secret is not the one/)
  t.match(await read(1), [joined('7')])
})

t.test('a node that is already running with another secret can neither write nor read keys', async t => {
  const probe = probeOf(PluginStates)
  const { events } = await start(t, { plugins: ['encryption', probe.plugin] })
  const state = probe.service().open('encryption', 'default')
  const other = new KeyStore(state, OTHER_MASTER)
  const forEach: ForEach = async (items, visit) => [...items].forEach(visit)
  const { id } = (await other.obtain(new Set(['7']), forEach)).get('7') as SubjectKey
  t.match(await failure(events.append([joined('7')])), { code: 'AXONIQ-6100' })
  t.equal(await events.head(), 0)
  await t.rejects(new KeyStore(state, MASTER).find(new Set([id]), forEach), /master secret is not the one/)
})

t.test('a paused plugin exposes the ciphertext, which is of no use elsewhere', async t => {
  const server = await start(t)
  const { events, read } = server
  await events.append([joined('7')])
  await server.pause()
  const [{ type, data, metadata }] = (await read(1)) as [Awaited<ReturnType<typeof read>>[0]]
  t.match(data, { id: '7', email: /^enc1:/ })
  await server.run('register-context', '-c', 'copy', '-n', 'test')
  const copy = server.open({ context: 'copy' }).events
  await copy.append([{ type, data, metadata, id: 'copied' }])

  await server.activate('encryption')
  await events.append([{ type: 'Other', data }])
  t.strictSame((await read(2))[1]!.data, data, 'a copied ciphertext is not decrypted')

  await server.activate('encryption', { key: 'secret:master', fields: FIELDS }, 'copy')
  t.match(await failure(collect(copy.stream(), 1)), { code: 'AXONIQ-6100' }, 'a missing key is not null')
  t.match(await server.get('/v1/public/health-report'), /event copied \(Joined\) is lost.*ignore-lost-keys/)
  await server.activate('encryption', { 'ignore-lost-keys': true }, 'copy')
  t.strictSame((await collect(copy.stream(), 1))[0]!.data, joined('7', null).data)
})
