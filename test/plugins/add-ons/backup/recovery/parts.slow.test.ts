// Checks the table in docs/reference/copies.md, by copying a context in every way and looking for each part in the copy.

import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import {
  aggregateFeature,
  builtInSchema,
  type ContextStore,
  dcbFeature,
  EventStoreToken,
  keyedSnapshotFeature,
  pluginFeature,
  receiptFeature,
  retentionFeature,
  scheduleFeature,
  snapshotFeature,
  streamFeature,
  transformationFeature
} from '../../../../../src/eventstore/index.js'
import { ContextInfo, definePlugin } from '../../../../../src/plugin-api.js'
import { append, source } from '../../../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../../../eventstore/store-fixture.js'
import { allSettled } from '../../../../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../../../../support/command-line.js'
import { tagsRequest } from '../../../../support/dcb-messages.js'
import { appendWith, CALLER } from '../../../../support/keyed-appends.js'
import { repository } from '../../../../support/repository.js'
import { deleteStep } from '../../../../support/store-calls.js'
import { streamProperties } from '../../../../support/stream-client.js'
import { probeOf, testServer } from '../../../../support/test-server.js'
import { until } from '../../../../support/until.js'

const KEY = Buffer.from('key')
const NEVER_MS = 2 ** 46
const intercepting = new Set<string>()
const leading = new Set<string>()
const witness = definePlugin({
  name: 'witness',
  version: '1.0.0',
  kernel: '*',
  perContext: {
    inject: ContextInfo,
    intercept({ name }) {
      intercepting.add(name)
      return { append() {} }
    },
    lead: async ({ name }) => leading.add(name)
  }
})
const probe = probeOf(EventStoreToken)
const server = await testServer(t, { plugins: [witness, probe.plugin] })
const storage = join(probe.service().get('default').options.directory, '..')

async function run(command: string): Promise<void> {
  const args = command.split(' ')
  const { exitCode, errors } = await (command.startsWith('backup restore')
    ? runMyelin(args, server.directory)
    : runInProcess([...args, '-S', server.url]))
  if (exitCode !== 0) throw new Error(`${command}: ${errors}`)
}

async function open(name: string): Promise<ContextStore> {
  if (!probe.service().has(name)) await run(`register-context -c ${name} --dcb`)
  await allSettled(server.url)
  const store = probe.service().get(name)
  await store.caughtUp()
  // This waits until the plugin has started, and with it any work that it may do.
  if (store.fence.key !== '') await server.activate('witness', {}, name)
  return store
}

async function remove(name: string, option = ''): Promise<void> {
  await run(`delete-context -c ${name} --yes${option}`)
  await until('the context is closed', () => !probe.service().has(name))
  for (const set of [intercepting, leading]) set.delete(name)
}

const original = await open('original')
await append(original, [{ id: 'old', name: 'Old', tags: ['seat=old'] }])
const retention = original.feature(retentionFeature)
await until('retention is supported', () => retention.isSupported)
await retention.sealSegment()
await appendWith(original, { key: 'request' }, event('order', 0))
const storedAtMs = original.state.segments.lastStoredAtMs
await original.feature(dcbFeature).tags.add(tagsRequest(1, ['seat=added']))
await original.feature(snapshotFeature).append(event('order', 1))
await original.feature(keyedSnapshotFeature).add(KEY, { sequence: 1n, snapshot: Buffer.alloc(0) }, false)
await original.feature(scheduleFeature).schedule(NEVER_MS, event('', 0))
await original.feature(streamFeature).create('stream', streamProperties({ segments: 1 }))
await original
  .feature(pluginFeature)
  .change({ plugin: 'witness', entries: [['key', 'shredded']], ifAbsent: false, erasedBy: 'test' })
await server.activate('witness', {}, 'original')

type Probe = (copy: ContextStore) => unknown

const PARTS: Record<string, [feature: { name: string }, isPresent: Probe, isArmed?: Probe]> = {
  Events: [
    aggregateFeature,
    async copy => (await copy.feature(aggregateFeature).highestSequence('order')) >= 0
  ],
  'Transactions and their times': [
    aggregateFeature,
    async copy => (await copy.state.segments.storedAt(copy.lastToken())) === storedAtMs
  ],
  'Changed tags': [
    dcbFeature,
    async copy => (await source(copy, { from: 0, criteria: [{ tags: ['seat=added'] }] })).length
  ],
  'Encryption keys, shredded subjects, other plugin state': [
    pluginFeature,
    copy => copy.feature(pluginFeature).hasValues('witness')
  ],
  "Plugins' interceptors": [pluginFeature, copy => intercepting.has(copy.name)],
  "Plugins' own work, such as a webhook": [
    pluginFeature,
    copy => copy.feature(pluginFeature).plugins.records.length,
    copy => leading.has(copy.name)
  ],
  'Scheduled events': [
    scheduleFeature,
    copy => copy.feature(scheduleFeature).count,
    async copy => (await copy.feature(scheduleFeature).wake()) <= NEVER_MS
  ],
  'Persistent streams': [streamFeature, copy => copy.feature(streamFeature).records.has('stream')],
  'Aggregate snapshots': [snapshotFeature, copy => copy.feature(snapshotFeature).newest('order', 9)],
  'DCB snapshots': [
    keyedSnapshotFeature,
    copy =>
      copy
        .feature(keyedSnapshotFeature)
        .last(KEY)
        .catch(() => false)
  ],
  'Receipts of idempotent requests': [
    receiptFeature,
    copy => copy.feature(receiptFeature).find(CALLER, 'request')
  ],
  'Records of transformations and erasures': [
    transformationFeature,
    async copy => (await copy.feature(transformationFeature).erasures(9, 9)).length
  ],
  'Tombstones of deleted events': [
    retentionFeature,
    copy =>
      source(copy, { from: 0, criteria: [{ tags: ['seat=old'] }] }).then(
        () => false,
        error => /Retention has deleted/.test(error.message)
      )
  ]
}

const page = readFileSync(join(repository, 'docs/reference/copies.md'), 'utf8')
const [header, , ...rows] = /## Parts\n\n(.*?)\n\n/s
  .exec(page)![1]!
  .split('\n')
  .map(line => line.slice(2, -2).split(' | '))
const unchecked = new Set(header!.slice(1))

async function check(t: Test, way: string, name: string, command?: string): Promise<void> {
  if (command !== undefined) await run(command)
  const copy = await open(name)
  const found: Record<string, string> = {}
  for (const [part, [, isPresent, isArmed = isPresent]] of Object.entries(PARTS))
    found[part] = (await isPresent(copy)) ? ((await isArmed(copy)) ? 'carried' : 'disarmed') : 'left out'
  t.strictSame(
    found,
    Object.fromEntries(rows.map(row => [row[0], row[header!.indexOf(way)]])),
    `${way}: ${name}`
  )
  unchecked.delete(way)
}

t.test('every feature has a row', async t => {
  t.strictSame(
    builtInSchema()
      .all.map(({ name }) => name)
      .filter(name => !Object.values(PARTS).some(([part]) => part.name === name)),
    ['aggregates', 'deletion', 'switchOver'],
    'except for the boundary of a conversion, which follows from the events, deletion, which stores nothing, and the name revision, which binds only its own context'
  )
})

t.test('every copy has the parts that the table shows', async t => {
  await check(t, 'Import', 'imported', 'import -c original --into imported --ignore-plugins')
  await deleteStep(original, 1)
  await t.rejects(
    run('import -c original --into refused --ignore-plugins'),
    /cannot keep their tokens/,
    'no import has tombstones'
  )

  const [file, backup] = [join(server.directory, 'events.jsonl'), join(server.directory, 'saved')]
  await run(`export -c original -f ${file}`)
  await check(t, 'File', 'read', `import -f ${file} -c read --renumber`)
  await run(`backup create ${backup}`)
  await check(t, 'Recovery', 'live', 'recover-context -c original --into live')
  await check(t, 'Recovery', 'saved', `recover-context -c original --into saved --backup ${backup}`)
  await check(
    t,
    'New name',
    'restored',
    `backup restore ${backup} -c original --into restored --into-cluster --allow-incomplete`
  )

  await remove('original', ' --preserve-event-store')
  await until(
    'it is preserved',
    async () => (await probe.service().detached.find('original', 'preserved')) !== undefined
  )
  for (const id of ['first', 'second']) {
    const entry = join(storage, '_quarantine', id)
    cpSync(original.options.directory, entry, { recursive: true })
    writeFileSync(
      join(entry, 'note.json'),
      JSON.stringify({ reason: 'unclaimed', context: 'original', atMs: Date.now() })
    )
  }
  await check(t, 'New name', 'released', 'quarantine restore first --into released')
  await check(t, 'Same name', 'original')
  await remove('original')
  await check(t, 'Same name', 'original', 'quarantine restore second --into original')
  await remove('original')
  await check(
    t,
    'Same name',
    'original',
    `backup restore ${backup} -c original --into-cluster --allow-incomplete`
  )
  t.strictSame([...unchecked], [], 'every column is checked')
})
