import { hostname } from 'node:os'
import { Consensus, ConsensusToken, TransportToken } from '../../src/consensus/index.js'
import { Sequencer } from '../../src/eventstore/index.js'
import {
  Clock,
  definePlugin,
  Fatal,
  HealthCheck,
  Logger,
  MetricsSource,
  nodeIdentity
} from '../../src/kernel/index.js'
import { LogStorage } from '../../src/storage/index.js'
import { consensusSettings } from './consensus-options.js'
import { consensusHealth } from './health.js'
import { raftMetrics } from './metrics.js'

/** Provides Raft consensus, which orders the entries of every replication group, on a single node as well as in a cluster. */
export default definePlugin({
  name: 'raft',
  version: '1.0.0',
  kernel: '*',
  provides: [ConsensusToken, Sequencer],
  requires: [LogStorage, TransportToken, Logger, Clock, Fatal],
  extends: [HealthCheck, MetricsSource],
  register: ({ services, settings }) => {
    services.bind(ConsensusToken, bound => {
      const log = bound.get(Logger).child({ logger: 'io.axoniq.axonserver.consensus' })
      return new Consensus({
        ...consensusSettings(settings),
        node: nodeIdentity(settings, hostname()).name,
        log: bound.get(LogStorage),
        transport: bound.get(TransportToken),
        clock: bound.get(Clock),
        runtime: { defer: task => void setImmediate(task) },
        random: Math.random,
        logger: log,
        onFatal: error =>
          bound.get(Fatal).end('exiting because log entries can no longer be stored reliably', error)
      })
    })
    // Many members of `Sequencer` are optional. `Required` makes the compiler report one that `Consensus` lacks, such as after a rename.
    services.bind(Sequencer, bound => bound.get(ConsensusToken) satisfies Required<Sequencer>)
    services.add(HealthCheck, bound => consensusHealth(bound.get(ConsensusToken), bound.get(Clock)))
    services.add(MetricsSource, bound => raftMetrics(bound.get(ConsensusToken)))
  }
})
