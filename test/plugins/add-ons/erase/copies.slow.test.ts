import t, { type Test } from 'tap'
import { rpcs } from '../../../../src/client/index.js'
import { collect } from '../../../client/support/helpers.js'
import { runAtTerminal, runInProcess } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { testServer } from '../../../support/test-server.js'
import { until } from '../../../support/until.js'
import { MASTER } from '../encryption/fixtures.js'

const ANN = 'ann@masked.example'
const BOB = 'bob@kept.example'
const ERASED = 'erased@example.invalid'
const MASK = ['--tag', 'customer=7', '--field', '$.email']
const json = (value: unknown) => Buffer.from(JSON.stringify(value))
const joined = (data: object = { email: ANN }, tags = {}) => ({
  type: 'Joined',
  data,
  tags: { customer: '7', ...tags }
})

async function start(t: Test, isDcb = true) {
  const server = await testServer(t, {
    plugins: ['encryption'],
    secrets: { master: MASTER },
    properties: { 'axoniq.axonserver.standalone-dcb': isDcb }
  })
  const { client } = server
  return {
    ...server,
    append: client.events.append.bind(client.events),
    erase: (...args: string[]) => runInProcess(['erase', '-S', server.url, '--yes', ...args]),
    encrypt: (...fields: string[]) => server.activate('encryption', { key: 'secret:master', fields }),
    read: async (type: string) =>
      (await collect(client.events.source([{ types: [type] }]))).map(({ data }) => data),
    async schedule(content: object) {
      const event = {
        identifier: 'x',
        name: 'Due',
        version: '1',
        payload: json(content),
        timestamp: 0,
        metadata: {}
      }
      const [{ token } = { token: '' }] = await collect(
        client.call(rpcs.DcbEventScheduler.ScheduleEvent, [{ instant: 9e12, event }])
      )
      return token
    },
    async publish(token: string) {
      const from = await client.events.head()
      await collect(client.call(rpcs.DcbEventScheduler.RescheduleEvent, [{ token, instant: 0 }]))
      return (await collect(client.events.stream({ from }), 1))[0]!.data
    },
    addSnapshot(name: string, id: string, state: unknown) {
      const snapshot = { name, version: '1', payload: json(state), timestamp: 0, metadata: {} }
      const key = Buffer.from(`${name}\0${id}`)
      return collect(client.call(rpcs.DcbSnapshotStore.Add, [{ key, snapshot }]))
    },
    async hasSnapshot(name: string, id: string) {
      const key = Buffer.from(`${name}\0${id}`)
      return (await collect(client.call(rpcs.DcbSnapshotStore.List, [{ key, toSequence: 99 }]))).length > 0
    }
  }
}

// The tests mostly wait for compactions.
t.jobs = 3

t.test("a scheduled event is masked only if it is the subject's, and only where it must be", async t => {
  const { append, schedule, publish, erase } = await start(t)
  await append([joined({ email: ANN, name: 'Martin', city: 'Amsterdam' })])
  const others = [
    { customerId: 8, email: BOB, referrer: { customerId: 7 } },
    { id: 7, email: BOB, city: 'Amsterdam' },
    { id: 7, customerId: 8, city: 'Amsterdam' }
  ]
  const tokens = await Promise.all(others.map(schedule))
  const own = await schedule({ customerId: 7, to: ANN, advisor: 'Martina' })
  const bare = await schedule({ id: 7, email: ANN })
  await schedule({ customerId: 9, name: { first: 'Eve' } })

  const { exitCode, errors } = await erase(...MASK, '--field', '$.name="gone"', '--field', '$.city')
  t.equal(exitCode, 0, errors)
  for (const token of [...tokens, own]) t.match(errors, token)
  for (const [i, token] of tokens.entries()) t.same(await publish(token), others[i])
  t.same(await publish(own), { customerId: 7, to: ERASED, advisor: 'Martina' })
  t.same(await publish(bare), { id: 7, email: ERASED })
})

t.test('a scheduled event that is published, or stored, after the preview is named', async t => {
  const { append, schedule, publish, url } = await start(t)
  await append([joined()])
  const published = await schedule({ customerId: 7, email: ANN })
  let late = ''
  const { output } = await runAtTerminal(['erase', '-S', url, ...MASK], async () => {
    await publish(published)
    late = await schedule({ to: ANN })
    return 'default'
  })
  t.match(output, `${published} (published, replaced or cancelled`)
  t.match(output, late)
  t.match(output, 'Some of the data may remain')
})

for (const selection of [['--tag', 'customer=7'], ['-a', '7'], ['payloadType = "Joined"']])
  t.test(`an event that is appended after the search is named: ${selection.join(' ')}`, async t => {
    const { append, url } = await start(t)
    await append([joined()])
    const { output } = await runAtTerminal(
      ['erase', '-S', url, ...selection, '--field', '$.email'],
      async () => {
        await append([joined({}), joined(), { type: 'Left', data: { email: BOB } }])
        return 'default'
      }
    )
    t.match(
      output,
      /not been erased:\s+event 2 \(appended in the meantime; repeat the command\)\s+(?!\s|event)/
    )
  })

t.test('the preview says what is ambiguous, misspelled or left alone', async t => {
  const { append, schedule, addSnapshot, erase } = await start(t)
  const preview = (...args: string[]) => erase(...args, '--dry-run')
  await append([
    joined({ email: ANN, invited: { [ANN]: { by: ANN } } }),
    joined({ email: BOB }, { customer: '8', order: '7' }),
    { type: 'Met', data: { email: BOB }, tags: { customer: ['7', '8'] } }
  ])
  await addSnapshot('Customer', '7', {})
  await addSnapshot('Addresses', 'all', { taken: { [ANN]: true } })
  const token = await schedule({ to: ANN })

  const { output, errors } = await preview(...MASK, '--field', '$.nmae')
  t.match(output, '2 events and 2 snapshots')
  t.match(output, 'About others too: 1 event with another value of the tag customer')
  t.match(errors, '$.nmae was not found')
  t.match(output, /other fields.*\n {2}Joined:\$\.invited\n/)
  t.equal(output.split(ANN).length, 2, 'a value is shown only as the example')
  t.match((await preview(...MASK, '--keep-snapshots')).output, /Warning: .*DCB snapshot Addresses/s)
  t.match((await preview(`payloadData contains "${ANN}"`)).output, token)
  t.match(await preview('--tag', 'custmer=7'), { exitCode: 3 })
  t.match(await preview('-a', '7', '--field', '$.email'), {
    exitCode: 1,
    errors: /customer and order.*--tag/
  })
})

t.test('a version that lacks a field, or an enum, stops the erasure until the operator decides', async t => {
  const { append, read, erase, run } = await start(t)
  const changed = (customer: string, version: string, data: object) => ({
    type: 'Changed',
    version,
    data,
    tags: { customer }
  })
  await append([
    changed('8', '2', { email: BOB }),
    joined({ email: ANN, diet: 'VEGAN', country: 'NL' }),
    changed('7', '1', { mail: 'old@masked.example' }),
    changed('7', '0', { reason: 1 }),
    { type: 'Paid', data: { cents: 5 }, tags: { customer: '7' } }
  ])
  const refused = await erase(...MASK, '--field', '$.diet', '--field', '$.country')
  t.equal(refused.exitCode, 5)
  t.match(refused.errors, /version 1 lacks \$\.email, and has these unmasked fields: \$\.mail\..*'Changed@1'/)
  t.match(refused.errors, /Joined:\$\.diet may be an enum/)
  t.match(refused.output, /If one is an enum.*\n {2}Joined:\$\.country\n/)
  t.notMatch(refused.output + refused.errors, /masked\.example|VEGAN/, 'a script is shown no value')
  t.match(await run('erasures'), 'None is recorded')

  const complete = [...MASK, '--field', '$.mail', '--field', '$.diet=null', '--allow-missing', 'Changed@0']
  const { output } = await erase(...complete, '--dry-run')
  t.match(output, /\$\.email +1 +"ann@masked\.example" +"erased@example\.invalid"\n/)
  t.match(output, /Changed +1 +1 +\$\.mail\n.*\nChanged +0 +1 +-\nPaid +0\.0\.1 +1 +-\n/)
  t.has(JSON.parse((await erase(...complete, '--dry-run', '-o', 'json')).output), {
    versions: { 1: { type: 'Changed', version: '1', events: 1, fields: { '$.mail': 1 } } }
  })
  for (const expected of [/^Erased/, /^Checked/]) {
    const result = await erase(...complete)
    t.match(result, { exitCode: 0, output: expected })
    t.notMatch(result.output + result.errors, /Warning|may remain|not found/)
  }
  t.match(await run('erasures'), /\n1 .* yes /)
  t.same(await read('Changed'), [{ email: BOB }, { mail: ERASED }, { reason: 1 }])
})

t.test('an address in a type that has none of the fields is pointed out', async t => {
  const { append, erase } = await start(t)
  await append([joined(), { ...joined({ to: 'old@masked.example', by: 'web' }), type: 'Mailed' }])
  t.match(await erase(...MASK, '--dry-run'), {
    exitCode: 0,
    output: /look like.*\n {2}Mailed:\$\.to\nNothing/
  })
})

t.test("an address is also compared with those in other people's events", async t => {
  const { append, erase } = await start(t)
  await append([
    joined({ email: BOB }, { customer: '8' }),
    { ...joined({ name: 'Ann', mail: ANN }), type: 'Old' }
  ])
  t.match(
    (await erase(...MASK, '--field', '$.name', '--dry-run')).output,
    /Warning: These look like.*\n {2}Old:\$\.mail/
  )
})

for (const isDcb of [true, false])
  t.test(`the copy of ${isDcb ? 'a tag value' : 'the aggregate identifier'} in a payload stays`, async t => {
    const { append, client, erase } = await start(t, isDcb)
    const data = { id: 'c7', shop: 's1', email: ANN }
    const aggregate = { type: 'Customer', id: 'c7', sequence: 0 }
    await append([isDcb ? joined(data, { customer: 'c7', shop: 's1' }) : { type: 'Joined', data, aggregate }])
    const read = async () => (await collect(client.events.aggregate('c7')))[0]!.data
    t.match(await erase('-a', 'c7', '--field', '$.id'), {
      exitCode: 5,
      errors: /Joined:\$\.id holds an identifier.*replacement/
    })
    t.match(await erase('-a', 'c7', '--field', '$'), {
      exitCode: 0,
      errors: /which stays:\n {2}Joined:\$\.id/
    })
    t.same(await read(), { id: 'c7', shop: isDcb ? 's1' : '', email: ERASED })
    await erase('-a', 'c7', '--field', '$.id="x"')
    t.match(await read(), { id: 'x' })
  })

t.test("an encrypted field is never moved to another subject's key", async t => {
  const { append, encrypt, read, erase, run } = await start(t)
  const id = '3f2b8c1e-1111-4222-8333-444455556666'
  await encrypt('Joined:$.id:$.email')
  await append([joined({ id, email: ANN, name: 'Ann' })])
  for (const field of ['$.id', '$.id="other"'])
    t.match(await erase('--tag', 'customer=7', '--field', '$.name', '--field', field), {
      exitCode: 5,
      errors: 'Joined:$.id holds'
    })
  await run('shred', '--yes', id)
  t.same(await read('Joined'), [{ id, email: null, name: 'Ann' }])
})

t.test('the versions are also learned from the old events of a large context', async t => {
  const { append, erase } = await start(t)
  await append([{ type: 'Joined', version: '1', data: { mail: BOB }, tags: { customer: '8' } }])
  await append([...Array(6000).fill({ type: 'Ticked', data: {} }), joined()])
  t.match(await erase(...MASK, '--field', '$.mail', '--dry-run'), { exitCode: 0, errors: /^$/ })
})

t.test('XML is masked in events, and found in snapshots', async t => {
  const { append, client, read, erase, directory } = await start(t)
  const xml = (name: string) => Buffer.from(`<a.Joined><name>${name}</name></a.Joined>`)
  await append([joined(xml('O&apos;Masked'), { course: 'c1' })])
  const aggregate = { type: 'course', id: 'c1', sequence: 0 }
  await client.events.saveSnapshot({ type: 'Course', data: xml('O&#39;Masked'), aggregate })
  t.match(await erase('--tag', 'customer=7', '--field', '$.name'), {
    exitCode: 0,
    output: '1 event and 1 snapshot'
  })
  t.same([`${await read('Joined')}`, filesWith(directory, 'Masked')], [`${xml('')}`, []])
})

t.test('a value is found in serialized metadata, and quickly in a large snapshot', async t => {
  const { client, erase } = await start(t, false)
  const user = {
    data: { $case: 'bytesValue', value: { type: 'User', revision: '', data: json({ ANN }) } }
  } as const
  const event = {
    aggregateType: 'Customer',
    aggregateIdentifier: '7',
    payload: { type: 'Joined', revision: '', data: json({ email: ANN }) },
    metaData: { user }
  }
  await collect(client.call(rpcs.EventStore.AppendEvent, [event]))
  const data = [...Array(200_000).fill(1), ANN]
  await client.events.saveSnapshot({ type: 'S', data, aggregate: { type: 'Customer', id: '7', sequence: 0 } })
  t.match((await erase('-a', '7', '--field', '$.email', '--dry-run')).output, 'Joined:$.user')
})

t.test('once retention has deleted events, the snapshots of other entities stay', async t => {
  const { append, client, url, addSnapshot, hasSnapshot, erase } = await start(t)
  const setRetention = (time: string) =>
    fetch(`${url}/v1/context/default`, {
      method: 'PATCH',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ 'event.retention-time': time, 'event.retention-deletes-last-copy': 'true' })
    })
  await append([{ type: 'Opened', data: {}, tags: { course: 'c1', order: '7' } }])
  await setRetention('1ms')
  await until(
    'the event is deleted',
    async () => (await collect(client.call(rpcs.EventStore.GetFirstToken, [{}])))[0]!.token === 1
  )
  await setRetention('36500d')
  await append([joined(undefined, { course: 'c1' })])
  const aggregate = { type: 'course', id: 'c1', sequence: 1 }
  await client.events.saveSnapshot({ type: 'Course', data: [ANN, BOB], aggregate })
  await addSnapshot('Order', '7', { email: BOB })
  await addSnapshot('Customer', '7', { email: ANN })

  t.match(await erase(...MASK), { exitCode: 0, errors: /snapshot 1 of aggregate c1/ })
  t.same([await hasSnapshot('Order', '7'), await hasSnapshot('Customer', '7')], [true, false])
  t.match(await collect(client.events.aggregate('c1', { snapshot: true })), [{ type: 'Course' }])
})

t.test('what is encrypted stays encrypted, and can still be shredded', async t => {
  const { append, encrypt, schedule, publish, addSnapshot, hasSnapshot, read, erase, run, directory } =
    await start(t)
  const person = { customerId: 7, email: ANN, name: 'Ann Secret' }
  const early = await schedule(person)
  await encrypt(
    'Joined:tag.customer:$.email',
    'Joined:tag.customer:$.name',
    'Due:$.customerId:$.name',
    'List:$.customerId:$.email'
  )
  await append([joined(person)])
  await addSnapshot('List', 'all', { customerId: 7, email: ANN })
  const late = await schedule(person)

  t.match(await erase(...MASK), { exitCode: 0, output: /1 event, 1 snapshot and 2 scheduled events/ })
  t.same([...filesWith(directory, ANN), ...filesWith(directory, person.name)], [])
  t.same([await read('Joined'), await hasSnapshot('List', 'all')], [[{ ...person, email: ERASED }], false])
  t.same(await publish(early), { ...person, email: ERASED })

  await run('shred', '--yes', '7')
  t.match(await erase('--tag', 'customer=7', '--field', '$.customerId=7'), { exitCode: 0 })
  t.same(await read('Joined'), [{ customerId: 7, email: null, name: null }])
  t.same(await publish(late), { customerId: 7, email: ERASED, name: null })
})

t.test('a scheduled event can be masked after its subject has been shredded', async t => {
  const { encrypt, schedule, publish, erase, run } = await start(t)
  const token = await schedule({ customerId: 7, email: ANN })
  await encrypt('Due:$.customerId:$.email')
  await run('shred', '--yes', '--in-advance', '7')
  t.notMatch((await erase(...MASK)).errors, 'Warning')
  t.same(await publish(token), { customerId: 7, email: null })
})

t.test('what the plugin refuses is named or cancelled, and blocks no other erasure', async t => {
  const { append, encrypt, schedule, read, erase } = await start(t)
  const token = await schedule({ customerId: 7, email: ANN, name: 'Ann' })
  await encrypt('Joined:$.id:$.name', 'Due:$.absent:$.name')
  await append([joined({ id: 'ann', email: ANN, name: 'Ann' })])
  t.match(await erase('--tag', 'customer=7', '--field', '$.id=""', '--field', '$.name'), {
    exitCode: 1,
    errors: /its subject \$\.id is missing.*has been cancelled/s
  })
  t.match(await erase(...MASK), { exitCode: 0, errors: `${token} (a plugin has refused` })
  t.same(await read('Joined'), [{ id: 'ann', email: ERASED, name: 'Ann' }])
})

t.test('while the plugin is paused, nothing that is encrypted is passed over', async t => {
  const { append, encrypt, schedule, addSnapshot, erase, run } = await start(t)
  await encrypt('Mailed:$.id:$.to', 'Due:$.id:$.to')
  const data = { id: 'ann', to: ANN }
  await append([joined(), { type: 'Mailed', data, tags: { customer: '7' } }])
  await addSnapshot('Mailed', 'last', data)
  const token = await schedule(data)
  await run('pause-plugin', '-p', 'encryption', '--force')
  const { exitCode, output } = await erase('--tag', 'customer=7', '--field', 'Joined:$.email')
  t.equal(exitCode, 5)
  t.match(output, new RegExp(`${token}.*DCB snapshot Mailed`, 's'))
})
