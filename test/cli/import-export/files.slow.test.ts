import { readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Event } from '../../../src/wire/generated/event.js'
import { encodeKeyValuePair, encodeMessage, wrapMessage } from '../../../src/wire/index.js'
import { myelin } from '../../support/command-line.js'
import { testDirectory } from '../../support/test-directory.js'
import {
  Context,
  classicEvent,
  createMixedContext,
  RunningCommand,
  START_MS,
  startServer
} from './fixture.js'

const directory = testDirectory(t)
const server = await startServer(t)
const run = (...args: string[]) => myelin(directory, ...args, '-S', server.url)
const read = (file: string) => readFileSync(join(directory, file), 'utf8')
const tokensOf = (text: string) =>
  text
    .split('\n')
    .slice(0, -1)
    .map(line => JSON.parse(line).token)
const line = (token: number, id: string, sequence: number) =>
  JSON.stringify({ token, id: `${token}`, timestamp: 1, aggregate: { type: 'T', id, sequence } })
const importLines = (context: string, lines: readonly string[], ...more: string[]) => {
  writeFileSync(join(directory, `${context}.jsonl`), lines.join('\n'))
  return run('import', '-f', `${context}.jsonl`, '-c', context, ...more)
}

t.test('export, import and export again give the same bytes', async t => {
  const classic = await Context.create(t, server, 'classic')
  const withMetadata = (event: Event, key: string, value: number[]) =>
    Buffer.concat([
      encodeMessage(Event, event),
      wrapMessage(7, encodeKeyValuePair(Buffer.from(key), Buffer.from(value)))
    ])
  await classic.append(
    classicEvent('a', 0, { payload: { type: 'Binary', revision: '1', data: Buffer.from([0xff, 0, 0x0a]) } }),
    withMetadata(classicEvent('a', 1), 'largest', [16, 0xfe, ...Array(8).fill(0xff), 1]),
    withMetadata(classicEvent('', 0, { payload: undefined }), 'negative zero', [
      33,
      ...Array(7).fill(0),
      0x80
    ]),
    Buffer.concat([encodeMessage(Event, classicEvent('b', 0)), wrapMessage(99, Buffer.from('unknown field'))])
  )
  const native = await Context.create(t, server, 'native', true)
  await native.append(classicEvent('a', 0))
  await native.append(classicEvent('b', 0))
  await native.appendTagged({ id: '2', name: 'Paid', tags: ['Order=a'] })
  const tagged = await Context.create(t, server, 'tagged', true)
  await tagged.appendTagged(
    ...['a=1', 'a=1', 'b=2'].map((tag, i) => ({ id: `${i}`, name: 'E', tags: [tag], payloadBytes: 1 }))
  )
  const mixed = await createMixedContext(t, server, 'mixed')
  for (const [name, original] of Object.entries({ classic, native, tagged, mixed })) {
    t.has(await run('export', '-c', name, '-f', `${name}.out`), { exitCode: 0 })
    t.match(await run('import', '-f', `${name}.out`, '-c', `${name}-copy`), {
      exitCode: 0,
      stdout: /verified \d+ events/
    })
    t.equal((await run('export', '-c', `${name}-copy`)).stdout, read(`${name}.out`))
    const copy = await Context.open(t, server, `${name}-copy`, original.isDcb)
    t.strictSame(await copy.views({ isExact: false }), await original.views({ isExact: false }))
  }
  t.match(
    read('classic.out'),
    /"largest":\{"integer":"9223372036854775807"\}.*"negative zero":\{"double":"-0"\}.*"protobuf"/s
  )
  t.has(
    await run('import', '-c', 'classic', '--into', 'classic-copy'),
    { exitCode: 0 },
    'the copy matches the original'
  )
  t.notMatch(read('tagged.out'), 'aggregate', 'tagged events stay tagged')
  t.equal(statSync(join(directory, 'classic.out')).mode & 0o077, 0, 'only the owner can read the file')
  t.match(await run('export', '-c', 'native', '-f', 'classic.out'), { exitCode: 1, stderr: /already exists/ })
})

t.test('parts of a context', async t => {
  const parts = await Context.create(t, server, 'parts')
  await parts.append(
    ...[0, 1, 2, 3, 4, 5].map(i => classicEvent('ab'[i % 2]!, i >> 1, { timestamp: START_MS + 60_000 * i }))
  )
  const exported = async (...args: string[]) => (await run('export', '-c', 'parts', ...args)).stdout
  t.same(tokensOf(await exported('--since', '2026-03-01T12:01Z', '--until', '2026-03-01T12:03Z')), [1, 2, 3])
  t.same(tokensOf((await run('export', '-c', 'mixed', '--tag', 'Order=b')).stdout), [3, 5, 11])
  t.equal(await exported('--since', '6'), '')

  const [start, rest] = [await exported('--until', '2'), await exported('--since', '3')]
  t.match(await importLines('joined', [rest]), {
    exitCode: 1,
    stderr: /cannot keep their tokens.*starts at token 3/
  })
  t.has(await importLines('joined', [start]), { exitCode: 0 })
  t.match(await importLines('joined', [rest]), { exitCode: 1, stderr: /belong together.*--append/ })
  t.has(await importLines('joined', [rest], '--append'), { exitCode: 0 })
  t.equal((await run('export', '-c', 'joined')).stdout, start + rest)

  t.match(await importLines('selected', [await exported('-a', 'a')]), {
    exitCode: 1,
    stderr: /Line 2 .*must be 1, but is 2.*--renumber/
  })
  t.has(await importLines('selected', [await exported('-a', 'b')], '--renumber'), { exitCode: 0 })
  t.same(tokensOf((await run('export', '-c', 'selected', '-a', 'b')).stdout), [0, 1, 2])
  const ofMixed = (await run('export', '-c', 'mixed', '-a', 'a')).stdout
  t.match(await importLines('selected-dcb', [ofMixed], '--renumber'), {
    exitCode: 0,
    stdout: /verified 4 events/
  })
})

t.test('a bad file stores nothing from the bad line on', async t => {
  const good = [line(0, 'a', 0), '', line(1, 'a', 1)]
  t.match(await importLines('bad', [...good, '{"token":2', line(3, 'a', 3)]), {
    exitCode: 1,
    stderr: /Line 4 of bad.jsonl is malformed: it is not valid JSON.*Nothing was written/
  })
  t.match(await importLines('bad', [...good, line(2, 'a', 3), line(3, 'b', 0), line(4, 'b', 0)]), {
    exitCode: 1,
    stderr:
      /2 of the events .*token 2: aggregate a has the sequence number 3, but 2 comes next.*token 4: .*Nothing was written/s
  })
  t.notMatch((await run('contexts')).stdout, 'bad')
  t.has(await importLines('bad', good), { exitCode: 0 })
  t.match(await importLines('bad', [...good, '{"token":2}', line(3, 'a', 2)]), {
    exitCode: 1,
    stderr: /Line 4 .*id is missing.*Nothing from that line on/
  })
  t.equal(await (await Context.open(t, server, 'bad')).head(), 2)
})

t.test('an interrupted export resumes', async t => {
  const count = 6000
  const many = await Context.create(t, server, 'many', true)
  await many.appendTagged(
    ...Array.from({ length: count }, (_, i) => ({ id: `${i}`, name: 'E', tags: [`n=${i}`] }))
  )
  const partial = () => readdirSync(directory).find(name => name.endsWith('.partial'))
  const args = ['export', '-c', 'many', '-f', 'many.out']
  const command = new RunningCommand(directory, ...args, '-S', server.url)
  await command.until('some events are written', () => partial() !== undefined && read(partial()!) !== '')
  t.match(await command.signal('SIGINT'), { exitCode: 1, stderr: /Interrupted. Run the same command again/ })
  const marked = read(partial()!).replace('"name":"E"', '"name":"M"')
  writeFileSync(join(directory, partial()!), marked)
  truncateSync(join(directory, partial()!), marked.length - 5)
  t.match(await run(...args), { exitCode: 0, stdout: /Exported 6,000 events/ })
  t.same(tokensOf(read('many.out')), [...Array(count).keys()])
  t.match(read('many.out'), '"name":"M"', 'the earlier lines are kept')
  t.equal(partial(), undefined)

  await Promise.all([1, 2].map(() => run('export', '-c', 'many', '-f', 'twice.out')))
  t.equal(tokensOf(read('twice.out')).length, count, 'two exports do not write to one file')

  const late = new RunningCommand(directory, 'export', '-c', 'many', '-f', 'taken.out', '-S', server.url)
  await late.until('the export has started', () =>
    readdirSync(directory).some(name => name.startsWith('taken.out.'))
  )
  writeFileSync(join(directory, 'taken.out'), 'other events')
  t.match(await late.finished, { exitCode: 1, stderr: /was created during the export/ })
  t.equal(read('taken.out'), 'other events')
})
