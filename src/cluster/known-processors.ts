import type { KnownProcessors } from '../messaging/index.js'
import type { Cluster } from './cluster.js'
import { withKnownProcessors } from './metadata/context-changes.js'

/** Creates a `KnownProcessors` that stores the processors in each context's record. The context's leader keeps them up to date. */
export function createKnownProcessors({ admin, reports, changes }: Cluster, node: string): KnownProcessors {
  const of = (context: string) => admin.metadata.find(context)?.processors ?? []
  return {
    of,
    isKeeper: context => {
      const record = admin.metadata.find(context)
      const isSupported =
        admin.unsupportedFieldsIn({ kind: 'saveProcessors', context, processors: [] }).length === 0
      return isSupported && record !== undefined && reports.leaderOf(record.group) === node
    },
    save: async (context, changed) => {
      // At the bound, every round would otherwise write an entry that changes nothing.
      const kept = new Set(withKnownProcessors(of(context), changed))
      const processors = changed.filter(processor => kept.has(processor))
      if (processors.length > 0) await changes.send({ kind: 'saveProcessors', context, processors })
    },
    forget: async (context, { name, application }) => {
      await changes.send({ kind: 'forgetProcessor', context, name, application })
    }
  }
}
