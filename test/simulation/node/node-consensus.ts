import { Consensus } from '../../../src/consensus/index.js'
import { silentLogger } from '../../../src/kernel/index.js'
import type { LogStorage } from '../../../src/storage/index.js'
import type { ProcessClock } from './process-clock.js'
import type { SimulatedProcess } from './simulated-process.js'

export interface NodeConsensusOptions {
  readonly process: SimulatedProcess
  readonly clock: ProcessClock
  readonly log: LogStorage
}

/** Creates the real consensus driver on simulated ports. */
export function createConsensus({ process, clock, log }: NodeConsensusOptions): Consensus {
  const { world, incarnation } = process
  const { config, nodeConfig } = world
  return new Consensus({
    node: process.name,
    log,
    clock,
    runtime: { defer: task => void process.later(0, task) },
    random: world.electionRandom,
    logger: world.logger ?? silentLogger,
    onFatal: process.onFatal(),
    transport: process.transport!,
    timing: nodeConfig.timing,
    limits: nodeConfig.limits,
    minActiveBackups: config.minActiveBackups,
    raft: nodeConfig.raft,
    events: {
      failed: (group, error) => {
        if (process.incarnation === incarnation) world.losses.groupFailed(process, group, error)
      }
    }
  })
}
