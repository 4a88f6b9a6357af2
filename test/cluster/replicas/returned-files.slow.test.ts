import t, { type Test } from 'tap'
import type { ContextCheckpoint } from '../../../src/eventstore/index.js'
import { labelReplica } from '../../../src/eventstore/replica/directory/replica-label.js'
import { StorageFullError } from '../../../src/storage/index.js'
import { Gate } from '../memory/gate.js'
import type { MemoryDisk, MemoryNode } from '../memory/memory-node.js'
import { until } from '../memory/memory-nodes.js'
import { fileOf, write } from '../repair/corruption.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

// A rejoining member used to keep its store in `returned`. Each test leaves a SECONDARY, which has the only copy of the old
// events, as that release would if it were killed at one of its steps.

type Disk = MemoryDisk['fs']

const ROLES = { a: 'PRIMARY', s: 'SECONDARY' }
const SEGMENTS = [0, 10, 20, 30]
const OWN = `/events/${CONTEXT}.2`
const RETURNED = `${OWN}/returned`
const KEEP = { preserveEventStore: true }

const inDirectory = (directory: string, segment: number) =>
  fileOf(segment).replace(`/events/${CONTEXT}`, directory)

/** Preserves the context, and takes the store of `s` off its disk. Returns its files, by relative path. */
async function preserve(t: Test) {
  const tiered = await TieredNodes.form(t, ROLES)
  await tiered.fill(35)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E', s: 'EEEE' })
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  const { disk, eventStore } = tiered.nodes.node('s')
  await until(
    's has preserved its store',
    async () =>
      (await disk.fs.exists(`/events/${CONTEXT}/note.json`)) && eventStore.erasure.pendingCount === 0
  )
  const prefix = `/events/${CONTEXT}/`
  const paths = disk.fs.paths.filter(path => path.startsWith(prefix))
  const store = new Map(paths.map(path => [path.slice(prefix.length), disk.fs.contentOf(path)]))
  for (const path of paths) disk.fs.put(path, undefined)
  return { tiered, store }
}

function create({ admin }: TieredNodes): Promise<unknown> {
  const roles = Object.entries(ROLES).map(([node, role]) => ({ node, role }))
  return eventually(() => admin.createContext({ context: CONTEXT, roles }))
}

/** Writes the state to `returned`, and each event file to the directory that `directoryOf` returns. */
async function putStore(
  fs: Disk,
  store: ReadonlyMap<string, Buffer>,
  directoryOf: (segment: number) => string
) {
  for (const [name, content] of store) {
    const segment = Number.parseInt(name, 10)
    if (name.startsWith('preserved/')) await write(fs, name.replace('preserved', RETURNED), content)
    else if (name.endsWith('.events')) await write(fs, inDirectory(directoryOf(segment), segment), content)
  }
}

/** Recreates the context, and stops `s` once it has created its empty replica, or before that if `isCreated` is false. */
async function stopWhileRejoining(tiered: TieredNodes, isCreated: boolean): Promise<MemoryDisk> {
  const { eventStore, cluster, disk } = tiered.nodes.node('s')
  const createContext = eventStore.createContext.bind(eventStore)
  let isStopped = false
  disk.fs.injectFault((_, path) => (path.includes('/incoming-') ? new Error('EACCES') : undefined))
  eventStore.createContext = async definition => {
    if (isCreated) await createContext(definition)
    else await labelReplica({ fs: disk.fs, directory: OWN }, definition, definition.membership?.self)
    isStopped = true
    cluster.stop()
    await new Gate().opened
  }
  await create(tiered)
  await until('s has stopped', () => isStopped)
  disk.fs.injectFault(undefined)
  return tiered.nodes.crash('s')
}

async function untilRecovered(t: Test, tiered: TieredNodes, s: MemoryNode): Promise<void> {
  await tiered.untilEvent(34, 's')
  await tiered.untilFiles({ s: 'EEEE' })
  await until(
    's has no detached replica left',
    async () => (await s.eventStore.detached.list(CONTEXT)).length === 0
  )
  t.same(await eventually(() => tiered.read('a')), range(0, 35))
}

for (const [step, isCreated, movedBefore] of [
  ['before it moved the event files', false, 0],
  ['while it moved the event files', false, 20],
  ['before it created the replica', false, 40],
  ['before the transfer', true, 40],
  ['while it moved the event files back', true, 20]
] as const)
  t.test(`a rejoining member recovers a returned store that was left ${step}`, async t => {
    const { tiered, store } = await preserve(t)
    const disk = await stopWhileRejoining(tiered, isCreated)
    await putStore(disk.fs, store, segment => (segment < movedBefore ? RETURNED : OWN))
    await untilRecovered(t, tiered, await tiered.nodes.start('s', disk))
  })

t.test('a committed install takes the returned files that it reuses, and the others are purged', async t => {
  const { tiered, store } = await preserve(t)
  const { eventStore, disk } = tiered.nodes.node('s')
  const sealed = SEGMENTS.slice(0, -1)
  const { checkpointer } = eventStore
  const replace = checkpointer.replace.bind(checkpointer)
  let isCommitted = false
  checkpointer.replace = async (group, { position, payload }) => {
    const checkpoint = payload as ContextCheckpoint
    const installed = { ...checkpoint.installed, returned: sealed }
    await replace(group, { position, payload: { ...checkpoint, installed } })
    isCommitted = true
    await new Gate().opened
  }
  await create(tiered)
  await until('s has committed the install', () => isCommitted)
  tiered.nodes.crash('s')
  // A returned file has no stub in the staging directory. Here it has already taken the first file.
  for (const segment of sealed) disk.fs.put(inDirectory(`${OWN}/incoming-1`, segment), undefined)
  await putStore(disk.fs, store, segment => (segment === 0 ? OWN : RETURNED))
  // A later kill can also tear the note for the file that is not reused.
  await write(disk.fs, `/events/_quarantine/${CONTEXT}.2.replaced/note.unfinished.json`, Buffer.from('{'))
  await untilRecovered(t, tiered, await tiered.nodes.start('s', disk))
})

t.test('a returned store stays whole if its context is preserved during the upgrade', async t => {
  const { tiered, store } = await preserve(t)
  const disk = await stopWhileRejoining(tiered, true)
  await putStore(disk.fs, store, segment => (segment < 20 ? RETURNED : OWN))
  await tiered.admin.deleteContext(CONTEXT, KEEP)
  const s = await tiered.nodes.start('s', disk)
  await until('s has preserved the store', () => disk.fs.exists(`${OWN}.before.rejoin/preserved/manifest`))
  await create(tiered)
  await untilRecovered(t, tiered, s)
})

t.test('a replica opens with a returned store, even if there is no space for a note', async t => {
  const { tiered, store } = await preserve(t)
  const disk = await stopWhileRejoining(tiered, true)
  await putStore(disk.fs, store, () => RETURNED)
  disk.fs.injectFault((operation, path) =>
    operation === 'write' && path.startsWith('/events/') ? new StorageFullError('ENOSPC') : undefined
  )
  const s = await tiered.nodes.start('s', disk)
  await until('s has opened its replica', () => tiered.has('s'))
  disk.fs.injectFault(undefined)
  await untilRecovered(t, tiered, s)
})

t.test('a returned store is preserved if its context is deleted before the transfer', async t => {
  const { tiered, store } = await preserve(t)
  const disk = await stopWhileRejoining(tiered, true)
  await putStore(disk.fs, store, () => RETURNED)
  await tiered.admin.deleteContext(CONTEXT)
  await tiered.nodes.start('s', disk)
  await until('s has removed its replica', async () => !(await disk.fs.exists(OWN)))
  t.ok(await disk.fs.exists(`${OWN}.before.rejoin/preserved/manifest`))
})
