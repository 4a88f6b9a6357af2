import { type AutoBalancedProcessors, type ProcessorIdentity, processorKey } from '../messaging/index.js'
import { ServerError } from '../wire/index.js'
import type { Cluster } from './cluster.js'
import type { ContextRecord } from './metadata/records.js'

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
  return {
    includes,
    assignedToThisNode: () =>
      cluster.admin.metadata.contexts
        .filter(({ balanced, group }) => balanced !== undefined && cluster.reports.leaderOf(group) === node)
        .flatMap(balancedIn),
    // Clients send their balancing strategy on every start, to whichever node they connect to. Every node therefore accepts the request,
    // but writes to the `_admin` log only if the setting has changed.
    set: async (processor, isBalanced) => {
      const { context, name, tokenStoreIdentifier } = processor
      if (cluster.admin.metadata.find(context) === undefined)
        throw new ServerError('AXONIQ-1302', `Context ${context} does not exist`)
      if (includes(processor) === isBalanced) return
      await cluster.changes.send({
        kind: 'balanceProcessor',
        context,
        name,
        tokenStoreIdentifier,
        isBalanced
      })
    }
  }
}

function balancedIn({ name: context, balanced = [] }: ContextRecord): ProcessorIdentity[] {
  return balanced.map(processor => ({ ...processor, context }))
}
