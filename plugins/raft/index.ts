import { hostname } from 'node:os'
import { Consensus, ConsensusToken, TransportToken } from '../../src/consensus/index.js'
import { Sequencer } from '../../src/eventstore/index.js'
import {
  Clock,
  contribute,
  definePlugin,
  Fatal,
  HealthCheck,
  Logger,
  MetricsSource,
  nodeIdentity,
  provide,
  Settings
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
  services: [
    provide(
      ConsensusToken,
      {
        storage: LogStorage,
        transport: TransportToken,
        settings: Settings,
        clock: Clock,
        log: Logger,
        fatal: Fatal
      },
      ({ storage, transport, settings, clock, log, fatal }) =>
        new Consensus({
          ...consensusSettings(settings),
          node: nodeIdentity(settings, hostname()).name,
          log: storage,
          transport,
          clock,
          runtime: { defer: task => void setImmediate(task) },
          random: Math.random,
          logger: log.child({ logger: 'io.axoniq.axonserver.consensus' }),
          onFatal: error => fatal.end('exiting because log entries can no longer be stored reliably', error)
        })
    ),
    // Many members of `Sequencer` are optional. `Required` makes the compiler report one that `Consensus` lacks, such as after a rename.
    provide(Sequencer, ConsensusToken, consensus => consensus satisfies Required<Sequencer>),
    contribute(HealthCheck, { consensus: ConsensusToken, clock: Clock }, ({ consensus, clock }) =>
      consensusHealth(consensus, clock)
    ),
    contribute(MetricsSource, ConsensusToken, raftMetrics)
  ]
})
