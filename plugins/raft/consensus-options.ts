import { type ConsensusOptions, LIMITS_DEFAULTS, type Timing } from '../../src/consensus/index.js'
import { defaultNumber, type Settings } from '../../src/kernel/index.js'
import { waitForLeaderMs } from '../../src/wire/grpc/index.js'

const PREFIX = 'axoniq.axonserver.replication'

/** Reads the replication settings from the properties. Throws if the election and heartbeat timeouts are inconsistent. */
export function consensusSettings(
  settings: Settings
): Pick<
  ConsensusOptions,
  'timing' | 'limits' | 'minActiveBackups' | 'replicationRoundsMax' | 'stateOnJoin' | 'transfer' | 'raft'
> {
  return {
    timing: readTiming(settings),
    limits: {
      queueBytesMax: settings.number('myelin.journal.queue-bytes-max'),
      batchBytesMax: settings.number('myelin.journal.batch-bytes-max'),
      catchUpBytesMax: settings.number('myelin.raft.catch-up-bytes-max'),
      cacheBytesMax: logCacheBytesMax(settings.number('myelin.admission.memory-max'))
    },
    minActiveBackups: settings.number(`${PREFIX}.min-active-backups`),
    replicationRoundsMax: settings.number(`${PREFIX}.max-replication-round`),
    stateOnJoin: settings.boolean(`${PREFIX}.force-snapshot-on-join`),
    transfer: { windowChunks: settings.number(`${PREFIX}.snapshot-flow-buffer`) },
    raft: { inflightMessagesMax: settings.number(`${PREFIX}.flow-buffer`) }
  }
}

/** The cache of log entries shrinks with the memory for clients, and so with the memory limit of a container. */
function logCacheBytesMax(clientBytesMax: number): number {
  const fraction = clientBytesMax / defaultNumber('myelin.admission.memory-max')
  return LIMITS_DEFAULTS.cacheBytesMax * Math.min(1, Math.max(1 / 8, fraction))
}

function readTiming(settings: Settings): Partial<Timing> {
  const minElectionMs = settings.number(`${PREFIX}.min-election-timeout`)
  const maxElectionMs = settings.number(`${PREFIX}.max-election-timeout`)
  const heartbeatMs = settings.number(`${PREFIX}.heartbeat-timeout`)
  if (maxElectionMs < minElectionMs) {
    throw new Error(
      `${PREFIX}: max-election-timeout (${maxElectionMs} ms) must not be less than min-election-timeout (${minElectionMs} ms)`
    )
  }
  if (heartbeatMs >= minElectionMs) {
    throw new Error(
      `${PREFIX}: heartbeat-timeout (${heartbeatMs} ms) must be less than min-election-timeout (${minElectionMs} ms)`
    )
  }
  return {
    minElectionMs,
    maxElectionMs,
    waitForLeaderMs: waitForLeaderMs(settings),
    heartbeatMs,
    commitNoticeMs: settings.number('myelin.raft.commit-notice-delay'),
    balanceMs: settings.number('myelin.raft.leader-balance-interval'),
    initialElectionMs: settings.number(`${PREFIX}.initial-election-timeout`)
  }
}
