import { defineFeature } from '../../core/feature.js'
import type { AggregateNeeds } from './aggregate-calls.js'
import { AggregateCalls } from './aggregate-calls.js'
import type { AggregateStateNeeds } from './aggregate-state.js'
import { AggregateState, classicEndAt } from './aggregate-state.js'
import { AggregateEntry, appendOf } from './append-entry.js'

/** Events that are appended and read by aggregate and sequence number. A checkpoint saves where the classic events end. */
export const aggregateFeature = defineFeature({
  name: 'aggregates',
  entryKinds: AggregateEntry,
  open: (context, classicEnd: number | undefined, needs: AggregateStateNeeds) =>
    new AggregateState(context, classicEnd, needs),
  serve: (store, state, needs: AggregateNeeds) => new AggregateCalls(store, state, needs),
  restoreTransaction: appendOf,
  async recover(_lost, saved) {
    if (saved !== undefined) return undefined
    let classicEnd: number | undefined
    return {
      claim(record) {
        classicEnd ??= classicEndAt(record)
        return undefined
      },
      finish: async () => classicEnd
    }
  }
})
