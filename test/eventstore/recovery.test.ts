import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import {
  aggregateFeature,
  builtInSchema,
  pluginFeature,
  scheduleFeature
} from '../../src/eventstore/index.js'
import { MemoryKeyValueStore, NodeFileSystem, type OpenFile } from '../../src/storage/index.js'
import { SchedulerMode } from '../../src/wire/generated/schedules.js'
import { append as appendTagged, dcbDisk } from './dcb/dcb-fixture.js'
import { event, StoreFixture, type StoreFixtureOptions } from './store-fixture.js'
import { Member } from './transfer-fixture.js'

let identities = 0

/** A killed node leaves its files open. The operating system would close them; here they are closed when the test ends. */
class FilesOfKilledNodes extends NodeFileSystem {
  readonly #opened: OpenFile[] = []

  override async open(...how: Parameters<NodeFileSystem['open']>): Promise<OpenFile> {
    const file = await super.open(...how)
    this.#opened.push(file)
    return file
  }

  async close(): Promise<void> {
    for (const file of this.#opened) await file.close()
  }
}

function newNode(t: Test): StoreFixtureOptions & { store: MemoryKeyValueStore } {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-recovery-'))
  const fs = new FilesOfKilledNodes()
  t.teardown(async () => {
    await fs.close()
    rmSync(directory, { recursive: true, force: true })
  })
  return {
    fs,
    store: new MemoryKeyValueStore(),
    directory,
    event: { segmentBytesMax: 4000 },
    newIdentity: () => ++identities
  }
}

const append = async (node: StoreFixture, from: number, to: number, text = '') => {
  for (let i = from; i < to; i++)
    await node.store.feature(aggregateFeature).append([event('a', i, 1000, text)])
}

/** Simulates a killed process: everything that it wrote persists, but nothing is closed cleanly. */
async function kill(node: StoreFixture): Promise<void> {
  await node.store.state.segments.flush()
  node.store.closeStreams()
}

/** Creates a killed node with `before` events in a checkpoint, and `behind` later events only in the journal and event files. */
async function killed(t: Test, before = 3, behind = 2, text = ''): Promise<ReturnType<typeof newNode>> {
  const options = newNode(t)
  const node = await StoreFixture.open(options)
  await append(node, 0, before, text)
  await node.eventStore.checkpointer.run()
  await append(node, before, before + behind, text)
  await kill(node)
  return options
}

const journalOf = ({ directory }: StoreFixtureOptions) => join(directory, 'log')
const eventsOf = ({ directory }: StoreFixtureOptions) => join(directory, 'events/default')
const lose = (directory: string) => rmSync(directory, { recursive: true })

function replaceDirectory(path: string, by: string): void {
  lose(path)
  cpSync(by, path, { recursive: true })
}

function contentOf(directory: string): Record<string, string> {
  const names = readdirSync(directory)
  return Object.fromEntries(names.map(name => [name, readFileSync(join(directory, name), 'latin1')]))
}

/** Checks that all events are stored once and in order and that another can be appended, both now and after a restart. */
async function holds(t: Test, options: StoreFixtureOptions, count: number): Promise<void> {
  for (const expected of [count, count + 1]) {
    const node = await StoreFixture.open(options)
    t.equal(node.eventStore.corruptContexts.get('default'), undefined)
    t.equal((await node.readStream()).length, expected)
    t.equal((await node.readAggregate('a')).length, expected)
    await append(node, expected, expected + 1)
    await kill(node)
  }
}

async function refuses(t: Test, options: StoreFixtureOptions, pattern: RegExp): Promise<void> {
  const before = contentOf(eventsOf(options))
  for (let start = 1; start <= 2; start++) {
    const node = await StoreFixture.open(options)
    t.match(node.eventStore.corruptContexts.get('default'), pattern, `start ${start}`)
    t.same(contentOf(eventsOf(options)), before, 'no event file has changed')
    await node.eventStore.close()
  }
}

t.test('losing the journal loses no event that is in the event files', async t => {
  const options = await killed(t)
  lose(journalOf(options))
  await holds(t, options, 5)
})

t.test(
  'losing the journal loses no event across several segments, the first of which is partly indexed',
  async t => {
    const small = { segmentBytesMax: 12_000, extentBytes: 2000, tailBytesMax: 1000 }
    const options = { ...newNode(t), event: small }
    const node = await StoreFixture.open(options)
    await append(node, 0, 8, 'x'.repeat(1000))
    await node.eventStore.checkpointer.run()
    await append(node, 8, 40, 'x'.repeat(1000))
    await kill(node)
    t.ok(readdirSync(eventsOf(options)).length > 3)
    lose(journalOf(options))
    await holds(t, options, 40)
  }
)

t.test('an outdated journal recovers its missing entries from the event files', async t => {
  const options = newNode(t)
  const node = await StoreFixture.open(options)
  await append(node, 0, 3)
  await node.eventStore.checkpointer.run()
  await append(node, 3, 5)
  const copy = join(options.directory, 'copy')
  cpSync(journalOf(options), copy, { recursive: true })
  await append(node, 5, 9)
  await kill(node)
  replaceDirectory(journalOf(options), copy)
  await holds(t, options, 9)
})

t.test("rejects another node's journal and changes nothing", async t => {
  const [options, other] = [await killed(t), await killed(t, 1, 9)]
  const own = join(options.directory, 'own')
  cpSync(journalOf(options), own, { recursive: true })
  replaceDirectory(journalOf(options), journalOf(other))
  const before = contentOf(eventsOf(options))
  await t.rejects(StoreFixture.unopened(options).cluster.open(), {
    code: 'AXONIQ-9000',
    message: /journal in .* does not belong to the state store/
  } as never)
  t.same(contentOf(eventsOf(options)), before)
  replaceDirectory(journalOf(options), own)
  await holds(t, options, 5)
})

t.test('rejects event files that are missing, outdated or from another node', async t => {
  const gone = await killed(t)
  for (const name of readdirSync(eventsOf(gone))) rmSync(join(eventsOf(gone), name))
  await refuses(t, gone, /is missing or empty.*If its volume is not mounted/)

  const older = newNode(t)
  const node = await StoreFixture.open(older)
  await append(node, 0, 2)
  await node.store.state.segments.flush()
  const copy = join(older.directory, 'copy')
  cpSync(eventsOf(older), copy, { recursive: true })
  await append(node, 2, 4)
  await node.eventStore.checkpointer.run()
  await kill(node)
  replaceDirectory(eventsOf(older), copy)
  await refuses(t, older, /the file is truncated; the checkpoint expects/)

  const [options, other] = [await killed(t), await killed(t, 3, 2, 'other')]
  replaceDirectory(eventsOf(options), eventsOf(other))
  await refuses(t, options, /is corrupt|do not match the journal/)
})

t.test('a state store that is missing for one startup does no harm', async t => {
  const options = newNode(t)
  for (let life = 0; life < 3; life++) {
    const node = await StoreFixture.open({ ...options, journalFileBytes: 16 * 1024 })
    for (let i = 0; i < 5; i++) await append(node, life * 5 + i, life * 5 + i + 1, 'x'.repeat(3000))
    await node.eventStore.close()
  }
  const node = StoreFixture.unopened({ ...options, store: new MemoryKeyValueStore() })
  await t.rejects(node.cluster.open(), { message: /the state store does not contain them/ } as never)
  await node.eventStore.close()
  await holds(t, options, 15)
})

t.test(
  'event files without state or journal are rejected at every startup, unless take-over-unknown is set',
  async t => {
    const options = await killed(t, 6, 3, 'x'.repeat(1000))
    lose(journalOf(options))
    const store = new MemoryKeyValueStore()
    await refuses(t, { ...options, store }, /holds events that are unknown to both .*take-over-unknown/)
    await holds(t, { ...options, store, event: { ...options.event, takeOverUnknown: true } }, 9)
  }
)

t.test('a classic context does not take over the events of a DCB context', async t => {
  const options = newNode(t)
  const former = await Member.open({
    ...dcbDisk(),
    fs: options.fs,
    directory: join(options.directory, 'events')
  })
  await appendTagged(former.store, [{ id: 'a', name: 'A', tags: ['seat=1'] }])
  await former.close()
  await refuses(t, { ...options, event: { takeOverUnknown: true } }, /events of a DCB context.* with --dcb/)
})

t.test('deleting a context that refuses to serve leaves its event files in place', async t => {
  const options = await killed(t)
  lose(journalOf(options))
  const before = contentOf(eventsOf(options))
  const node = await StoreFixture.open({ ...options, store: new MemoryKeyValueStore() })
  await node.contexts.deleteContext('default')
  t.same(contentOf(eventsOf(options)), before)
  await node.contexts.createContext({ context: 'default' })
  await append(node, 0, 1)
  t.equal(node.store.lastToken(), 0, 'a new context with this name has its own directory')
  await node.eventStore.close()
})

t.test(
  'without the journal, valid events after a corruption are not truncated, and the context refuses to serve',
  async t => {
    const options = await killed(t, 1, 5)
    const [name] = readdirSync(eventsOf(options))
    const file = join(eventsOf(options), name!)
    const bytes = readFileSync(file)
    bytes.fill(0, bytes.indexOf('a/3'), bytes.indexOf('a/3') + 3)
    writeFileSync(file, bytes)
    const journal = join(options.directory, 'journal')
    cpSync(journalOf(options), journal, { recursive: true })
    lose(journalOf(options))
    const { store } = options
    await refuses(t, { ...options, store }, /is corrupt at byte \d+, with valid events after/)
  }
)

t.test('with the journal, the same corruption is repaired', async t => {
  const options = await killed(t, 1, 5)
  const file = join(eventsOf(options), readdirSync(eventsOf(options))[0]!)
  const bytes = readFileSync(file)
  bytes.fill(0, bytes.indexOf('a/3'), bytes.indexOf('a/3') + 3)
  writeFileSync(file, bytes)
  await holds(t, options, 6)
})

for (const isCopy of [false, true]) {
  t.test(`a scheduled event is not published twice: journal ${isCopy ? 'older' : 'lost'}`, async t => {
    const options = newNode(t)
    const node = await StoreFixture.open(options)
    // Schedule the same event twice, like a client that lost the first response.
    const later = event('', 0, 5, 'later')
    const tokens = [
      await node.store.feature(scheduleFeature).schedule(0, later),
      await node.store.feature(scheduleFeature).schedule(0, later)
    ]
    await node.eventStore.checkpointer.run()
    await append(node, 0, 1)
    const copy = join(options.directory, 'copy')
    cpSync(journalOf(options), copy, { recursive: true })
    await node.store.feature(scheduleFeature).fire(tokens)
    await append(node, 1, 2)
    await kill(node)
    if (isCopy) replaceDirectory(journalOf(options), copy)
    else lose(journalOf(options))
    const again = await StoreFixture.open(options)
    t.equal((await again.readStream()).length, 4)
    t.equal(again.store.feature(scheduleFeature).count, 0)
    t.same(await again.store.feature(scheduleFeature).fire(tokens), [undefined, undefined])
    t.equal((await again.readStream()).length, 4)
    await again.eventStore.close()
  })
}

for (const isCopy of [false, true]) {
  t.test(
    `an event that was intercepted at its publication is published once: journal ${isCopy ? 'older' : 'lost'}`,
    async t => {
      const options = newNode(t)
      const node = await StoreFixture.open(options)
      const schedules = node.store.feature(scheduleFeature)
      node.store.state.featureVersion = builtInSchema().featureVersionMax
      const token = await schedules.schedule(0, event('', 0, 5, 'plain'))
      await node.eventStore.checkpointer.run()
      const records = [{ name: 'mask', version: '*', isActive: true, intercepts: true, config: {} }]
      const activated = node.store.feature(pluginFeature).setPlugins({ revision: 1, records })
      await t.rejects(
        schedules.fire([token]),
        { code: 'AXONIQ-1400' } as never,
        'the activation comes first in the log'
      )
      await activated
      // The older journal ends with the publication that was refused.
      if (!isCopy) await node.eventStore.checkpointer.run()
      const copy = join(options.directory, 'copy')
      cpSync(journalOf(options), copy, { recursive: true })
      node.interception = { repeat: async () => event('', 0, 5, 'masked') }
      await schedules.fire([token])
      await kill(node)
      if (isCopy) replaceDirectory(journalOf(options), copy)
      else lose(journalOf(options))
      const again = await StoreFixture.open(options)
      t.match((await again.readStream()).map(String), ['masked'])
      t.equal(again.store.feature(scheduleFeature).count, 0)
      await again.eventStore.close()
    }
  )
}

t.test('recovery keeps a cancellation and a disarming that are still in the journal', async t => {
  const options = newNode(t)
  const node = await StoreFixture.open(options)
  const schedules = node.store.feature(scheduleFeature)
  node.store.state.featureVersion = builtInSchema().featureVersionMax
  await schedules.schedule(9e12, event('', 0), 'key:k')
  await node.eventStore.checkpointer.run()
  await schedules.cancel('key:k')
  await schedules.setMode(SchedulerMode.DISARMED)
  const copy = join(options.directory, 'copy')
  cpSync(journalOf(options), copy, { recursive: true })
  await append(node, 0, 1)
  await kill(node)
  replaceDirectory(journalOf(options), copy)
  const again = await StoreFixture.open(options)
  const { count, mode } = again.store.feature(scheduleFeature)
  t.same([count, mode], [0, SchedulerMode.DISARMED])
  await again.eventStore.close()
})

t.test('a context opens without its oldest event file, and rejects reads of those events', async t => {
  const options = { ...newNode(t), event: { segmentBytesMax: 3000 } }
  const node = await StoreFixture.open(options)
  await append(node, 0, 9, 'x'.repeat(1000))
  await node.eventStore.close()
  rmSync(join(eventsOf(options), readdirSync(eventsOf(options))[0]!))
  const again = await StoreFixture.open(options)
  t.equal(again.store.firstToken(), 0)
  t.match(again.store.corruption, /the file is missing/)
  await t.rejects(again.readAggregate('a'), { code: 'AXONIQ-9000' } as never)
  await again.eventStore.close()
})

t.test('an outdated state store catches up from the event files after the journal was removed', async t => {
  const options = newNode(t)
  const node = await StoreFixture.open(options)
  await append(node, 0, 2, 'x'.repeat(1000))
  await node.eventStore.checkpointer.run()
  const store = await copyOf(options.store)
  await append(node, 2, 12, 'x'.repeat(1000))
  await node.eventStore.close()
  lose(journalOf(options))
  await holds(t, { ...options, store }, 12)
})

async function copyOf(store: MemoryKeyValueStore): Promise<MemoryKeyValueStore> {
  const copy = new MemoryKeyValueStore()
  await copy.open()
  const batch = copy.batch()
  for await (const [key, value] of store.iterate({ gte: Buffer.of(0), lt: Buffer.of(255) }))
    batch.put(key, value)
  await batch.write({ sync: true })
  return copy
}

t.test('a converted context still knows where its classic events end after losing the journal', async t => {
  const options = await killed(t)
  const node = await StoreFixture.open(options)
  await node.eventStore.convertContext(node.store.options)
  await node.eventStore.checkpointer.run()
  await node.store.feature(aggregateFeature).append([event('b', 0), event('a', 5)])
  await appendTagged(node.store, [{ id: 'a', name: 'A', tags: ['Order=a'] }])
  await kill(node)
  lose(journalOf(options))
  const again = await StoreFixture.open(options)
  t.equal((await again.readAggregate('a')).length, 7)
  await t.rejects(append(again, 5, 6), /expected 8/)
  await again.eventStore.close()
})

t.test('a member with peers does not restore its lost journal from the event files', async t => {
  const options = await killed(t)
  lose(journalOf(options))
  const node = StoreFixture.unopened(options)
  const { checkpointer } = node.eventStore
  const groups = await node.eventStore.open()
  const [group, { position, payload }] = [...groups].at(-1)!
  const own = position.membership!
  const membership = { ...own, conf: { ...own.conf, voters: [own.self, own.self + 1] } }
  await checkpointer.put(group, { position: { ...position, membership }, payload })
  await node.eventStore.openLog()
  const before = contentOf(eventsOf(options))
  await node.eventStore.openContext({ name: 'default', contextId: group, group, directory: 'default' })
  const reason = node.eventStore.corruptContexts.get('default')
  t.match(reason, /votes and acknowledgements to other members may also have been lost. Nothing was changed/)
  t.match(reason, /The node keeps its events and rejoins as a new member/)
  t.same(contentOf(eventsOf(options)), before)
  await node.eventStore.close()
})

t.test('an outdated journal recovers the schedules that it has moved or cancelled', async t => {
  const options = newNode(t)
  const node = await StoreFixture.open(options)
  const schedules = node.store.feature(scheduleFeature)
  const later = event('', 0, 5, 'later')
  const [cancelled, replaced] = [await schedules.schedule(0, later), await schedules.schedule(0, later)]
  await node.eventStore.checkpointer.run()
  await schedules.cancel(cancelled)
  const token = await schedules.schedule(1, later, replaced)
  const copy = join(options.directory, 'copy')
  cpSync(journalOf(options), copy, { recursive: true })
  await schedules.fire([token])
  await kill(node)
  replaceDirectory(journalOf(options), copy)
  const again = await StoreFixture.open(options)
  t.same([(await again.readStream()).length, again.store.feature(scheduleFeature).count], [1, 0])
  await again.eventStore.close()
})
