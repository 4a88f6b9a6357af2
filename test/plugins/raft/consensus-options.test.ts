import t from 'tap'
import { consensusSettings } from '../../../plugins/raft/consensus-options.js'
import { createSettings } from '../../../src/kernel/config/index.js'

function timingFor(minMs: number, maxMs: number, heartbeatMs: number) {
  const properties = {
    'axoniq.axonserver.replication.min-election-timeout': String(minMs),
    'axoniq.axonserver.replication.max-election-timeout': String(maxMs),
    'axoniq.axonserver.replication.heartbeat-timeout': String(heartbeatMs)
  }
  return consensusSettings(createSettings(properties, '.')).timing
}

t.test('inconsistent election and heartbeat timeouts are rejected', async t => {
  t.match(timingFor(1000, 1000, 999), { minElectionMs: 1000, maxElectionMs: 1000, heartbeatMs: 999 })
  t.throws(() => timingFor(1000, 999, 100), {
    message: /replication: max-election-timeout \(999 ms\) must not be less than min-election-timeout/
  })
  t.throws(() => timingFor(1000, 2000, 1000), {
    message: /replication: heartbeat-timeout \(1000 ms\) must be less than min-election-timeout/
  })
})
