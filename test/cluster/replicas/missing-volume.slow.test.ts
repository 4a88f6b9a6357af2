import t, { type Test } from 'tap'
import { StorageIoError } from '../../../src/storage/index.js'
import type { MemoryDisk } from '../memory/memory-node.js'
import { checkpointed, until, withoutJournal } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

const DIRECTORY = `/events/${CONTEXT}/`
/** Long enough for two attempts to apply a change. */
const RETRIES_MS = 11_000

const filesOn = ({ fs }: MemoryDisk) => fs.paths.filter(path => path.startsWith(DIRECTORY))

function recordsIn(segment: Buffer): number {
  let count = 0
  for (let at = 0; at < segment.length; at += segment.readUInt32BE(at + 8)) count++
  return count
}

function breakVolume({ fs }: MemoryDisk, failing: string): void {
  fs.injectFault((operation, path) =>
    operation === failing && path.startsWith(DIRECTORY) ? new StorageIoError(`EIO, ${path}`) : undefined
  )
}

/** Simulates unmounting the context's volume. Returns a function that remounts it, which hides anything written to the mount point. */
function unmount(disk: MemoryDisk): () => void {
  const files = filesOn(disk).map(path => [path, disk.fs.contentOf(path)] as const)
  const clear = () => {
    for (const path of filesOn(disk)) disk.fs.put(path, undefined)
  }
  clear()
  disk.fs.injectFault(undefined)
  return () => {
    clear()
    for (const [path, content] of files) disk.fs.put(path, content)
  }
}

/** Requests that a context be preserved while its volume is unmounted. Three events are on the volume, and one is only in the journal. */
async function preservedWhileUnmounted(t: Test) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const a = tiered.nodes.node('a')
  await tiered.fill(3)
  await checkpointed(a, tiered.group)
  breakVolume(a.disk, 'write')
  await tiered.fill(4)
  await until('the replica has stopped', () => a.consensus.status(tiered.group) === undefined)
  const mount = unmount(a.disk)
  await t.rejects(
    tiered.admin.deleteContext(CONTEXT, { preserveEventStore: true }),
    /keeps retrying: .*orders is missing or empty/
  )
  return { tiered, disk: a.disk, mount }
}

t.test('a store is not preserved on the bare mount point of its volume', async t => {
  const { tiered, disk, mount } = await preservedWhileUnmounted(t)
  t.strictSame(filesOn(disk), [])
  mount()
  await virtualTime.sleep(RETRIES_MS)
  await tiered.admin.createContext({ context: CONTEXT })
  await virtualTime.sleep(RETRIES_MS)
  t.strictSame(await tiered.read('a'), range(0, 4))
})

t.test('if the volume is lost for good, an operator can have the remaining data preserved', async t => {
  const { tiered, disk } = await preservedWhileUnmounted(t)
  disk.fs.put(`${DIRECTORY}replica.json`, Buffer.alloc(0))
  await virtualTime.sleep(RETRIES_MS)
  t.strictSame(tiered.admin.health().findings, [])
  t.ok(filesOn(disk).includes(`${DIRECTORY}preserved/manifest`))
})

t.test('a superseded replica keeps its journal until its volume is back', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PASSIVE_BACKUP', b: 'PRIMARY' })
  const { nodes, group } = tiered
  const b = nodes.node('b')
  await tiered.fill(3)
  await tiered.untilEvent(2, 'a')
  await checkpointed(b, group)
  const { filter } = nodes.network
  nodes.network.filter = (from, to) => from !== 'b' || to !== 'a'
  breakVolume(b.disk, 'write')
  await tiered.fill(4)
  await until('the replica has stopped', () => b.consensus.status(group) === undefined)
  const mount = unmount(b.disk)
  nodes.network.filter = filter
  const { quorumRecovery } = nodes.node('a').cluster
  const preview = await eventually(() => quorumRecovery.preview({ context: CONTEXT }))
  await quorumRecovery.recover({ ...preview, context: CONTEXT, by: 'me' })
  await virtualTime.sleep(RETRIES_MS)
  mount()
  await virtualTime.sleep(RETRIES_MS)
  t.equal(tiered.store('a').lastToken(), 2)
  const file = b.disk.fs.paths.find(path => /_quarantine.*\.events$/.test(path))
  t.ok(file && recordsIn(b.disk.fs.contentOf(file)) === 4, 'the event that a lacks is in quarantine')
})

for (const isLost of [false, true])
  t.test(
    `a SECONDARY without its journal waits for a volume that is ${isLost ? 'lost' : 'mounted late'}`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
      await tiered.fill(25)
      await tiered.admin.updateContext(CONTEXT, AT_ONCE)
      await tiered.untilFiles({ a: '--E', s: 'EEE' })
      const disk = await withoutJournal(tiered.nodes, 's')
      const mount = unmount(disk)
      await tiered.nodes.start('s', disk)
      await tiered.fill(45)
      await virtualTime.sleep(RETRIES_MS)
      t.strictSame([tiered.files('a'), tiered.files('s')], ['--EEE', ''], 'nothing more is offloaded')
      t.match(JSON.stringify(tiered.admin.health().findings), /orders is missing or empty.*mount it/)
      if (isLost) {
        disk.fs.put(`${DIRECTORY}replica.json`, Buffer.alloc(0))
        await until('s has caught up', () => tiered.nodes.node('s').eventStore.knownHead(CONTEXT) === 45)
      } else {
        mount()
        await tiered.untilFiles({ a: '----E', s: 'EEEEE' })
        t.strictSame(await eventually(() => tiered.read('a')), range(0, 45))
      }
    }
  )

t.test(
  'a node starts even if the volume of a deleted context fails, and erases the context later',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    const old = tiered.nodes.node('a')
    await tiered.fill(3)
    breakVolume(old.disk, 'remove')
    await t.rejects(tiered.admin.deleteContext(CONTEXT), /keeps retrying/)
    await checkpointed(old, 0)
    tiered.nodes.crash('a')
    breakVolume(old.disk, 'open')
    await tiered.nodes.start('a', old.disk)
    await virtualTime.sleep(RETRIES_MS)
    t.match(tiered.admin.health().findings, [{ kind: 'changeFailing', contexts: [CONTEXT], meaning: /EIO/ }])
    old.disk.fs.injectFault(undefined)
    await virtualTime.sleep(RETRIES_MS)
    t.strictSame(filesOn(old.disk), [])
    t.strictSame(tiered.admin.health().findings, [])
  }
)

/** Sets up a single node whose replica has stopped at its last event, and whose volume is unmounted. */
async function failedAndUnmounted(t: Test, checkpointedEvents: number) {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  const a = tiered.nodes.node('a')
  await tiered.fill(checkpointedEvents)
  await checkpointed(a, tiered.group)
  breakVolume(a.disk, 'write')
  await tiered.fill(checkpointedEvents + 1)
  await until('the replica has stopped', () => a.consensus.status(tiered.group) === undefined)
  return { tiered, a, mount: unmount(a.disk) }
}

t.test('a deleted context is erased from a volume that is mounted later, without a restart', async t => {
  const { tiered, a, mount } = await failedAndUnmounted(t, 3)
  await tiered.admin.deleteContext(CONTEXT)
  await virtualTime.sleep(RETRIES_MS)
  mount()
  await virtualTime.sleep(RETRIES_MS)
  t.strictSame(filesOn(a.disk), [])
  t.strictSame(a.administration.health().findings, [])
})

t.test('a failed replica without checkpointed events does not resume on the bare mount point', async t => {
  const { tiered, a, mount } = await failedAndUnmounted(t, 0)
  await virtualTime.sleep(RETRIES_MS)
  t.strictSame(filesOn(a.disk), [])
  t.match(a.administration.health().findings, [{ kind: 'storageFailed', meaning: /is missing or empty/ }])
  mount()
  t.same(await eventually(() => tiered.read('a', 0)), [0])
})
