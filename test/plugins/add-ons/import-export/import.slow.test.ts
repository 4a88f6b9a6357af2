import { once } from 'node:events'
import t, { type Test } from 'tap'
import { rpcs } from '../../../../src/client/entry.js'
import { runInProcess } from '../../../support/command-line.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import {
  Context,
  classicEvent,
  createMixedContext,
  RunningCommand,
  START_MS,
  startServer,
  withoutAppendAt
} from './fixture.js'
import { startOldServer } from './old-server.js'

const directory = testDirectory(t)
const [source, target] = await Promise.all([
  // The low limit makes the search for snapshots fail, as it does with very many of them.
  startServer(t, { checkout: withoutAppendAt(), properties: { 'myelin.search.rows-max': '10' } }),
  startServer(t, {
    properties: {
      'axoniq.axonserver.max-events-per-transaction': '300',
      'axoniq.axonserver.max-message-size': '2MB'
    }
  })
])
const argumentsFor = (context: string, more: string[]) => [
  'import',
  '--from',
  source.address,
  '-S',
  target.url,
  '-c',
  context,
  ...more
]
const runImport = (context: string, ...more: string[]) => runInProcess(argumentsFor(context, more))
const startImport = (context: string, ...more: string[]) =>
  new RunningCommand(directory, ...argumentsFor(context, more))
const targetContexts = async () =>
  ((await (await fetch(`${target.url}/v1/public/context`)).json()) as { context: string }[]).map(
    ({ context }) => context
  )
const numbered = (count: number, from = 0) =>
  Array.from({ length: count }, (_, i) =>
    classicEvent('', 0, { messageIdentifier: `${from + i}`, timestamp: START_MS + 1000 * (from + i) })
  )
const snapshotsOf = (context: Context, aggregateId: string) =>
  context.call(rpcs.EventStore.ListAggregateSnapshots, { aggregateId, maxSequence: 1000 })

async function assertCopied(t: Test, original: Context, name: string): Promise<Context> {
  const copy = await Context.open(t, target, name, original.isDcb)
  t.strictSame(await copy.views(), await original.views(), 'every API presents the same events')
  return copy
}

t.test('a classic context keeps its events, snapshots and persistent streams', async t => {
  const orders = await Context.create(t, source, 'orders')
  await orders.append(
    ...numbered(700),
    classicEvent('a', 0),
    classicEvent('a', 1),
    classicEvent('b', 0),
    classicEvent('a', 2)
  )
  for (const [id, sequence] of [
    ['a', 1],
    ['a', 2],
    ['b', 0]
  ] as const)
    await orders.call(rpcs.EventStore.AppendSnapshot, classicEvent(id, sequence))
  const blank = classicEvent('a', 0, { payload: { type: 'empty', revision: '', data: Buffer.alloc(0) } })
  await orders.call(rpcs.EventStore.AppendSnapshot, blank)
  const sequencingPolicy = { policyName: 'SequentialPolicy', parameter: [] }
  const initializationProperties = {
    segments: 2,
    initialPosition: 17,
    sequencingPolicy,
    filter: 'token > 3',
    streamName: 'Mail'
  }
  await orders.call(rpcs.PersistentStreamService.CreateStream, { streamId: 'mail', initializationProperties })

  t.match(await runImport('orders', '--dry-run'), {
    exitCode: 0,
    output: /704 events.*will be created.*scheduled events.*Nothing was written/s
  })
  t.notOk((await targetContexts()).includes('orders'))

  t.match(await runImport('orders'), {
    exitCode: 0,
    output:
      /verified 704 events.*SHA-256 [\da-f]{64}.*verified 3 snapshots.*mail continues at token 17\..*To switch over.*To go back.*--from TARGET/s
  })
  const copy = await assertCopied(t, orders, 'orders')
  for (const id of ['a', 'b'])
    t.strictSame(
      await snapshotsOf(copy, id),
      (await snapshotsOf(orders, id)).filter(({ payload }) => payload!.type !== 'empty')
    )
  // Each leader samples the times on its own, so they are not part of the copy.
  const streams = async (context: Context) =>
    (await context.call(rpcs.PersistentStreamService.ListStreams, {})).map(stream => ({
      ...stream,
      progress: { ...stream.progress, lagMs: undefined, advancedAtMs: undefined }
    }))
  t.strictSame(await streams(copy), await streams(orders))

  await orders.append(classicEvent('b', 1))
  await orders.call(rpcs.PersistentStreamService.ResetStream, {
    streamId: 'mail',
    options: { type: { $case: 'position', value: 705 } }
  })
  t.match(await runImport('orders'), {
    exitCode: 0,
    output: /already has 704 of them.*verified 705 events.*continues at token 705/s
  })
  t.strictSame(await streams(copy), await streams(orders), 'a second run moves the stream forward')
  await orders.call(rpcs.PersistentStreamService.DeleteStream, { streamId: 'mail' })
  const changed = { ...initializationProperties, initialPosition: 3, filter: '' }
  await orders.call(rpcs.PersistentStreamService.CreateStream, {
    streamId: 'mail',
    initializationProperties: changed
  })
  const command = startImport('orders', '--follow')
  await command.following()
  command.closeOutput()
  t.has(await command.signal('SIGINT'), { exitCode: 0 })
  t.strictSame(
    await streams(copy),
    await streams(orders),
    'the stream also moves back and changes, even if nobody reads the output'
  )
  await t.resolves(copy.append(classicEvent('a', 3)), 'the aggregates continue')
  t.match(await runImport('orders'), {
    exitCode: 1,
    errors:
      /has other events: its event 705 .*target is ahead.*\(1 event\):\n {2}705 .*Order a #3\nKeep both.*Nothing was written/s
  })
})

t.test('a converted context keeps the sequence numbers and tags of every form of event', async t => {
  const mixed = await createMixedContext(t, source, 'mixed')
  t.match(await runImport('mixed'), {
    exitCode: 0,
    output: /DCB snapshots.*verified 12 events.*verified 1 snapshot/s
  })
  const copy = await assertCopied(t, mixed, 'mixed')
  for (const aggregateId of ['a', 'b', 'c'])
    for (const allowSnapshots of [false, true]) {
      const read = (context: Context) =>
        context.call(rpcs.EventStore.ListAggregateEvents, { aggregateId, allowSnapshots })
      t.strictSame(await read(copy), await read(mixed))
    }
  await mixed.call(rpcs.DcbEventStore.RemoveTags, {
    sequence: 11,
    tag: [{ key: Buffer.from('Order'), value: Buffer.from('b') }]
  })
  t.match(await runImport('mixed'), { exitCode: 0, output: /The tags of 1 event were updated/ })
  t.strictSame((await copy.views()).tags, (await mixed.views()).tags)
})

t.test('the way back copies the new events to a server that has only the public protocol', async t => {
  const args = ['import', '--from', target.address, '-S', source.url, '-c']
  const mixed = await Context.open(t, target, 'mixed', true)
  await mixed.append(classicEvent('a', 7), classicEvent('d', 0), classicEvent('a', 8))
  await mixed.appendTagged({ id: 'late', name: 'Paid', tags: ['Order=d'] })
  t.match(await runInProcess([...args, 'orders,mixed']), {
    exitCode: 0,
    output: /The copy is complete/,
    errors: /cannot be conditional/
  })
  for (const [name, isDcb] of [
    ['orders', false],
    ['mixed', true]
  ] as const) {
    const [original, copy] = await Promise.all(
      [source, target].map(server => Context.open(t, server, name, isDcb))
    )
    t.strictSame(await original!.views({ isExact: false }), await copy!.views({ isExact: false }))
  }
})

t.test('imports that run at the same time store each event once, even without sequence numbers', async t => {
  const create = async (name: string, isDcb: boolean) => ({
    original: await Context.create(t, source, name, isDcb),
    copy: await Context.create(t, target, name, isDcb)
  })
  const [classic, dcb] = [await create('racing', false), await create('racing-dcb', true)]
  const racing = [1, 2, 3].map(() => startImport('racing,racing-dcb', '--follow'))
  const signalAll = (signal: NodeJS.Signals) => Promise.all(racing.map(command => command.signal(signal)))
  await Promise.all(racing.map(command => command.following()))
  // The three resume together, and each finds many transactions to copy, so they overlap.
  void signalAll('SIGSTOP')
  await classic.original.append(...numbered(process.env.CI_FULL === '1' ? 20_000 : 3000))
  await dcb.original.appendTagged(
    ...Array.from({ length: 700 }, (_, i) => ({ id: `${i}`, name: 'E', tags: [`n=${i}`] }))
  )
  void signalAll('SIGCONT')
  for (const outcome of await signalAll('SIGINT')) t.match(outcome, { exitCode: 0, output: /To switch over/ })
  for (const { original, copy } of [classic, dcb])
    t.ok(
      JSON.stringify(await copy.views()) === JSON.stringify(await original.views()),
      'every API presents the same events'
    )
})

t.test('a following import stops when somebody else writes to the target', async t => {
  const original = await Context.create(t, source, 'intruded')
  await original.append(...numbered(3))
  const command = startImport('intruded', '--follow')
  await command.following()
  const copy = await Context.open(t, target, 'intruded')
  await copy.append(classicEvent('intruder', 0))
  await original.append(...numbered(3, 3))
  t.match(await command.finished, {
    exitCode: 1,
    errors: /Somebody else has written to context intruded .*its event 3 is not/
  })
  t.equal(await copy.head(), 4)
})

t.test('a following import notices that the source has been recreated', async t => {
  await (await Context.create(t, source, 'recreated')).append(...numbered(3))
  const command = startImport('recreated', '--follow')
  await command.following()
  void command.signal('SIGSTOP')
  await fetch(`${source.url}/v1/context/recreated`, { method: 'DELETE' })
  await until('the context can be created again', () =>
    Context.create(t, source, 'recreated').then(Boolean, () => false)
  )
  await (await Context.open(t, source, 'recreated')).append(...numbered(5, 100))
  t.match(await command.signal('SIGCONT'), {
    exitCode: 1,
    errors:
      /Event 2 has changed in context recreated.*diverged at token 0.*\(5 events\).*\(3 events\).*Keep both/s
  })
})

t.test('the import advises against the switch-over while the source receives events', async t => {
  const original = await Context.create(t, source, 'busy')
  const command = startImport('busy', '--follow')
  await command.following()
  let isFinished = false
  const finished = command.signal('SIGINT').finally(() => (isFinished = true))
  while (!isFinished) await original.append(...numbered(1))
  t.match(await finished, { exitCode: 1, errors: /still receiving events.*Do not switch over yet/ })
  isFinished = false
  const single = runImport('busy').finally(() => (isFinished = true))
  while (!isFinished) await original.append(...numbered(1))
  t.match(await single, { exitCode: 1, errors: /still receiving events/ }, 'also without --follow')
})

for (const isDcb of [false, true])
  t.test(
    `a deadline that is left in the source makes ${isDcb ? 'DCB' : 'classic'} sides diverge`,
    async t => {
      const name = `deadline-${isDcb}`
      const write = (context: Context, count: number, id: string) =>
        isDcb
          ? context.appendTagged(
              ...numbered(count).map((_, i) => ({ id: `${id}${i}`, name: 'Ordered', tags: [`Order=${id}`] }))
            )
          : context.append(...numbered(count).map((_, i) => classicEvent(id, i)))
      const event = classicEvent('', 0, {
        payload: { type: 'Overdue', revision: '', data: Buffer.from('{}') }
      })
      const goBack = (...more: string[]) =>
        runInProcess(['import', '--from', target.address, '-S', source.url, '-c', name, ...more])
      const original = await Context.create(t, source, name, isDcb)
      await write(original, 105, 'early')
      t.match(await runImport(name), {
        exitCode: 0,
        output: /1\. Cancel the scheduled events .* in the source/
      })
      const copy = await Context.open(t, target, name, isDcb)
      await write(copy, 130, 'late')
      await original.call(rpcs.EventScheduler.ScheduleEvent, { instant: Date.now(), event })
      await until('the deadline is published', async () => (await original.head()) === 106)

      for (const { exitCode, errors } of [await runImport(name), await goBack()]) {
        t.equal(exitCode, 1)
        t.match(errors, /diverged at token 105.*Keep both sides.*Nothing was written/s)
        t.match(errors, /at \S+ \(1 event\):\n {2}105 .*Overdue/)
        t.match(errors, /\(130 events\):\n {2}105 .*late.*\n(.*\n){19} {2}and 110 more/)
        t.notMatch(errors, /delet/i)
      }
      t.same([await original.head(), await copy.head()], [106, 235])
      t.match(
        await runInProcess([
          'export',
          '--from',
          source.address,
          '-S',
          target.url,
          '-c',
          name,
          '--since',
          '105'
        ]),
        {
          exitCode: 0,
          output: /^\{"token":105,.*Overdue.*\n\{"end":\{"events":1\}\}\n$/
        }
      )
      t.match(
        await goBack('--into', `${name}-2`),
        { exitCode: 0, output: /verified 235 events/ },
        'the remedy of the guide works'
      )
    }
  )

t.test('a write to a context that was verified earlier in the run prevents the switch-over', async t => {
  await (await Context.create(t, source, 'overtaken')).append(...numbered(1))
  const command = startImport('overtaken')
  await command.until('the context is verified', () => command.output.includes('verified 1 event'))
  void command.signal('SIGSTOP')
  await (await Context.open(t, target, 'overtaken')).append(classicEvent('intruder', 0))
  t.match(await command.signal('SIGCONT'), { exitCode: 1, errors: /Somebody else has written/ })
})

t.test('an application that is still working through a stream prevents the switch-over', async t => {
  const original = await Context.create(t, source, 'lagging')
  await original.append(...numbered(1))
  const stopped = new AbortController()
  let isHandling = false
  const handle = async () => {
    isHandling = true
    await once(stopped.signal, 'abort')
  }
  const subscription = original.client.events.subscribe('mail', handle, { signal: stopped.signal })
  await until('the application has the event', () => isHandling)
  t.match(await runImport('lagging'), {
    exitCode: 1,
    errors: /stream mail .*still consuming it in the source/
  })
  stopped.abort()
  await subscription
})

t.test('a source that does not tell its contexts apart, or does not list them', async t => {
  await (await Context.open(t, source, 'default')).append(...numbered(2))
  const run = async (options: Parameters<typeof startOldServer>[2], line: string) =>
    runInProcess([...line.split(' '), '--from', await startOldServer(t, source, options), '-S', target.url])
  const oneStore = { contextOf: () => 'default' }
  for (const line of ['import -c default,billing', 'import -c billing --into other', 'export -c billing'])
    t.match(await run(oneStore, line), { exitCode: 1, errors: /one event store under every name/ }, line)
  t.match(
    await run({ ...oneStore, hiccups: 1 }, 'import -c billing --dry-run'),
    { exitCode: 1, errors: /one event store under every name/ },
    'a passing failure does not hide that'
  )
  t.notOk((await targetContexts()).includes('billing'))
  t.match(await run(oneStore, 'import --into billing'), { exitCode: 0, output: /verified 2 events/ })

  t.match(await run({}, 'import'), { exitCode: 1, errors: /does not list its contexts.*with -c/ })
  await Context.create(t, source, 'blank')
  const unknownIsEmpty = { contextOf: (name: string) => (name === 'real' ? 'default' : 'blank') }
  t.match(await run(unknownIsEmpty, 'import -c real --dry-run'), { exitCode: 0 })
  t.match(await run(unknownIsEmpty, 'import -c misspelt --dry-run'), { exitCode: 1 })
  t.match(await run(unknownIsEmpty, 'import --dry-run'), {
    exitCode: 1,
    errors: /does not list its contexts/
  })
  const secretive = {
    ...oneStore,
    failing: [rpcs.DcbEventStore.GetHead, rpcs.PersistentStreamService.ListStreams]
  }
  t.match(await run(secretive, 'import --into billing'), {
    exitCode: 1,
    errors: /persistent streams were not copied.*no tags were copied.*--allow-incomplete/s
  })
  t.match(await run(secretive, 'import --into billing --allow-incomplete'), {
    exitCode: 0,
    output: /Warning: billing: no tags were copied.*except for the warnings/s
  })
})

t.test('a source with several contexts needs -c or --all', async t => {
  await Context.create(t, source, 'second')
  const run = (...more: string[]) =>
    runInProcess(['import', '--from', source.address, '-S', target.url, '--dry-run', ...more])
  t.match(await run(), { exitCode: 1, errors: /has the contexts .*second.*--all/ })
  t.notMatch((await run('--all')).errors, '--all')
})

t.test('--until recovers to a point in time, and shows the cut', async t => {
  const original = await Context.create(t, source, 'history')
  await original.append(
    classicEvent('a', 0, { timestamp: START_MS - 1 }),
    ...numbered(20),
    classicEvent('a', 1, { timestamp: START_MS + 99_000 })
  )
  for (const sequence of [0, 1])
    await original.call(rpcs.EventStore.AppendSnapshot, classicEvent('a', sequence))
  for (const [into, cut] of [
    ['by-token', '10'],
    ['by-time', '2026-03-01T13:00:09+01:00']
  ] as const) {
    t.match(await runImport('history', '--into', into, '--until', cut), {
      exitCode: 0,
      output:
        /\n {2}10 {2}2026-03-01T12:00:09.000Z {2}Happened\n.*from token 11 on are left out.*\n {2}11 .*may split a transaction.*verified 1 snapshot/s
    })
    const copy = await Context.open(t, target, into)
    t.strictSame(await copy.views(), await original.views({ count: 11 }))
  }
  t.match(await runImport('history', '--into', 'by-token', '--until', '5'), {
    exitCode: 1,
    errors: /up to token 10, which is after the cut/
  })
  const local = await runInProcess([
    'import',
    '-S',
    target.url,
    ...'-c by-token --into local --until 0'.split(' ')
  ])
  t.match(
    local,
    { exitCode: 1, errors: /myelin recover-context -c by-token/ },
    'a Myelin source has a better way'
  )
})

t.test('an event that the target refuses is named, and all before it are stored', async t => {
  const original = await Context.create(t, source, 'large')
  await original.append(
    ...numbered(9),
    classicEvent('x', 0, { payload: { type: 'Scan', revision: '', data: Buffer.alloc(3_000_000) } })
  )
  t.match(await runImport('large'), {
    exitCode: 1,
    errors: /Cannot store event 9 .*AXONIQ-2001.*run the command again/
  })
  t.equal(await (await Context.open(t, target, 'large')).head(), 9)
})

t.test('the verification finds an event that has changed since it was copied', async t => {
  const original = await Context.create(t, source, 'changed')
  await original.append(...numbered(300))
  const command = startImport('changed', '--follow')
  await command.following()
  const service = rpcs.EventTransformationService
  const [transformationId] = await original.call(service.StartTransformation, {})
  const request = { $case: 'deleteEvent', value: { token: 150 } } as const
  for await (const _ of original.client.call(service.TransformEvents, [
    { transformationId, sequence: 0, request }
  ]))
    break
  await original.call(service.ApplyTransformation, { transformationId, lastSequence: 0 })
  await until(
    'the transformation is applied',
    async () => (await original.call(service.Transformations, {}))[0]!.state === 3
  )
  t.match(await command.signal('SIGINT'), { exitCode: 1, errors: /source was transformed during the import/ })
  await original.append(...numbered(1, 300))
  t.match(await runImport('changed'), {
    exitCode: 1,
    errors: /Verification failed: event 150 .*Later events agree.*\(1 event\):\n {2}150 /s
  })
  t.equal(
    await (await Context.open(t, target, 'changed')).head(),
    300,
    'nothing is appended to such a target'
  )
})

t.test('bad requests are refused before anything is written', async t => {
  await (await Context.create(t, source, 'fine')).append(...numbered(2))
  await Context.create(t, source, 'other-kind', true)
  await Context.create(t, target, 'other-kind')
  const before = await targetContexts()
  const refused = async (pattern: RegExp, outcome: ReturnType<typeof runImport>, exitCode = 1) =>
    t.match(await outcome, { exitCode, errors: pattern })
  await refused(/is classic. Convert it.*Nothing was written/, runImport('fine,other-kind'))
  await refused(/Cannot connect to context missing/, runImport('fine,missing'))
  await refused(/apply to one context/, runImport('fine,other-kind', '--into', 'x'))
  await refused(/--context must not be empty/, runImport(''), 64)
  await refused(/--until must not be empty/, runImport('fine', '--until', ''), 64)
  await refused(/not a valid name/, runImport('fine', '--into', '_admin'))
  await refused(/--until 2 is outside .*tokens 0 to 1/, runImport('fine', '--until', '2'))
  await refused(/a time with its zone/, runImport('fine', '--until', '2026-02-30T12:00Z'), 64)
  await refused(
    /both context default/,
    runInProcess(['import', '-S', target.url, '--from', target.address, '-c', 'default'])
  )
  t.strictSame(await targetContexts(), before)
})
