import t, { type Test } from 'tap'
import type { RecoveryScope } from '../../../src/cluster/recovery/quorum-recovery.js'
import { StorageIoError } from '../../../src/storage/index.js'
import type { MemoryNode } from '../memory/memory-node.js'
import { until, withoutJournal } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, scrub, whileDown } from './corruption.js'

/** Long enough for two attempts to reopen a replica. */
const RETRIES_MS = 11_000
const BACKUP = `/backup/${CONTEXT}`

function breakVolume({ disk }: MemoryNode, failing: string): void {
  disk.fs.injectFault((operation, path) =>
    operation === failing && /orders\/\d+\.events$/.test(path) ? new StorageIoError('EIO') : undefined
  )
}

const previewOf = ({ cluster }: MemoryNode, scope: RecoveryScope = {}) =>
  eventually(() => cluster.quorumRecovery.preview(scope))

async function recover(node: MemoryNode, scope: RecoveryScope = {}) {
  return node.cluster.quorumRecovery.recover({ ...(await previewOf(node, scope)), ...scope, by: 'me' })
}

/** Forms a cluster in which `_admin` needs both a and b, and the context has 25 events on a, b and c. */
async function filled(t: Test): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  await tiered.admin.setMember('_admin', { node: 'b', role: 'PRIMARY' })
  await tiered.nodes.settled()
  await tiered.fill(25)
  await tiered.untilEvent(24, 'a', 'b', 'c')
  return tiered
}

/** Leaves a as the only running node, with a corrupt event in this segment and an intact copy of the file in `BACKUP`. */
async function corruptSurvivor(t: Test, segment: number) {
  const tiered = await filled(t)
  for (const name of ['b', 'c']) tiered.nodes.crash(name)
  await whileDown(tiered, ['a'], fs => {
    const path = fileOf(segment)
    fs.put(path.replace('/events/', '/backup/'), Buffer.from(fs.contentOf(path)))
    fs.put(path, Buffer.from(fs.contentOf(path)).fill(0, 13_000, 13_100))
  })
  await scrub(tiered, 'a')
  return { tiered, a: tiered.nodes.node('a') }
}

t.test('an I/O error while the survivor opens its replica only delays the recovery', async t => {
  const tiered = await TieredNodes.form(t, { a: '', b: 'PRIMARY', c: 'PRIMARY' })
  await tiered.fill(3)
  await tiered.untilEvent(2, 'b')
  const disk = await withoutJournal(tiered.nodes, 'b')
  tiered.nodes.crash('c')
  const b = await tiered.nodes.start('b', disk)
  await until('b has a new id', () => b.cluster.record?.disk === b.journal.identity)
  breakVolume(b, 'open')
  const recovering = recover(b, { context: CONTEXT })
  await until('opening the replica has failed', () =>
    b.eventStore.hasFailed({ name: CONTEXT, group: tiered.group })
  )
  await virtualTime.sleep(RETRIES_MS)
  disk.fs.injectFault(undefined)
  await recovering
  t.strictSame(await eventually(() => tiered.read('b')), range(0, 3))
})

for (const [which, segment] of [
  ['a sealed', 0],
  ['the active', 20]
] as const)
  t.test(
    `corruption in ${which} segment of the survivor is still reported after recovery, and can be repaired`,
    async t => {
      const { tiered, a } = await corruptSurvivor(t, segment)
      await recover(a)
      await virtualTime.sleep(RETRIES_MS)
      t.strictSame(
        tiered.admin
          .health()
          .findings.map(({ kind }) => kind)
          .slice(0, 1),
        ['eventsUnreadable']
      )
      await a.cluster.repair.repair(CONTEXT, BACKUP)
      await virtualTime.sleep(RETRIES_MS)
      t.strictSame(await tiered.read('a'), range(0, 25))
    }
  )

t.test('the preview warns that the survivor has corrupt events', async t => {
  const { a } = await corruptSurvivor(t, 0)
  t.match((await previewOf(a)).warnings.join(), /corrupt events in orders/)
})

t.test('the preview reports a stopped replica without treating its events as lost', async t => {
  const tiered = await filled(t)
  const [a, c] = [tiered.nodes.node('a'), tiered.nodes.node('c')]
  breakVolume(c, 'write')
  await tiered.fill(26)
  await until('the replica has stopped', () => c.consensus.status(tiered.group) === undefined)
  tiered.nodes.crash('b')
  t.match((await previewOf(a)).warnings.join(), /c has a stopped replica of orders/)
  const own = (await previewOf(c)).warnings.join()
  t.match(own, /This node has a stopped replica of orders/)
  t.notMatch(own, /ALL of those events/)
  await recover(c)
  c.disk.fs.injectFault(undefined)
  await virtualTime.sleep(RETRIES_MS)
  t.strictSame(await tiered.read('c'), range(0, 26))
})
