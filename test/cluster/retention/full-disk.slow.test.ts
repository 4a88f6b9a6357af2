import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { mountSmallDisk, unmount } from '../../support/small-disk.js'
import { until } from '../../support/until.js'

const disk = mountSmallDisk(72)
const skip = disk === undefined ? 'mounting a small disk requires root' : false

t.test('adding a SECONDARY frees space on a full disk', { skip, timeout: 300_000 }, async t => {
  const nodes = new ClusterProcesses({ 'axoniq.axonserver.event.segment-size': '2MB' })
  t.teardown(() => nodes.remove().finally(() => unmount(disk!)))
  const properties = {
    'axoniq.axonserver.event.storage': disk!,
    'myelin.storage.free-bytes-min': '48MB'
  }
  const [small] = await Promise.all([
    nodes.start('small', { properties, standalone: true }),
    nodes.start('large')
  ])
  const client = new EventClient(small.address)
  t.teardown(() => client.close())
  const run = async (node: string, command: string) =>
    t.match(await nodes.run(node, ...command.split(' ')), { exitCode: 0 }, command)
  await run('small', 'update-context -c default -prop event.retention-time=1ms')
  // Pause between appends, so that the node notices the low disk space before the disk is completely full.
  let stored = 0
  await until(
    'the disk is full, because a retention time alone deletes nothing',
    () =>
      client.append(`filler-${stored}`, 0, 10, 50_000).then(
        () => {
          stored++
          return false
        },
        (error: Error) => error.message.includes('AXONIQ-9100')
      ),
    120_000
  )

  await run('large', `register-node -h localhost -p ${(await nodes.ports('small')).internal} --no-contexts`)
  await run('small', 'add-node-to-context -c default -n large -r SECONDARY')
  await until(
    'appends are accepted again',
    () =>
      client.append('again', 0, 1).then(
        () => true,
        () => false
      ),
    120_000
  )
  const events = await client.read(stored * 10 + 1, 120_000)
  const isInOrder = events
    .slice(0, -1)
    .every(
      ({ aggregate, sequence }, i) => aggregate === `filler-${Math.floor(i / 10)}` && sequence === i % 10
    )
  t.ok(isInOrder && events.at(-1)!.aggregate === 'again', 'every event is present exactly once and in order')
})
