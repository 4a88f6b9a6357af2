import { type BalancingPlan, isSameProcessor, type ProcessorIdentity } from '../messaging/index.js'
import { ServerError } from '../wire/index.js'
import type { Cluster } from './cluster.js'
import type { ContextRecord } from './metadata/records.js'

/** The balanced processors are part of the record of their context, and its leader balances them. */
export function balancingPlan(cluster: Cluster, node: string): BalancingPlan {
  const includes = (processor: ProcessorIdentity) => {
    const record = cluster.admin.metadata.find(processor.context)
    return record !== undefined && balancedIn(record).some(one => isSameProcessor(one, processor))
  }
  return {
    includes,
    assignedToThisNode: () =>
      cluster.admin.metadata.contexts
        .filter(({ balanced, group }) => balanced !== undefined && cluster.reports.leaderOf(group) === node)
        .flatMap(balancedIn),
    // Applications send their strategy at every start, to whichever node they use. So any node takes it, and only a difference is stored.
    set: async (processor, isBalanced) => {
      const { context, name, tokenStoreIdentifier } = processor
      if (cluster.admin.metadata.find(context) === undefined)
        throw new ServerError('AXONIQ-1302', `There is no context ${context}`)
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
