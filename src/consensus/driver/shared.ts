import type { Message } from '../core/index.js'
import type { GroupMessage, Transport } from '../ports.js'
import { TransferManager } from '../transfer/index.js'
import { DiskWatchdog } from './log/disk-watchdog.js'
import { LogCache } from './log/log-cache.js'
import { LogWriter } from './log/log-writer.js'
import { CommitNotices } from './messages/commit-notices.js'
import { ConsensusMetrics } from './metrics.js'
import { type ConsensusOptions, resolveSettings } from './options.js'
import { GroupScheduler } from './scheduling/group-scheduler.js'

/** The resources shared by all groups of a process. */
export type SharedResources = Readonly<ReturnType<typeof createSharedResources>>

export function createSharedResources(options: ConsensusOptions) {
  const { clock, log, logger, runtime, transport, random, onFatal } = options
  const settings = resolveSettings(options)
  const { limits, timing } = settings
  const metrics = new ConsensusMetrics()
  const now = () => clock.monotonicMs()
  const outbox = new Outbox(transport)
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
      writer.wakeWaiting()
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
    watchdog: new DiskWatchdog({ writer, timing, logger, onFatal }),
    cache: new LogCache(log, limits),
    /** Current node names by member id. They override the names in the membership, which are stale after a node is renamed. */
    locatedNodes: new Map<number, string>(),
    liveness: new NodeLiveness(2 * settings.ticks.heartbeatTicks),
    /** The total size of the pending proposals. */
    budget: { bytes: 0 },
    /** The total size of the logs that are kept for members to catch up (`LogCompaction`). */
    catchUp: { bytes: 0 },
    outbox,
    commitNotices: new CommitNotices(timing.commitNoticeMs, clock, metrics),
    transfers: new TransferManager({ clock, log: logger, limits: options.transfer ?? {} }),
    /** See `Consensus.limitFeatureVersions`. */
    featureVersions: { limitOf: (_group: number) => Number.POSITIVE_INFINITY },
    listeners: options.events === undefined ? [] : [options.events],
    metrics
  }
}

/** Batches the outgoing messages of one loop iteration into a single transport call per node. */
class Outbox {
  #byNode = new Map<string, GroupMessage[]>()

  constructor(private readonly transport: Transport | undefined) {}

  add(node: string, group: number, message: Message): void {
    const waiting = this.#byNode.get(node)
    if (waiting === undefined) this.#byNode.set(node, [{ group, message }])
    else waiting.push({ group, message })
  }

  flush(): void {
    if (this.#byNode.size === 0) return
    for (const [node, messages] of this.#byNode) this.transport?.send(node, messages)
    // `clear` would leave the old table in the old generation, where it keeps the messages alive until a full collection.
    this.#byNode = new Map()
  }
}

/**
 * Tracks which nodes have recently sent a message for any group. It counts ticks instead of time, so that a blocked event loop does not
 * make other nodes appear dead.
 */
class NodeLiveness {
  readonly #silentTicks = new Map<string, number>()

  constructor(private readonly silentTicksMax: number) {}

  recordContact(node: string): void {
    this.#silentTicks.set(node, 0)
  }

  isLive(node: string | undefined): boolean {
    return node !== undefined && this.#silentTicks.has(node)
  }

  tick(): void {
    for (const [node, ticks] of this.#silentTicks) {
      if (ticks < this.silentTicksMax) this.#silentTicks.set(node, ticks + 1)
      else this.#silentTicks.delete(node)
    }
  }
}
