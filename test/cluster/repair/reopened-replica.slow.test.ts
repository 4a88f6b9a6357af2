import t from 'tap'
import { StorageIoError } from '../../../src/storage/index.js'
import { until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, scrub, whileDown } from './corruption.js'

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
