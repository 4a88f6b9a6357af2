import type { Part } from '../part.js'
import { AggregateCalls } from './aggregate-calls.js'
import { AggregateState } from './aggregate-state.js'
import { AggregateEntry } from './append-entry.js'

/** Events that are appended and read by aggregate and sequence number. */
export const aggregatePart: Part<AggregateState, AggregateCalls> = {
  entryKinds: AggregateEntry,
  open: context => new AggregateState(context),
  serve: store => new AggregateCalls(store)
}
