import t from 'tap'
import { EventClient } from '../support/event-client.js'
import { ServerProcess } from '../support/server-process.js'
import { until } from '../support/until.js'
import { earlierData } from './earlier-data.js'

const PROPERTIES = { 'axoniq.axonserver.event.segment-size': '16KB', 'myelin.checkpoint.interval': '1s' }
/** Enough to make a context build its aggregate filter, and to make the build take more than one slice. */
const NEW_AGGREGATES = 700

t.test(
  'the aggregate filter covers aggregates written by an earlier version, including after a shutdown and a kill',
  { timeout: 300_000 },
  async t => {
    // Contains the aggregates `a` and `b`, in 4 KB segments.
    const directory = await earlierData(t, 'stopped', PROPERTIES)
    const stored = ['a', 'b']
    for (const [run, signal] of (['SIGTERM', 'SIGKILL', 'SIGTERM'] as const).entries()) {
      const server = await ServerProcess.start({ directory, properties: PROPERTIES })
      const client = new EventClient(server.address)
      try {
        const added = Array.from({ length: NEW_AGGREGATES }, (_, i) => `${i}-of-life-${run}`)
        await Promise.all(added.map(id => client.append(id, 0, 1)))
        await until('the filter is complete', async () => {
          const metrics = await fetch(`${server.url}/actuator/prometheus?diagnostic=true`)
          return /^myelin_event_index_filter_ready\S* 1$/m.test(await metrics.text())
        })
        const results = await Promise.all(stored.map(id => client.append(id, 0, 1).then(() => id, String)))
        t.same(
          results.filter(result => !result.includes('Invalid sequence number')),
          [],
          `run ${run}`
        )
        stored.push(...added)
      } finally {
        client.close()
        await server.stop(signal)
      }
    }
  }
)
