import { join } from 'node:path'
import t from 'tap'
import { rpcs } from '../../../../src/client/index.js'
import { TransformationState } from '../../../../src/wire/generated/event.js'
import { collect, failure } from '../../../client/support/helpers.js'
import { filesWith } from '../../../support/files-with.js'
import { testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'
import { MASTER } from './fixtures.js'
import { EMAIL, FIELDS, joined, json, start } from './server-fixture.js'

const FLAG = 'myelin.shredded'
const NOWHERE = { city: 'Nowhere, really', floors: [-1] }
const RULES = [...FIELDS, ...['name', 'age', 'address'].map(field => `Enrolled:tag.student:$.${field}`)]
const REPLACEMENTS = JSON.stringify({
  'Enrolled:$.name': 'unknown',
  'Enrolled:$.address': NOWHERE,
  'Met:$.people[*].name': '?'
})

// Each test has its own node, and spends most of its time waiting for it.
t.jobs = 2

t.test('a subject is shredded before its first event, without a secret or a header', async t => {
  const server = await testServer(t, { plugins: ['encryption'], secrets: { master: MASTER } })
  const { events } = server.client
  const shred = async (...subjects: string[]) =>
    JSON.parse(await server.run('shred', '--yes', '--in-advance', '-o', 'json', ...subjects))
  t.match(await shred('ada'), { outcomes: ['shredded-in-advance'], isInactive: true })
  await server.activate('encryption', { key: 'secret:master', fields: FIELDS })
  t.match(await failure(events.append([joined('ada')])), {
    code: 'AXONIQ-3004',
    message: /has been shredded/
  })
  await events.append([joined('bob'), joined('joe', 'joe@example.com')])
  t.strictSame(await shred('ada', 'bob', 'eve'), {
    outcomes: ['already-shredded', 'shredded', 'shredded-in-advance'],
    unfinished: []
  })
  t.match(await failure(events.append([joined('eve')])), { code: 'AXONIQ-3004' })
  t.match(await collect(events.stream(), 2), [joined('bob', null), joined('joe', 'joe@example.com')])
  t.strictSame(filesWith(server.directory, EMAIL), [])
})

t.test('replacements, and events that are written back', async t => {
  const { events, client, configure, shred, directory } = await start(t, { dcb: true }, [])
  const enrolled = (student: string, data: object, metadata = {}) => ({
    type: 'Enrolled',
    tags: { student },
    data,
    metadata
  })
  const append = async (event: Parameters<typeof events.append>[0][number]) => {
    const from = await events.head()
    await events.append([event])
    return read(from)
  }
  const read = async (from: number) => {
    const { data, metadata } = (await collect(events.stream({ from, criteria: 'all' }), 1))[0]!
    return { data, metadata: { ...metadata } }
  }
  const person = { name: 'Plaintext', age: 36, address: { city: 'Plaintextville' } }
  const shredded = { data: { name: 'unknown', age: null, address: NOWHERE }, metadata: { [FLAG]: 'true' } }
  await events.append([enrolled('ada', person)])
  await configure(`fields=${RULES}`)
  await events.append([
    enrolled('ada', person),
    {
      type: 'Met',
      data: {
        people: [
          { id: 'bob', name: 'Böb' },
          { id: 'ada', name: 'Ada' }
        ]
      }
    },
    joined('ada')
  ])
  await shred('ada')
  await configure(`replacements=${REPLACEMENTS}`)

  t.strictSame(await read(1), shredded, 'replacements apply to earlier events too')
  t.match((await read(2)).data, { people: [{ name: 'Böb' }, { name: '?' }] })
  t.strictSame(await append(enrolled('ada', shredded.data, shredded.metadata)), shredded)
  t.strictSame(
    await append(enrolled('ada', { name: '', age: 0, address: { city: '', isMain: false } })),
    shredded,
    'masks'
  )
  const reserialized = { name: '?', age: 0, address: { floors: [-1], zip: null, city: NOWHERE.city } }
  t.strictSame(await append(enrolled('ada', reserialized)), shredded)
  t.strictSame(
    await append({ ...joined('ada', null), metadata: shredded.metadata }),
    await read(3),
    'null stays shredded'
  )
  t.strictSame((await append(enrolled('ada', { name: null }, shredded.metadata))).data, { name: null })
  for (const data of [{ name: 'Ada' }, { age: 36 }, { address: { ...NOWHERE, street: 'Real' } }])
    t.match(await failure(events.append([enrolled('ada', data)])), {
      code: 'AXONIQ-3004',
      message: /shredded/
    })

  for (const event of [
    enrolled('bob', shredded.data),
    joined('bob', null),
    { type: 'Joined', data: { email: null } },
    { type: 'Other', data: {} }
  ])
    t.strictSame(
      await append({ ...event, metadata: { [FLAG]: 'true', a: 'b' } }),
      { data: event.data, metadata: { a: 'b' } },
      'the flag cannot be forged'
    )

  // The first event was stored in clear. A transformation masks one field, and passes the others on.
  await append(enrolled('ada', { address: { Plaintextville: '' } }))
  const [stored] = await collect(client.call(rpcs.EventStore.ListEvents, [{ numberOfPermits: 1 }]), 1)
  const event = {
    ...stored!.event!,
    payload: { ...stored!.event!.payload!, data: json({ ...person, name: '' }) }
  }
  const service = rpcs.EventTransformationService
  const [transformationId] = await collect(client.call(service.StartTransformation, [{}]))
  const request = { $case: 'replaceEvent', value: { token: 0, event } } as const
  await collect(client.call(service.TransformEvents, [{ transformationId, sequence: 0, request }]), 1)
  await collect(client.call(service.ApplyTransformation, [{ transformationId, lastSequence: 0 }]))
  await until('the transformation is applied', async () => {
    const [newest] = await collect(client.call(service.Transformations, [{}]))
    return newest!.state === TransformationState.APPLIED
  })
  await shred('ada')
  t.strictSame(await read(0), shredded)
  t.strictSame(filesWith(directory, 'Plaintext'), [])
})

t.test('shredded events can be masked, exported and imported', async t => {
  const server = await start(t, { dcb: true }, RULES)
  const { events, run, shred, directory } = server
  const config = { key: 'secret:master', fields: RULES, replacements: REPLACEMENTS }
  await server.activate('encryption', config)
  const person = { name: 'Plaintext', age: 36, address: { city: 'Plaintextville' }, note: 'Plaintext' }
  const aggregate = { type: 'M', id: 'ada', sequence: 0 }
  await events.append([{ type: 'Enrolled', tags: { student: 'ada' }, data: person }])
  await events.append([{ type: 'Member', data: { email: EMAIL }, aggregate }])
  await shred('ada')
  await run(
    'erase',
    '--tag',
    'student=ada',
    '--field',
    '$.name',
    '--field',
    '$.address',
    '--field',
    '$.note',
    '--yes'
  )
  const read = async (context: string) =>
    (await collect(server.open({ context }).events.stream({ criteria: 'all' }), 2)).map(
      ({ data, metadata }) => [data, metadata[FLAG]]
    )
  const expected = (flag?: string) => [
    [{ name: 'unknown', age: null, address: NOWHERE, note: '' }, flag],
    [{ email: null }, flag]
  ]
  t.strictSame(await read('default'), expected('true'))

  const file = join(directory, 'export.jsonl')
  await run('export', '-f', file)
  for (const context of ['copy', 'shredded']) {
    await run('register-context', '-c', context, '-n', 'test', '--dcb')
    await server.activate('encryption', config, context)
  }
  await run('import', '-c', 'default', '--into', 'copy', '--allow-incomplete')
  t.strictSame(await read('copy'), expected())
  await shred('-c', 'shredded', '--in-advance', 'ada')
  await run('import', '-f', file, '--into', 'shredded')
  t.strictSame(await read('shredded'), expected('true'))
  t.strictSame(filesWith(directory, 'Plaintext'), [])
})

t.test('the copy of a shredded snapshot is verified', async t => {
  const server = await start(t)
  const member = { type: 'Member', data: { email: EMAIL }, aggregate: { type: 'M', id: 'ada', sequence: 0 } }
  await server.events.append([member])
  await server.events.saveSnapshot(member)
  await server.shred('ada')
  await server.run('register-context', '-c', 'copy', '-n', 'test')
  await server.activate('encryption', { key: 'secret:master', fields: FIELDS }, 'copy')
  t.match(await server.run('import', '-c', 'default', '--into', 'copy'), /1 snapshot|[Ss]napshots:? +1/)
})
