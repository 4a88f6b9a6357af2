import { RESULT_NAMES_MAX } from '../handlers/handler.js'
import type { InstanceLoad } from './instance-load.js'
import type { QueryHandler } from './query-handler.js'

/** A handler's entry in the route of a query, with its observed load. */
export class QueryRegistration {
  readonly resultNames = new Set<string>()
  /** Undefined unless a `LoadBalancer` has had to choose between this handler and another. */
  load: InstanceLoad | undefined

  constructor(
    readonly query: string,
    readonly stream: QueryHandler
  ) {}

  /** Records a result type name. At most `RESULT_NAMES_MAX` names are stored, which is harmless because they are only displayed. */
  addResultName(resultName: string): void {
    if (this.resultNames.size < RESULT_NAMES_MAX) this.resultNames.add(resultName)
  }
}
