import { TransferManager } from '../transfer/index.js'
import { EventHub } from './event-hub.js'
import { BatchWaiters } from './log/batch-waiters.js'
import { DiskWatchdog } from './log/disk-watchdog.js'
import { LogCache } from './log/log-cache.js'
import { LogWriter } from './log/log-writer.js'
import { CommitNotices } from './messages/commit-notices.js'
import { Outbox } from './messages/outbox.js'
import { ConsensusMetrics } from './metrics.js'
import { type ConsensusOptions, resolveSettings } from './options.js'
import { FailoverScheduler } from './scheduling/failover-scheduler.js'
import { GroupScheduler } from './scheduling/group-scheduler.js'
import { NodeLiveness } from './scheduling/node-liveness.js'

/** The resources shared by all groups of a process. Only `Consensus` and `Group` see all of them; each component gets what it needs. */
export type SharedResources = Readonly<ReturnType<typeof createSharedResources>>

export function createSharedResources(options: ConsensusOptions) {
  const { clock, log, logger, runtime, transport, random, onFatal } = options
  const settings = resolveSettings(options)
  const { limits, timing } = settings
  const metrics = new ConsensusMetrics()
  const now = () => clock.monotonicMs()
  const outbox = new Outbox(transport)
  const batchWaiters = new BatchWaiters()
  const writer: LogWriter = new LogWriter({
    log,
    now,
    ended: () => loop.run(),
    retryLater: () => clock.after(timing.fullRetryMs, () => writer.retry())
  })
  const loop = new GroupScheduler({
    runtime,
    now,
    sliceMs: limits.sliceMs,
    flush: () => {
      // Send first, so that the leader's write runs in parallel with replication (dissertation §10.2.1).
      outbox.flush()
      writer.submit()
      if (writer.fillingBytes === 0) batchWaiters.wakeAll()
    }
  })
  return {
    ...settings,
    log,
    transport,
    clock,
    logger,
    random,
    now,
    loop,
    writer,
    batchWaiters,
    watchdog: new DiskWatchdog({ writer, timing, logger, onFatal }),
    cache: new LogCache(log, limits),
    /** Node names by member id. See `Consensus.overrideNodeNames`. */
    locatedNodes: new Map<number, string>(),
    liveness: new NodeLiveness(2 * settings.ticks.heartbeatTicks),
    failover: new FailoverScheduler({ clock, ticks: settings.ticks, limits, metrics }),
    budget: { bytes: 0 },
    outbox,
    commitNotices: new CommitNotices(timing.commitNoticeMs, clock, metrics),
    transfers: new TransferManager({ clock, log: logger, limits: options.transfer ?? {} }),
    events: new EventHub(options.events),
    metrics
  }
}
