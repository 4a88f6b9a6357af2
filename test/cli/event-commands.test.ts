import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { rpcs } from '../../src/client/entry.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'

const server = await testServer(t, { properties: { 'axoniq.axonserver.devmode.enabled': true } })
const { client } = server
const myelin = (...args: string[]) => runInProcess([...args, '-S', server.url])

await t.test('append stores the payload as given, and numbers the events of an aggregate', async t => {
  const payload = '{"amount":12.50,"id":12345678901234567890}'
  t.match(
    await myelin(
      'append',
      'Placed',
      payload,
      '-a',
      'o1',
      '--aggregate-type',
      'Order',
      '--metadata',
      'by=ada'
    ),
    {
      exitCode: 0,
      output: /^Appended Placed \S+ to Order o1 in context default/
    }
  )
  await runMyelin(
    ['append', 'Paid', '-f', '-', '-a', 'o1', '--revision', '2', '-S', server.url],
    undefined,
    '{raw'
  )
  for (const [args, errors] of [
    [['Paid', '-a', 'o1', '--sequence', '1'], /sequence/i],
    [['Paid', '-a', 'o2'], /has no events.*--aggregate-type/],
    [['Paid', '--tag', 'a=b'], /DCB/]
  ] as const)
    t.match(await myelin('append', ...args), { exitCode: 1, errors })
  t.match(await myelin('append', 'Paid', '{amount:1}'), { exitCode: 64, errors: /not valid JSON/ })
  const stored = []
  for await (const event of client.events.aggregate('o1'))
    stored.push({ ...event, text: event.bytes.toString() })
  t.has(stored, [
    { text: payload, metadata: { by: 'ada' } },
    { text: '{raw', version: '2', aggregate: { type: 'Order', sequence: 1 } }
  ])
  t.equal(await client.events.head(), 2)

  await myelin('register-context', '-c', 'courses', '--dcb')
  const { output } = await myelin(
    'append',
    '--tag',
    'c=1',
    '--tag',
    'c=2',
    'Opened',
    '{}',
    '-c',
    'courses',
    '--id',
    'e',
    '-o',
    'json'
  )
  t.same(JSON.parse(output), { id: 'e', token: 0 })
  t.match((await myelin('events', '-c', 'courses')).output, /c=1.*c=2.*Opened/)
  await myelin('append', '--tag', 'c=1', '--tag', 'c=22', 'Closed', '{}', '-c', 'courses')
  const types = async (...tags: string[]) =>
    (await myelin('events', '-c', 'courses', ...tags.flatMap(tag => ['--tag', tag]))).output.match(
      /Opened|Closed/g
    )
  t.same(
    [await types('c=1'), await types('c=2'), await types('c=1', 'c=22')],
    [['Opened', 'Closed'], ['Opened'], ['Closed']]
  )
  t.match(await myelin('events', '--tag', 'c'), { exitCode: 64, errors: /KEY=VALUE/ })
})

await t.test('streams are listed, reset, resized and deleted', async t => {
  const creation = rpcs.PersistentStreamService.CreateStream
  const initializationProperties = {
    segments: 2,
    streamName: '',
    filter: '',
    initialPosition: 0,
    sequencingPolicy: undefined
  }
  for await (const _ of client.call(creation, [{ streamId: 'mail', initializationProperties }]));
  t.match(
    (await runMyelin(['streams', '-S', server.url])).output,
    /^ID +Segments +Clients +Lag +Behind +Advanced +State +Parked +Filter\nmail +2 +0 +2 .* no client +0\n$/
  )
  t.match(await myelin('streams', 'skip', 'mail', '--yes'), { exitCode: 1, errors: /not known to be stuck/ })
  t.match(await myelin('streams', 'pause', 'mail'), { exitCode: 0 })
  t.match(await myelin('streams'), { output: /mail .* paused/ })
  t.match(await myelin('streams', 'reset', 'mail', '--to', 'head', '--yes'), { exitCode: 0 })
  t.match(await myelin('streams', 'resize', 'mail', '--segments', '3'), { output: /from 2 to 3/ })
  t.match((await myelin('streams', 'list', 'mail')).output, /^Segment.*\n(\d +1 +0 +-\n){3}$/)
  t.match(await myelin('streams', 'reset', 'mail', '--to', '2026-02-30T12:00Z', '--yes'), {
    exitCode: 64,
    errors: /--to must be/
  })
  t.match(await myelin('streams', 'delete', 'mail', '--to', 'head', '--yes'), {
    exitCode: 64,
    errors: /expected/
  })
  t.match(await myelin('streams', 'delete', 'mail', '--yes'), { exitCode: 0 })
  t.match(await myelin('streams', 'delete', 'mail', '--yes'), {
    exitCode: 1,
    errors: /no persistent stream mail/
  })
})

await t.test('events are exported, imported into another context, and erased there', async t => {
  const file = join(t.testdir(), 'events.jsonl')
  t.match(await myelin('export', '-f', file), { exitCode: 0, output: /^Exported 2 events/ })
  t.match(await myelin('import', '-f', file, '-c', 'copy'), { exitCode: 0, output: /verified 2 events/ })
  t.equal((await myelin('export', '-c', 'copy')).output, readFileSync(file, 'utf8'))
  t.match(await myelin('erase', '-c', 'copy', '-a', 'o1', '--yes'), {
    exitCode: 0,
    output: /^Erased 2 events/
  })
  t.notMatch((await myelin('export', '-c', 'copy')).output, /Placed|Paid/)
})

await t.test('diagnose reports on the node, without its events', async t => {
  const file = join(t.testdir(), 'report.json')
  t.match(await myelin('diagnose', file), { exitCode: 0 })
  const report = readFileSync(file, 'utf8')
  t.match(JSON.parse(report), { configuration: { 'axoniq.axonserver.devmode.enabled': 'true' } })
  t.notMatch(report, '12345678901234567890')
})

await t.test('purge-events empties the default context, in development mode only', async t => {
  t.match(await myelin('purge-events'), { exitCode: 0 })
  await until('the context is empty', async () => (await client.events.head()) === 0)
  t.match(await myelin('append', 'Placed', '-a', 'o1', '--aggregate-type', 'Order', '--sequence', '0'), {
    exitCode: 0
  })
  // Under an unknown context path, the node responds as it does without development mode.
  t.match(await runMyelin(['purge-events', '-S', `${server.url}/other`]), {
    exitCode: 148,
    errors: /devmode.enabled=true/
  })
})
