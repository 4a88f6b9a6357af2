import type { AccessControl } from '../../src/access/index.js'
import { counter, type MetricsSource } from '../../src/kernel/index.js'

/** Returns the metric of rejected calls and logins. */
export function accessMetrics(control: AccessControl): MetricsSource {
  return {
    *measurements() {
      for (const [reason, count] of control.refusals)
        yield counter('myelin.access.refused', 'Rejected calls and logins', count, { reason })
    }
  }
}
