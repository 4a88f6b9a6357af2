import { HistoryChecker } from '../history/checker.js'
import type { Observer } from '../invariants/observer.js'
import { ValueReader } from './event-values.js'
import { TaggedLoad } from './tagged-load.js'

/** One replication group on all processes, with its observer and checker. */
export class SimulatedGroup {
  readonly checker = new HistoryChecker()
  /** Decodes the values in the order of the log, for runs with an event store. */
  readonly reader = new ValueReader()
  /** For runs with DCB contexts. */
  readonly tagged = new TaggedLoad()

  constructor(
    readonly id: number,
    readonly observer: Observer
  ) {}
}
