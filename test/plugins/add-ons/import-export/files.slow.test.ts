import { once } from 'node:events'
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import t from 'tap'
import { BATCH_BYTES_MAX, BATCH_EVENTS_MAX } from '../../../../plugins/add-ons/import-export/event-log.js'
import { rpcs } from '../../../../src/client/entry.js'
import { Event } from '../../../../src/wire/generated/event.js'
import { encodeKeyValuePair, encodeMessage, wrapMessage } from '../../../../src/wire/index.js'
import { runInProcess, runMyelin } from '../../../support/command-line.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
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
const run = (...args: string[]) => runInProcess([...args, '-S', server.url])
const at = (file: string) => join(directory, file)
const read = (file: string) => readFileSync(at(file), 'utf8')
const tokensOf = (text: string) =>
  text
    .split('\n')
    .slice(0, -2)
    .map(line => JSON.parse(line).token)
const line = (token: number, id: string, sequence: number) =>
  JSON.stringify({ token, id: `${token}`, timestamp: 1, aggregate: { type: 'T', id, sequence } })
const end = (events: number) => JSON.stringify({ end: { events } })
const importLines = (context: string, lines: readonly string[], ...more: string[]) => {
  writeFileSync(at(`${context}.jsonl`), lines.join('\n'))
  return run('import', '-f', at(`${context}.jsonl`), '-c', context, ...more)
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
    t.has(await run('export', '-c', name, '-f', at(`${name}.out`)), { exitCode: 0 })
    t.match(await run('import', '-f', at(`${name}.out`), '-c', `${name}-copy`), {
      exitCode: 0,
      output: /verified \d+ events/
    })
    t.equal((await run('export', '-c', `${name}-copy`)).output, read(`${name}.out`))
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
  t.equal(statSync(at('classic.out')).mode & 0o077, 0, 'only the owner can read the file')
  t.match(await run('export', '-c', 'native', '-f', at('classic.out')), {
    exitCode: 1,
    errors: /already exists. Choose another name/
  })
})

t.test('parts of a context', async t => {
  const parts = await Context.create(t, server, 'parts')
  await parts.append(
    ...[0, 1, 2, 3, 4, 5].map(i => classicEvent('ab'[i % 2]!, i >> 1, { timestamp: START_MS + 60_000 * i }))
  )
  const exported = async (...args: string[]) => (await run('export', '-c', 'parts', ...args)).output
  t.same(tokensOf(await exported('--since', '2026-03-01T12:01Z', '--until', '2026-03-01T12:03Z')), [1, 2, 3])
  t.same(tokensOf((await run('export', '-c', 'mixed', '--tag', 'Order=b')).output), [3, 5, 11])
  t.equal(await exported('--since', '6'), `${end(0)}\n`)

  const [start, rest] = [await exported('--until', '2'), await exported('--since', '3')]
  t.match(await importLines('joined', [rest]), {
    exitCode: 1,
    errors: /cannot keep their tokens.*starts at token 3/
  })
  t.has(await importLines('joined', [start]), { exitCode: 0 })
  t.match(await importLines('joined', [rest]), { exitCode: 1, errors: /belong together.*--append/ })
  t.has(await importLines('joined', [rest], '--append'), { exitCode: 0 })
  t.equal((await run('export', '-c', 'joined')).output, await exported())
  t.match(await importLines('joined', [start + rest]), { exitCode: 0, output: /verified 6 events/ })

  t.match(await importLines('selected', [await exported('-a', 'a')]), {
    exitCode: 1,
    errors: /Line 2 .*must be 1, but is 2.*--renumber/
  })
  t.has(await importLines('selected', [await exported('-a', 'b')], '--renumber'), { exitCode: 0 })
  t.same(tokensOf((await run('export', '-c', 'selected', '-a', 'b')).output), [0, 1, 2])
  const ofMixed = (await run('export', '-c', 'mixed', '-a', 'a')).output
  t.match(await importLines('selected-dcb', [ofMixed], '--renumber'), {
    exitCode: 0,
    output: /verified 4 events/
  })
})

t.test('a bad file stores nothing from the bad line on', async t => {
  const good = [line(0, 'a', 0), '', line(1, 'a', 1)]
  t.match(await importLines('bad', [...good, '{"token":2', line(3, 'a', 3), end(4)]), {
    exitCode: 1,
    errors: /Line 4 of .*bad.jsonl is malformed: it is not valid JSON.*Nothing was written/
  })
  t.match(await importLines('bad', [...good, line(2, 'a', 3), line(3, 'b', 0), line(4, 'b', 0), end(5)]), {
    exitCode: 1,
    errors:
      /2 of the events .*token 2: aggregate a has the sequence number 3, but 2 comes next.*token 4: .*Nothing was written/s
  })
  t.notMatch((await run('contexts')).output, 'bad')
  t.has(await importLines('bad', [...good, end(2)]), { exitCode: 0 })
  t.match(await importLines('bad', [...good, '{"token":2}', line(3, 'a', 2), end(4)]), {
    exitCode: 1,
    errors: /Line 4 .*id is missing.*Nothing from that line on/
  })
  t.equal(await (await Context.open(t, server, 'bad')).head(), 2)
})

t.test('a file that lacks events is refused, unless that is allowed', async t => {
  const lines = read('tagged.out').trimEnd().split('\n')
  const damaged = {
    'cut between lines': lines.slice(0, 2),
    'cut within a line': [lines[0]!, lines[1]!.slice(0, -1)],
    'cut within the end record': [...lines.slice(0, 3), end(3).slice(0, -1)],
    'without its last event': [...lines.slice(0, 2), end(3)],
    'followed by a cut export': [lines[0]!, end(1), lines[1]!]
  }
  const refusal = { exitCode: 1, errors: /may be incomplete.*--allow-incomplete. Nothing was written/ }
  for (const [name, rest] of Object.entries(damaged)) t.match(await importLines('cut', rest), refusal, name)
  t.match(await importLines('cut', lines.slice(0, 2), '--allow-incomplete'), {
    exitCode: 0,
    output: /Warning: .* has no end record.*verified 2 events/s
  })
})

t.test('an import resumes from a pipe, and both commands print JSON', async t => {
  const { output } = await run('export', '-c', 'tagged', '-f', '-')
  const args = ['import', '-f', '-', '-c', 'cut', '-o', 'json', '-S', server.url]
  // The empty lines make the input span several chunks.
  const piped = await runMyelin(args, directory, '\n'.repeat(300_000) + output)
  t.match(JSON.parse(piped.output), {
    dryRun: false,
    contexts: [
      { context: 'cut', dcb: true, nextToken: 3, newEvents: 1, verifiedEvents: 3, sha256: /^\w{64}$/ }
    ]
  })
  const file = at('cut.out')
  const exported = await run('export', '-c', 'cut', '-f', file, '-o', 'json')
  t.strictSame(JSON.parse(exported.output), { context: 'cut', file, events: 3 })
  t.equal(read('cut.out'), output)
})

t.test('events whose added tags outgrow a batch are all exported, once', async t => {
  const context = await Context.open(t, server, 'cut', true)
  const tag = Array.from({ length: 10 }, (_, i) => ({ key: Buffer.of(i), value: Buffer.alloc(60_000, 'x') }))
  for (const sequence of [0, 1]) await context.call(rpcs.DcbEventStore.AddTags, { sequence, tag })
  const events = await context.call(rpcs.EventExport.Read, { toToken: 99, withTags: true })
  t.same(
    events.map(({ token, tag }) => `${token}: ${tag.length} tags`),
    ['0: 11 tags', '1: 11 tags', '2: 1 tags']
  )
})

const partialOf = (file: string) => readdirSync(directory).find(name => name.startsWith(`${file}.`))

/** Starts an export, and resolves once `isStalled` holds. The export gets no response from the server for as long as it does. */
async function stalledExport(
  args: readonly string[],
  isStalled: (receivedBytes: number) => boolean
): Promise<RunningCommand> {
  let receivedBytes = 0
  async function* stall(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      await until('the export may continue', () => !isStalled(receivedBytes))
      receivedBytes += chunk.length
      yield chunk
    }
  }
  const proxy = createServer({ noDelay: true }, socket => {
    const node = connect({ host: '127.0.0.1', port: server.grpcPort, noDelay: true })
    pipeline(node, stall, socket).catch(() => {})
    pipeline(socket, node).catch(() => {})
  })
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening')
  const grpc = `127.0.0.1:${(proxy.address() as AddressInfo).port}`
  const command = new RunningCommand(directory, ...args, '-S', server.url, '--grpc', grpc)
  await command.until('it stalls', () => isStalled(receivedBytes))
  return command
}

t.test('an interrupted export resumes', async t => {
  const count = 2 * BATCH_EVENTS_MAX + 10
  const many = await Context.create(t, server, 'many', true)
  await many.appendTagged(
    ...Array.from({ length: count }, (_, i) => ({
      id: `${i}`,
      name: 'E',
      tags: [`n=${i}`],
      payloadBytes: 500
    }))
  )
  const partial = () => partialOf('many.out')
  const args = ['export', '-c', 'many', '-f', at('many.out')]
  let hasExited = false
  const command = await stalledExport(args, bytes => !hasExited && bytes > 1.5 * BATCH_BYTES_MAX)
  await command.until('a batch is written', () => read(partial()!) !== '')
  t.match(await command.signal('SIGINT'), { exitCode: 1, errors: /Interrupted. Run the same command again/ })
  hasExited = true
  const marked = read(partial()!).replace('"name":"E"', '"name":"M"')
  writeFileSync(at(partial()!), marked)
  truncateSync(at(partial()!), marked.length - 5)
  t.match(await run(...args), { exitCode: 0, output: /Exported 4,010 events/ })
  t.same(tokensOf(read('many.out')), [...Array(count).keys()])
  t.match(read('many.out'), '"name":"M"', 'the earlier lines are kept')
  t.ok(read('many.out').endsWith(`${end(count)}\n`), 'the end record counts the events of both runs')
  t.equal(partial(), undefined)
})

t.test(
  'an export neither shares its file with another, nor replaces one that is created meanwhile',
  async t => {
    const args = ['export', '-c', 'tagged', '-f', at('twice.out')]
    const partial = () => partialOf('twice.out')
    let isReleased = false
    const slow = await stalledExport(args, () => !isReleased && partial() !== undefined)
    t.has(await run(...args), { exitCode: 0 })
    t.equal(read('twice.out'), read('tagged.out'))

    writeFileSync(at('twice.out'), 'other events')
    isReleased = true
    t.match(await slow.finished, { exitCode: 1, errors: /was created during the export/ })
    t.equal(read('twice.out'), 'other events')
    t.equal(read(partial()!), read('tagged.out'), 'its own file is complete')

    rmSync(at('twice.out'))
    t.has(await run(...args), { exitCode: 0 })
    t.equal(read('twice.out'), read('tagged.out'), 'resuming a complete file adds no second end record')
    t.equal(partial(), undefined)
  }
)
