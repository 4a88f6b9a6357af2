import { Mutex } from '../kernel/index.js'
import { type AutoBalancedProcessors, type ProcessorIdentity, processorKey } from '../messaging/index.js'
import { ServerError } from '../wire/index.js'
import type { Cluster } from './cluster.js'
import type { ContextRecord } from './metadata/records.js'

/**
 * Limits the size of a context's auto-balanced processors as JSON, which is enough for 1,000 with ordinary names. They are part of the
 * cluster metadata, which every node serializes at each checkpoint, and which must fit in one state transfer.
 */
const BALANCED_BYTES_MAX = 128 * 1024
const PENDING_CHANGES_MAX = 1000

/** Creates an `AutoBalancedProcessors` that stores the auto-balanced processors in each context's record. The context's leader balances them. */
export function createBalancingPlan(cluster: Cluster, node: string): AutoBalancedProcessors {
  // A record is replaced when it changes. Lists ask about every processor, so a linear search would make them quadratic.
  const keysByRecord = new WeakMap<ContextRecord, ReadonlySet<string>>()
  const includes = (processor: ProcessorIdentity) => {
    const record = cluster.admin.metadata.find(processor.context)
    if (record?.balanced === undefined) return false
    if (!keysByRecord.has(record)) keysByRecord.set(record, new Set(balancedIn(record).map(processorKey)))
    return keysByRecord.get(record)!.has(processorKey(processor))
  }
  const send = ({ context, name, tokenStoreIdentifier }: ProcessorIdentity, isBalanced: boolean) =>
    cluster.changes.send({ kind: 'balanceProcessor', context, name, tokenStoreIdentifier, isBalanced })
  const change = async (processor: ProcessorIdentity, isBalanced: boolean) => {
    if (includes(processor) === isBalanced) return
    await send(processor, isBalanced)
    for (const oldest of excessOf(cluster.admin.metadata.find(processor.context))) await send(oldest, false)
  }
  const queues = new Map<string, Mutex>()
  return {
    includes,
    assignedToThisNode: () =>
      cluster.admin.metadata.contexts
        .filter(({ balanced, group }) => balanced !== undefined && cluster.reports.leaderOf(group) === node)
        .flatMap(balancedIn),
    // Clients send their balancing strategy on every start, to whichever node they connect to. Every node therefore accepts the request,
    // but writes to the `_admin` log only if the setting has changed.
    set: async (processor, isBalanced) => {
      const { context } = processor
      if (cluster.admin.metadata.find(context) === undefined)
        throw new ServerError('AXONIQ-1302', `Context ${context} does not exist`)
      if (includes(processor) === isBalanced) return
      // One change at a time per context, so that a tenant cannot crowd out other changes to the cluster.
      const queue = queues.get(context) ?? new Mutex()
      if (queue.pending >= PENDING_CHANGES_MAX)
        throw new ServerError(
          'AXONIQ-1900',
          `${PENDING_CHANGES_MAX} changes of a balancing strategy are already pending in context ${context}. Try again later`
        )
      queues.set(context, queue)
      try {
        await queue.run(() => change(processor, isBalanced))
      } finally {
        if (queue.pending === 0) queues.delete(context)
      }
    }
  }
}

/** Returns the oldest processors that must be dropped for the rest to fit in `BALANCED_BYTES_MAX`. */
function excessOf(record: ContextRecord | undefined): ProcessorIdentity[] {
  if (record?.balanced === undefined) return []
  let bytes = 0
  const last = record.balanced.findLastIndex(processor => {
    bytes += Buffer.byteLength(JSON.stringify(processor))
    return bytes > BALANCED_BYTES_MAX
  })
  return balancedIn(record).slice(0, last + 1)
}

function balancedIn({ name: context, balanced = [] }: ContextRecord): ProcessorIdentity[] {
  return balanced.map(processor => ({ ...processor, context }))
}
