import t from 'tap'
import { StorageFullError } from '../../../src/storage/index.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, range, TieredNodes } from '../retention/tiered-nodes.js'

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
