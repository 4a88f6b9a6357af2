import { type Cluster, RECEIPTS_MAX, RECEIPTS_MAX_PROPERTY } from '../../src/cluster/index.js'
import {
  type ContextStore,
  type EventStore,
  NEAR_QUOTA_RATIO,
  receiptFeature,
  STORAGE_QUOTA_PROPERTY
} from '../../src/eventstore/index.js'
import {
  counter,
  gauge,
  type HealthCheck,
  healthOf,
  type MetricsSource,
  type Problem,
  shareOf
} from '../../src/kernel/index.js'

const MIB = 1024 * 1024
/** The suggested quota is this many times the current usage. */
const SUGGESTED_GROWTH = 1.5

/** Creates the `storageQuota` component of /actuator/health, which reports the contexts that are near or at their quota or receipt limit. */
export function quotaHealth(
  { admin, reports, view: { node } }: Cluster,
  eventStore: EventStore
): HealthCheck {
  // A command for the node that prints it works with that node's system token.
  const isAdminNode = () =>
    admin.metadata.groupOf(admin.metadata.admin).members.some(member => member.node === node)
  return {
    name: 'storageQuota',
    check: () =>
      healthOf(
        eventStore
          .stores()
          .flatMap(store => [...storageShortage(store), ...receiptShortage(store)])
          .map(problem => ({
            ...problem,
            commandNode: isAdminNode() ? node : reports.leaderOf(admin.metadata.admin.group),
            isClusterWide: true
          }))
      )
  }
}

function storageShortage({ name: context, quota }: ContextStore): Problem[] {
  const { quotaBytes } = quota
  if (quotaBytes === undefined) return []
  const { usedBytes } = quota
  if (usedBytes < NEAR_QUOTA_RATIO * quotaBytes) return []
  const isFull = usedBytes >= quotaBytes
  const suggestedMiB = Math.ceil((SUGGESTED_GROWTH * Math.max(usedBytes, quotaBytes)) / MIB)
  const usage = `It uses ${Math.floor((100 * usedBytes) / quotaBytes)}% of its ${quotaBytes.toLocaleString('en')} bytes`
  return [
    {
      kind: 'quotaLow',
      severity: isFull ? 'broken' : 'degraded',
      context,
      title: `Context ${context} ${isFull ? 'has reached' : 'is close to'} its storage quota`,
      meaning: `${usage}. ${isFull ? 'Appends are' : 'At the quota, appends will be'} rejected, but reads still work`,
      remedy:
        'Check the free disk space and raise the quota, or let old events expire once they are backed up',
      isCommandOptional: true,
      command: ['update-context', '-c', context, '-prop', `${STORAGE_QUOTA_PROPERTY}=${suggestedMiB}MB`]
    }
  ]
}

function receiptShortage(store: ContextStore): Problem[] {
  const { counts, limits, largestOwnerCount: own } = store.feature(receiptFeature)
  // The caller that holds the most is the first to reach its share.
  const share = own === 0 ? Number.POSITIVE_INFINITY : shareOf(limits.countMax, counts.explicit - own)
  const isNear = counts.explicit >= NEAR_QUOTA_RATIO * limits.countMax || own >= NEAR_QUOTA_RATIO * share
  if (!isNear) return []
  const isFull = counts.explicit >= limits.countMax || own >= share
  const ofCaller =
    own === 0 ? '' : `, and one caller holds ${own} of the ${Math.max(0, share)} that are its share`
  const suggested = Math.min(
    RECEIPTS_MAX,
    Math.ceil(SUGGESTED_GROWTH * Math.max(counts.explicit, limits.countMax))
  )
  const canRaise = suggested > limits.countMax
  return [
    {
      kind: 'receiptsNearlyFull',
      severity: isFull ? 'broken' : 'degraded',
      context: store.name,
      title: `Context ${store.name} ${isFull ? 'has run' : 'is running'} out of receipts`,
      meaning: `It holds ${counts.explicit} of at most ${limits.countMax}${ofCaller}. At the limit, new idempotency keys and idempotent commands are refused`,
      remedy: `Shorten receipts.window for future receipts${canRaise ? ', or raise the limit' : ''}`,
      isCommandOptional: canRaise,
      command: canRaise
        ? ['update-context', '-c', store.name, '-prop', `${RECEIPTS_MAX_PROPERTY}=${suggested}`]
        : undefined
    }
  ]
}

/** Creates the `myelin.context.storage.*` metrics of the contexts that this node stores. */
export function quotaMetrics(eventStore: EventStore): MetricsSource {
  return {
    *measurements() {
      for (const { name: context, quota } of eventStore.stores()) {
        const tags = { context }
        yield gauge(
          'myelin.context.storage.used',
          'Storage that the replica of a context uses. It includes the state store only if the context has a quota.',
          quota.usedBytes,
          tags,
          'bytes'
        )
        const { quotaBytes } = quota
        if (quotaBytes === undefined) continue
        yield gauge('myelin.context.storage.quota', 'Storage quota of a context', quotaBytes, tags, 'bytes')
        yield counter(
          'myelin.context.storage.rejected',
          'Writes rejected because a context was at its storage quota',
          quota.rejections,
          tags
        )
      }
    }
  }
}
