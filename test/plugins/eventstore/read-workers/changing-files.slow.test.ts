import { closeSync, openSync, readdirSync, readlinkSync, writeSync } from 'node:fs'
import t, { type Test } from 'tap'
import { TransformationState } from '../../../../src/wire/generated/event.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { EventClient } from '../../../support/event-client.js'
import { filesWith } from '../../../support/files-with.js'
import { becomes } from '../../../support/retry.js'
import { TransformationClient } from '../../../support/transformation-client.js'
import { until } from '../../../support/until.js'
import { EVENTS, eventAt, VerifiedReaders } from './verified-readers.js'

const EVENTS_PER_APPEND = 50
const nodes = new ClusterProcesses({
  'axoniq.axonserver.event.segment-size': '64KB',
  'myelin.event.tail-cache-size': '0',
  // Too small for all aggregates, so that workers keep reading some of them.
  'myelin.event.read-cache-size': '256KB',
  'myelin.event.read-workers': '2',
  // The readers acknowledge nothing, and a stream that counts as stalled sends only one event.
  'myelin.streams.stall-timeout': '1d',
  'myelin.checkpoint.interval': '200ms'
})
t.teardown(() => nodes.remove())
const [server] = await Promise.all([nodes.start('a'), nodes.start('b')])
await myelin('init-cluster')
await nodes.run('b', 'register-node', '-h', 'localhost', '-p', `${(await nodes.ports('a')).internal}`)

async function myelin(...args: string[]): Promise<void> {
  const { exitCode, output, errors } = await nodes.run('a', ...args)
  if (exitCode !== 0) throw new Error(`myelin ${args.join(' ')} failed: ${output}${errors}`)
}

/** Returns the sum of a metric's samples that have this label. */
async function metric(name: string, label = '', node = 'a'): Promise<number> {
  const response = await fetch(`${nodes.server(node).url}/actuator/prometheus?diagnostic=true`)
  const lines = (await response.text()).split('\n')
  return lines
    .filter(line => line.startsWith(`${name}{`) && line.includes(label))
    .reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0)
}

async function fill(context: string, version: number, from = 0, to = EVENTS): Promise<void> {
  const client = new EventClient(server.address, context)
  await becomes(`${context} is served`, () => client.lastToken(), from - 1)
  for (let token = from; token < to; token += EVENTS_PER_APPEND)
    await client.appendEncoded(
      Array.from({ length: EVENTS_PER_APPEND }, (_, i) => eventAt(token + i, version))
    )
  client.close()
}

/** The events are appended before the conversion, so that they can be transformed, and read through both indexes. */
async function create(context: string, version: number, ...options: string[]): Promise<void> {
  await myelin('register-context', '-c', context, '-n', 'a', ...options)
  await fill(context, version)
  await myelin('convert-context', '-c', context, '--yes')
}

/** Creates a context, and returns its readers once workers serve them. */
async function startReading(t: Test, context: string, ...options: string[]): Promise<VerifiedReaders> {
  await create(context, 0, ...options)
  const readers = new VerifiedReaders(server.address, context)
  t.teardown(() => readers.stop())
  await untilWorkersRead()
  return readers
}

async function untilWorkersRead(): Promise<void> {
  const jobs = () => metric('myelin_read_workers_jobs_total', 'completed')
  const before = await jobs()
  await until('workers serve the reads', async () => (await jobs()) > before + 20)
}

/** Appends enough to make the tag index write a table, so that workers search it too. */
async function flushTagIndex(context: string): Promise<void> {
  const client = new EventClient(server.address, context)
  for (let i = 0; i < 17; i++) await client.append(`filler-${i}`, 0, 1, 1024 * 1024)
  client.close()
  await until('the table is written', async () => (await metric('myelin_dcb_index_tables', context)) > 0)
}

async function transform(context: string, readers: VerifiedReaders): Promise<void> {
  const client = new TransformationClient(server.address, context)
  const version = readers.versionMin + 1
  const id = await client.start(`version ${version}`)
  const changes = Array.from({ length: EVENTS }, (_, token) => ({
    sequence: token,
    token,
    event: eventAt(token, version)
  }))
  await client.replace(id, changes)
  await client.apply(id, EVENTS - 1)
  await becomes('it is applied', async () => (await client.newest())!.state, TransformationState.APPLIED)
  readers.versionMin = version
  await client.call('Compact')
  client.close()
}

/** Returns the files that have been deleted, but still take up space because the server keeps them open. */
function deletedOpenFiles(): string[] {
  if (process.platform !== 'linux') return []
  const directory = `/proc/${server.pid}/fd`
  return readdirSync(directory)
    .map(descriptor => readlinkSync(`${directory}/${descriptor}`))
    .filter(path => path.endsWith('(deleted)'))
}

async function finish(t: Test, readers: VerifiedReaders): Promise<void> {
  await readers.nextRound()
  t.same([...readers.faults], [])
  await becomes('no deleted file is open', deletedOpenFiles, [])
  t.equal(await metric('myelin_read_workers_died_total'), 0)
}

t.test('once a transformation is applied, no read returns the old content', async t => {
  const readers = await startReading(t, 'transformed')
  await flushTagIndex('transformed')
  for (let i = 0; i < 2; i++) {
    await transform('transformed', readers)
    await untilWorkersRead()
  }
  await finish(t, readers)
})

t.test('reads continue while a file is corrupted and repaired, and while files are offloaded', async t => {
  const readers = await startReading(t, 'tiered', '-s', 'b')
  // Appends do not wait for a secondary, and it is the only source for the repair.
  await becomes('b has every event', () => metric('axon_event_lastToken', 'tiered', 'b'), EVENTS - 1)
  const text = '0 of 700 '
  const eventFiles = () => filesWith(server.directory, text).filter(path => /tiered.*\.events$/.test(path))
  const file = openSync(eventFiles()[0]!, 'r+')
  writeSync(file, Buffer.alloc(40_000, 1), 0, 40_000, 1000)
  closeSync(file)
  const failedJobs = () => metric('myelin_read_workers_jobs_total', 'failed')
  await until('a worker has met the corruption', async () => (await failedJobs()) > 0)
  await myelin('scrub', '-c', 'tiered')
  await untilWorkersRead()
  await myelin('update-context', '-c', 'tiered', '-prop', 'event.retention-time=1ms')
  await becomes('the files are offloaded', eventFiles, [])
  await finish(t, readers)
})

t.test('reads skip only deleted events, or fail, while retention deletes files', async t => {
  const readers = await startReading(t, 'expiring')
  readers.deletedBefore = EVENTS
  readers.expectedErrors = /etention has deleted/
  const properties = ['event.retention-time=1s', 'event.retention-deletes-last-copy=true']
  await myelin('update-context', '-c', 'expiring', '-prop', ...properties)
  await until('events are deleted', async () => (await metric('myelin_retention_deleted')) > 0)
  await myelin('update-context', '-c', 'expiring', '-prop', 'event.retention-time=30d')
  // A stream that has skipped all events ends at the next one.
  await fill('expiring', 0, EVENTS, EVENTS + EVENTS_PER_APPEND)
  await finish(t, readers)
})

t.test(
  'a context that is created again serves none of its old events, and the server stops cleanly',
  async t => {
    const readers = await startReading(t, 'renewed')
    await flushTagIndex('renewed')
    const logStart = server.output.length
    readers.expectedErrors = /AXONIQ-/
    await myelin('delete-context', '-c', 'renewed', '--yes')
    await readers.nextRound()
    // Reads end early until the new context has all its events.
    readers.expectedErrors = /AXONIQ-|^OK$/
    readers.versionMin = 1
    await create('renewed', 1)
    await readers.nextRound()
    readers.expectedErrors = undefined
    await untilWorkersRead()
    await finish(t, readers)
    readers.expectedErrors = /AXONIQ-(1400|6000)|UNAVAILABLE/
    t.equal(await server.stop(), 0)
    await readers.nextRound()
    t.same([...readers.faults], [])
    t.notMatch(server.output.slice(logStart), /ERROR/)
  }
)
