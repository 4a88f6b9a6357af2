import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createConnection, createServer } from 'node:net'
import t from 'tap'
import { type Client, connect, type NewEvent, rpcs } from '../../../../src/client/entry.js'
import { TransformationState } from '../../../../src/wire/generated/event.js'
import { runAtTerminal, runInProcess, runMyelin } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { killOnExit } from '../../../support/process-guard.js'
import { ServerProcess } from '../../../support/server-process.js'
import { shippedServer } from '../../../support/shipped-server.js'
import { until } from '../../../support/until.js'

const { ApplyTransformation, CancelTransformation, StartTransformation, TransformEvents, Transformations } =
  rpcs.EventTransformationService
const ADMIN_TOKEN = 'the-token-of-the-administrator'
const ERASED = 'erased@example.invalid'
const TOKEN = 'the-token-of-the-data-officer'

// The row limits are far below the number of events that the tests select.
const server = await ServerProcess.start({
  properties: {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': ADMIN_TOKEN,
    'axoniq.axonserver.query.limit': '5',
    'myelin.search.rows-max': '700'
  }
})
t.teardown(() => server.remove())

async function administer(method: string, path: string, body?: object): Promise<void> {
  const headers = { 'AxonIQ-Access-Token': ADMIN_TOKEN, 'Content-Type': 'application/json' }
  const response = await fetch(server.url + path, { method, headers, body: JSON.stringify(body ?? {}) })
  if (!response.ok) throw new Error(await response.text())
}
await administer('POST', '/v1/applications', {
  name: 'officer',
  token: TOKEN,
  roles: [{ context: '*', roles: ['TRANSFORM_ADMIN', 'READ_EVENTS', 'PUBLISH_EVENTS'] }]
})

async function createContext(context: string, dcbContext = false) {
  if (context !== 'default')
    await administer('POST', '/v1/context', { context, replicationGroup: 'default', dcbContext })
  const client = await connect({ servers: [server.address], context, token: TOKEN })
  t.teardown(() => client.close())
  const common = ['erase', '-c', context, '-S', server.url, '-t', TOKEN]
  return { client, common, erase: (...args: string[]) => runInProcess([...common, ...args]) }
}

async function all<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const found: Item[] = []
  for await (const item of items) found.push(item)
  return found
}

const position = (id: string, sequence: number) => ({ type: 'Customer', id, sequence })
const eventOf = (id: string, sequence: number, data: string, timestamp?: number): NewEvent => ({
  type: 'Moved',
  data,
  timestamp,
  metadata: { by: data },
  aggregate: position(id, sequence)
})
const filler = (count: number, data = 'other') =>
  Array.from({ length: count }, () => ({ type: 'Ticked', data }))
const typesOf = async (client: Client, id: string) =>
  (await all(client.events.aggregate(id, { snapshot: true }))).map(({ type }) => type)
const newest = async (client: Client) => (await all(client.call(Transformations, [{}])))[0]

async function convert(client: Client, context: string): Promise<void> {
  await administer('PUT', `/internal/context/${context}/dcb`)
  await until('the context serves DCB calls', () =>
    all(client.events.source([{ tags: { none: 'none' } }])).then(
      () => true,
      () => false
    )
  )
}

async function countErased(client: Client): Promise<number> {
  const head = await client.events.head()
  let count = 0
  for await (const event of client.events.stream()) {
    if (event.type === 'empty') count++
    if (event.position === head - 1) break
  }
  return count
}

await t.test(
  'an erasure resumes after it is interrupted or killed, and leaves other transformations alone',
  async t => {
    const { client, common, erase } = await createContext('large')
    const count = process.env.CI_FULL === '1' ? 6000 : 3000
    await client.events.append([...filler(count, 'doomed'), ...filler(10)])
    const query = 'payloadData contains "doomed"'

    const [foreign] = await all(client.call(StartTransformation, [{ description: 'fix prices' }]))
    t.match(await erase(query, '--yes'), { exitCode: 1, errors: /"fix prices"\) is open/ })
    t.match(await erase('--cancel'), { exitCode: 1 })
    await all(client.call(CancelTransformation, [foreign!]))

    /** Signals the command once it has prepared more events. */
    async function stopMidway(signal: NodeJS.Signals): Promise<number | null> {
      const before = await newest(client)
      const sequence = before?.state === TransformationState.ACTIVE ? before.sequence : -1
      const child = spawn(process.execPath, [shippedServer(), ...common, query, '--yes'], {
        stdio: ['ignore', 'ignore', 'pipe'],
        detached: true
      })
      killOnExit(child)
      const exited = once(child, 'exit')
      const hasAdvanced = async () => {
        const now = await newest(client)
        return now?.state === TransformationState.ACTIVE && now.sequence > sequence
      }
      // The command prints its preview right before it starts.
      await once(child.stderr.resume(), 'data')
      while (child.exitCode === null && !(await hasAdvanced()));
      child.kill(signal)
      return (await exited)[0]
    }
    t.equal(await stopMidway('SIGINT'), 130)
    t.match(await erase('token = 1', '--yes'), {
      exitCode: 1,
      errors: /of other events or fields is open.*--cancel/
    })
    t.match(await erase('--cancel'), { exitCode: 0 })
    t.equal(await stopMidway('SIGKILL'), null)
    t.equal(await countErased(client), 0)

    await client.events.append(filler(1, 'doomed'))
    t.match(await erase(query, '--yes'), {
      exitCode: 0,
      errors: /Continuing erasure/,
      output: new RegExp(`^Erased ${count / 1000},001 events`)
    })
    t.equal(await countErased(client), count + 1)
    t.same(filesWith(server.directory, '"doomed"'), [])
  }
)

// The other tests mostly wait for compactions, each in its own context.
t.jobs = 3

t.test('an aggregate is erased from the disks, with its snapshots, and can still be appended to', async t => {
  const { client, common, erase } = await createContext('customers')
  const id = 'ada "7" | \\'
  await client.events.append([eventOf('bob', 0, 'kept-address'), eventOf(id, 0, 'secret-address')])
  await client.events.append(filler(1500))
  await client.events.append([eventOf(id, 1, 'secret-address'), ...filler(900)])
  await client.events.append([eventOf(id, 2, 'secret-address', 1)])
  await client.events.saveSnapshot({ type: 'State', data: 'kept-address', aggregate: position('bob', 0) })
  for (const sequence of [0, 2])
    await client.events.saveSnapshot({
      type: 'State',
      data: 'secret-address',
      aggregate: position(id, sequence)
    })

  const preview = await erase('-a', id, '--dry-run')
  t.match(preview, {
    exitCode: 0,
    output: /3 events and 2 snapshots.*\n1 .*\n1502 .*\n2403 .*Nothing was changed/s
  })
  t.notMatch(preview.output, /secret/)
  t.match(await runAtTerminal([...common, '-a', id], () => 'yes'), {
    exitCode: 1,
    output: /Nothing was changed, because the input did not match/
  })
  t.equal(await newest(client), undefined, 'neither has started a transformation')
  t.not(filesWith(server.directory, 'secret-address').length, 0)

  t.match(await runAtTerminal([...common, '-a', id], () => 'customers'), {
    exitCode: 0,
    output:
      /Erased 3 events and 2 snapshots.*\nEvery member has erased.*\nThe erasure is number 1.*\nNo known copy/
  })
  t.same(filesWith(server.directory, 'secret-address'), [])
  t.equal(await countErased(client), 3)
  t.same(await typesOf(client, id), ['empty', 'empty', 'empty'])
  t.same(await typesOf(client, 'bob'), ['State'])
  t.notMatch((await newest(client))!.description, /ada/)
  t.match(await erase('-a', id, '--yes'), {
    exitCode: 0,
    errors: /Already erased: 3 events/,
    output: /^Checked the previous/
  })
  await t.rejects(client.events.append([eventOf(id, 2, 'again')]), { code: 'AXONIQ-2000' })
  await client.events.append([eventOf(id, 3, 'new')])
  t.match(await runMyelin([...common, '-a', 'nobody', '--yes']), { exitCode: 3 })
})

t.test('a search erases only what matches, and the aggregate is then loaded from its events', async t => {
  const { client, erase } = await createContext('partly')
  await client.events.append(['a', 'wrong', 'c'].map((data, sequence) => eventOf('ada', sequence, data)))
  for (const sequence of [0, 2])
    await client.events.saveSnapshot({
      type: 'State',
      data: sequence,
      aggregate: position('ada', sequence)
    })
  for (const invalid of ['payloadType = "Moved" | limit(1)', 'last hour', 'select(token)', ' '])
    t.match(await erase(invalid, '--yes'), { exitCode: 64 }, `"${invalid}" is refused`)

  const query = 'aggregateIdentifier = "ada" | payloadData contains "wrong"'

  const { output } = await erase(query, '--yes', '-o', 'json')
  t.has(JSON.parse(output), { events: 1, snapshots: 1, changed: true })
  t.same(await typesOf(client, 'ada'), ['Moved', 'empty', 'Moved'])
  const snapshots = await all(
    client.call(rpcs.EventStore.ListAggregateSnapshots, [{ aggregateId: 'ada', maxResults: 1 }])
  )
  t.match(snapshots, [{ aggregateSequenceNumber: 0 }], 'the snapshot from before the event remains')
})

t.test('the preview and the exit code are true to what is on the disks', async t => {
  const { client, erase } = await createContext('truthful')
  await client.events.append([eventOf('ada', 0, 'deleted-elsewhere')])
  const [transformationId] = await all(client.call(StartTransformation, [{ description: 'by a program' }]))
  const request = { $case: 'deleteEvent', value: { token: 0 } } as const
  for await (const _ of client.call(TransformEvents, [{ transformationId, sequence: 0, request }])) break
  await all(client.call(ApplyTransformation, [{ transformationId, lastSequence: 0 }]))
  t.match(await erase('-a', 'ada', '--yes'), { exitCode: 0 })
  t.same(filesWith(server.directory, 'deleted-elsewhere'), [], 'blank events that were never compacted')

  // Any new transformation makes the members report that they need another compaction.
  await all(client.call(CancelTransformation, await all(client.call(StartTransformation, [{}]))))
  t.match(await erase('-a', 'misspelled', '--yes'), { exitCode: 3, output: /^No events match/ })
})

t.test('nothing is erased in a context or on a server that the user may not have meant', async t => {
  const { client, erase } = await createContext('default')
  await client.events.append([eventOf('ada', 0, 'kept'), ...filler(1)])
  t.match(await erase('-a', 'ada', '--yes', '-c', ''), { exitCode: 64, errors: /--context .*empty/ })

  // As with `docker run -p`, the gRPC port that the node reports may belong to another node on this machine.
  const mapping = createServer(socket => {
    const node = createConnection(server.httpPort, '127.0.0.1').on('error', () => {})
    socket
      .on('error', () => node.destroy())
      .pipe(node)
      .pipe(socket)
  })
  await once(mapping.listen(0, '127.0.0.1').unref(), 'listening')
  const url = `http://127.0.0.1:${(mapping.address() as AddressInfo).port}`
  t.match(await erase('-a', 'ada', '--yes', '-S', url), { exitCode: 1, errors: /--grpc/ })
  t.match(await erase('-a', 'ada', '--dry-run', '-S', url, '--grpc', server.address), {
    exitCode: 0,
    output: `context default at ${url}: 1 event`
  })
})

t.test('after retention has deleted events, erase claims no more than it has found', async t => {
  const { client, erase } = await createContext('expired')
  await client.events.append([eventOf('eve', 0, 'expired'), eventOf('dan', 0, 'expired')])
  const setRetention = (time: string) =>
    administer('PATCH', '/v1/context/expired', {
      'event.retention-time': time,
      'event.retention-deletes-last-copy': 'true'
    })
  await setRetention('1ms')
  await until(
    'the events are deleted',
    async () => (await all(client.call(rpcs.EventStore.GetFirstToken, [{}])))[0]!.token === 2
  )
  await setRetention('36500d')
  await client.events.append([eventOf('eve', 1, 'classic'), eventOf('bob', 0, 'classic')])
  t.match(await erase('-a', 'bob', '--yes'), { exitCode: 0 })

  const deleted = await erase('-a', 'dan', '--yes')
  t.match(deleted, { exitCode: 3, errors: /Retention has deleted the events before token 2/ })
  t.notMatch(deleted.output, /Every member has erased/)

  await convert(client, 'expired')
  await client.events.append([
    { type: 'Tagged', data: 1, tags: { Account: '1', Customer: 'eve' } },
    { type: 'Tagged', data: 2, tags: { Customer: 'evelyn' } }
  ])
  t.match(await erase('-a', 'eve', '--yes'), { exitCode: 5, output: /1 event and 0.*1 event with DCB tags/s })
})

t.test('events with DCB tags are reported, and the others are erased only on request', async t => {
  const { client, erase } = await createContext('converted')
  await client.events.append([...filler(2), eventOf('ada', 0, 'classic')])
  await convert(client, 'converted')
  await client.events.append([eventOf('ada', 1, 'positioned')])
  await client.events.append([{ type: 'Tagged', data: 1, tags: { Customer: 'ada' } }])
  await client.events.append([{ type: 'Tagged', data: 2, tags: { Account: '1', Customer: 'ada' } }])

  const refused = await erase('-a', 'ada', '--yes')
  t.match(refused, {
    exitCode: 5,
    output: /2 events and 0.*2 events with DCB tags.*--field.*--skip-tagged/s
  })
  t.match(await erase('payloadType = "Tagged"', '--yes'), {
    exitCode: 5,
    output: /0 events.*2 events with DCB tags/s
  })
  t.equal(await newest(client), undefined)
  t.match(await erase('-a', 'ada', '--yes', '--skip-tagged'), { exitCode: 0, output: /Not erased: 2 events/ })
  t.same(await typesOf(client, 'ada'), ['empty', 'empty', 'Tagged', 'Tagged'])
})

const json = (value: object) => Buffer.from(JSON.stringify(value))
const contentsOf = async (client: Client, tags: Record<string, string>) =>
  (await all(client.events.source([{ tags }]))).map(({ data }) => data)

t.test(
  'fields are masked by tag, also in snapshots and scheduled events, and what remains is named',
  async t => {
    const { client, erase } = await createContext('tagged', true)
    const email = 'ann@masked.example'
    const other = { customerId: '8', email: 'bob@kept.example' }
    await client.events.append([
      { type: 'Joined', data: { email, age: 41 }, metadata: { email, by: 'web' }, tags: { customer: '7' } },
      { type: 'Joined', data: other, tags: { customer: '8' } },
      { type: 'Paid', data: { cents: 5 }, tags: { customer: '7' } },
      { type: 'Invited', data: { email, note: `Hello ${email}` }, tags: { course: 'c1', customer: '7' } }
    ])
    const addSnapshot = (key: string, sequence: number, state: object) => {
      const snapshot = { name: 'State', version: '1', payload: json(state), timestamp: 0, metadata: {} }
      return all(client.call(rpcs.DcbSnapshotStore.Add, [{ key: Buffer.from(key), sequence, snapshot }]))
    }
    await addSnapshot('State\x007', 0, { domain: 'derived-from-ann' })
    await addSnapshot('opaque', 3, { invited: [email] })
    await addSnapshot('opaque', 4, {})
    await addSnapshot('State\x008', 1, other)
    await client.events.saveSnapshot({
      type: 'Course',
      data: [email],
      aggregate: { type: 'course', id: 'c1', sequence: 3 }
    })
    const schedule = async (content: object) => {
      const event = {
        identifier: 'x',
        timestamp: 0,
        name: 'Due',
        version: '1',
        payload: json(content),
        metadata: {}
      }
      return (await all(client.call(rpcs.DcbEventScheduler.ScheduleEvent, [{ instant: 9e12, event }])))[0]!
        .token
    }
    const own = await schedule({ customerId: 7, email: 'ann@changed.example', copy: email })
    const ambiguous = await schedule({ orderId: '7', email })
    await schedule(other)

    for (const invalid of [
      ['--tag', 'customer'],
      ['--tag', 'a=1', '--tag', 'b=2'],
      ['-a', '7', '--field', 'email']
    ])
      t.match(await erase(...invalid, '--yes'), { exitCode: 64 })
    t.match(await erase('--tag', 'customer=7', '--yes'), {
      exitCode: 5,
      output: /3 events with DCB tags.*--field/s
    })
    t.match(await erase('--tag', 'customer=7', '--field', '$.emial', '--yes'), {
      exitCode: 3,
      output: /^No field occurs in the 3 selected events/
    })
    const command = ['--tag', 'customer=7', '--field', '$.email', '--field', '$.age']
    const preview = await erase(...command, '--dry-run')
    t.match(
      preview.output,
      /To mask.*: 2 events, 3 snapshots and 1 scheduled event\..*\$\.email +2.*\$\.age +1/s
    )
    t.match(
      preview.output,
      new RegExp(`other fields.*Invited:\\$\\.note\n.*scheduled event ${ambiguous} \\(Due\\)`, 's')
    )
    t.equal(await newest(client), undefined)

    await all(client.call(rpcs.DcbEventScheduler.CancelScheduledEvent, [{ token: ambiguous }]))
    const result = await erase(...command, '--field', 'Invited:$.note="gone"', '--notify', '--yes')
    t.match(result, {
      exitCode: 0,
      output: /^Erased \$\.email, .* in 2 events, 3 snapshots and 1 scheduled event/
    })
    t.notMatch(result.errors, /Warning|masked\.example/)
    for (const text of [email, 'ann@changed.example', 'derived-from-ann'])
      t.same(filesWith(server.directory, text), [], text)
    t.same(await contentsOf(client, { customer: '7' }), [
      { email: ERASED, age: 0 },
      { cents: 5 },
      { email: ERASED, note: 'gone' }
    ])
    t.same(await contentsOf(client, { customer: '8' }), [other])
    t.same((await all(client.events.source([{ types: ['Joined'] }])))[0]!.metadata, {
      email: ERASED,
      by: 'web'
    })
    t.ok(await all(client.call(rpcs.DcbSnapshotStore.GetLast, [{ key: Buffer.from('State\x008') }])))
    t.match(await all(client.events.source([{ types: ['myelin.Erased'] }])), [
      { data: { tag: { key: 'customer', value: '7' }, fields: { 0: '$.email' }, positions: [0, 3] } }
    ])

    await all(client.call(rpcs.DcbEventScheduler.RescheduleEvent, [{ token: own, instant: 0 }]))
    for await (const { data } of client.events.stream({ criteria: [{ types: ['Due'] }] })) {
      t.same(data, { customerId: 7, email: ERASED, copy: ERASED }, 'the scheduled event has kept its token')
      break
    }
    t.match(await erase(...command, '--yes'), {
      exitCode: 0,
      errors: /Already erased: 2 events/,
      output: /^Checked/
    })
  }
)

t.test(
  'a value that is also a tag stays, with a warning, and a payload that cannot be parsed is not passed over',
  async t => {
    const { client, erase } = await createContext('unique', true)
    const tags = { customer: '7', address: 'Ann@unique.example' }
    await client.events.append([
      { type: 'Joined', data: { email: 'ann@unique.example' }, tags },
      { type: 'Legacy', data: Buffer.from('email='), tags: { customer: '7' } }
    ])
    const command = ['--tag', 'customer=7', '--field', '$.email', '--yes']
    t.match(await erase(...command), {
      exitCode: 5,
      output: /Cannot be masked: 1 event.*--skip-unreadable/s
    })
    t.match(await erase(...command, '--skip-unreadable'), {
      exitCode: 0,
      errors: /Warning: An erased value is also a tag value.*\n {2}address/,
      output: /Not erased: 1 event.*see the warnings/s
    })
    t.same(await contentsOf(client, tags), [{ email: ERASED }])
  }
)

t.test('the role that may erase can neither read nor notify by itself', async t => {
  const token = 'the-token-of-the-eraser'
  await administer('POST', '/v1/applications', {
    name: 'eraser',
    token,
    roles: [{ context: 'default', roles: ['TRANSFORM_ADMIN'] }]
  })
  const client = await connect({ servers: [server.address], token })
  t.teardown(() => client.close())
  await t.rejects(all(client.call(rpcs.Erasure.ListCopies, [{}])), { code: 'AXONIQ-1001' })
  t.match(await runInProcess(['erase', '-a', 'x', '--notify', '--dry-run', '-S', server.url, '-t', token]), {
    exitCode: 1,
    errors: /PUBLISH_EVENTS|APPEND_EVENT/
  })
})

t.test("an aggregate's fields are masked, and it is then loaded from its events", async t => {
  const { client, erase } = await createContext('fields')
  const data = { email: 'ada@fields.example', city: 'Delft' }
  await client.events.append([
    { type: 'Joined', data, aggregate: position('ada', 0) },
    { type: 'Ordered', data, aggregate: position('order-1', 0) }
  ])
  for (const id of ['ada', 'order-1'])
    await client.events.saveSnapshot({ type: 'State', data, aggregate: position(id, 0) })
  t.match(await erase('-a', 'ada', '--field', '$.email', '--yes'), {
    exitCode: 0,
    errors: /1 event and 1 snapshot.*snapshot 0 of aggregate order-1, whose events may hold it too/s
  })
  t.match(await all(client.events.aggregate('ada', { snapshot: true })), [
    { type: 'Joined', data: { email: ERASED, city: 'Delft' } }
  ])
  t.match(await erase('payloadData contains "ada@fields"', '--field', '$.email', '--yes'), { exitCode: 0 })
  t.same(filesWith(server.directory, data.email), [])
})
