import { HistoryChecker } from '../history/checker.js'
import type { Observer } from '../invariants/observer.js'
import { ValueReader } from './event-values.js'
import { TaggedLoad } from './tagged-load.js'

/** One replication group across all processes, with its observer and history checker. */
export class SimulatedGroup {
  readonly checker = new HistoryChecker()
  /** Decodes the values in log order, in runs with an event store. */
  readonly reader = new ValueReader()
  /** Generates and checks conditional appends, in runs with DCB contexts. */
  readonly tagged = new TaggedLoad()

  constructor(
    readonly id: number,
    readonly observer: Observer
  ) {}
}
