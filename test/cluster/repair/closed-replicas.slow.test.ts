import t from 'tap'
import { StorageFullError, StorageIoError } from '../../../src/storage/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { transform } from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, scrub, untilFinding, untilHealed, whileDown } from './corruption.js'

t.test(
  'the status explains how to replace a closed replica whose corrupt event has since been transformed',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: 'PASSIVE_BACKUP' })
    await tiered.fill(5)
    await tiered.untilEvent(4, 'b')
    await checkpointed(tiered.nodes.node('b'), tiered.group)
    const disk = tiered.nodes.crash('b')
    flip(disk.fs, 2)
    await transform(tiered.store('a'), new Map([[2, event('long', 2, 1002, 'erased')]]))
    const { eventStore } = await tiered.nodes.start('b', disk)
    const finding = () => untilFinding(tiered, /1 of 2 replicas are intact/)
    await until('the repair has failed', async () =>
      (await finding()).meaning.includes('repair attempt failed')
    )
    t.match(
      (await finding()).remedy,
      /delete-node-from-context -c orders -n b.*add-node-to-context -c orders -n b -r PASSIVE_BACKUP/
    )

    await tiered.admin.removeMember(CONTEXT, 'b')
    await eventually(() => tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PASSIVE_BACKUP' }))
    await until('b has all events', () => eventStore.knownHead(CONTEXT) === 5)
    await untilHealed(tiered, 'b')
    t.strictSame(await tiered.read('b'), range(0, 5))
  }
)

t.test(
  'a replica that installs a corrupt file from a state transfer is repaired and serves again',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: '' })
    await tiered.fill(5)
    const { disk, eventStore } = tiered.nodes.node('b')
    let isFlipped = false
    disk.fs.injectFault((operation, path) => {
      if (isFlipped || operation !== 'rename' || !/incoming.*\.events$/.test(path)) return undefined
      disk.fs.flipBit(path, 1000, 0)
      isFlipped = true
      return undefined
    })
    await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PRIMARY' })
    await until('the file is corrupt', () => isFlipped)
    await tiered.fill(6)
    await until(
      'b serves all events',
      () => eventStore.find({ name: CONTEXT, group: tiered.group })?.lastToken() === 5
    )
    t.strictSame(await tiered.read('b'), range(0, 6))
    await until('the cluster is healthy', () => tiered.admin.health().findings.length === 0)
  }
)

t.test('a disk that fills up while a state transfer is being installed stops only that replica', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', b: '' })
  await tiered.fill(5)
  const { disk, eventStore } = tiered.nodes.node('b')
  const context = { name: CONTEXT, group: tiered.group }
  disk.fs.injectFault((operation, path) =>
    operation === 'rename' && /incoming.*\.events$/.test(path) ? new StorageFullError('no space') : undefined
  )
  await tiered.admin.setMember(CONTEXT, { node: 'b', role: 'PRIMARY' })
  await until('the install has failed', () => eventStore.hasFailed(context) || tiered.nodes.fatals.length > 0)
  t.strictSame(tiered.nodes.fatals, [])
  disk.fs.injectFault(undefined)
  await until('b serves all events', () => eventStore.find(context)?.lastToken() === 4)
  await until('the cluster is healthy', () => tiered.admin.health().findings.length === 0)
})

/** Long enough for two attempts to reopen a replica, but shorter than the interval between scrub passes. */
const RETRIES_MS = 11_000

for (const restarts of [false, true])
  t.test(
    `corruption is still reported after a volume failure${restarts ? ' and a restart' : ''}`,
    async t => {
      const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
      const { nodes, group } = tiered
      await tiered.fill(25)
      await whileDown(tiered, ['a'], fs =>
        fs.put(fileOf(0), Buffer.from(fs.contentOf(fileOf(0))).fill(0, 13_000, 13_100))
      )
      t.strictSame(await scrub(tiered, 'a'), ['2'])
      const { disk, consensus } = nodes.node('a')
      const breakVolume = () =>
        disk.fs.injectFault((operation, path) =>
          operation === 'write' && path.startsWith(`/events/${CONTEXT}/`)
            ? new StorageIoError('EIO')
            : undefined
        )
      breakVolume()
      await tiered.fill(26)
      await until('the replica has stopped', () => consensus.status(group) === undefined)
      // A repair in any other context would make the same call.
      nodes.node('a').eventStore.integrity.changed()
      if (restarts) {
        nodes.crash('a')
        breakVolume()
        await nodes.start('a', disk)
      }
      await virtualTime.sleep(RETRIES_MS)
      disk.fs.injectFault(undefined)
      await virtualTime.sleep(RETRIES_MS)
      t.equal(tiered.store('a').lastToken(), 25)
      t.strictSame(
        tiered.admin.health().findings.map(({ kind }) => kind),
        ['eventsUnreadable']
      )
    }
  )
