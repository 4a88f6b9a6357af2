import type { Feature } from '../../core/feature.js'
import { AggregateCalls } from './aggregate-calls.js'
import { AggregateState, classicEndAt } from './aggregate-state.js'
import { AggregateEntry } from './append-entry.js'

/** Events that are appended and read by aggregate and sequence number. A checkpoint saves where the classic events end. */
export const aggregateFeature: Feature<AggregateState, AggregateCalls, number | undefined> = {
  entryKinds: AggregateEntry,
  open: (context, classicEnd) => new AggregateState(context, classicEnd),
  serve: store => new AggregateCalls(store),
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
}
