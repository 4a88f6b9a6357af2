import type { AccessAdministration, AccessControl } from '../../src/access/index.js'
import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'

/** Returns the `myelin.access.*` metrics. */
export function accessMetrics(control: AccessControl, { passwords }: AccessAdministration): MetricsSource {
  return {
    *measurements() {
      for (const [reason, count] of control.refusals)
        yield counter('myelin.access.refused', 'Rejected calls and logins', count, { reason })
      const { chain, waiting, size, revalidations } = control.authenticationCache
      yield gauge('myelin.access.authenticators.pending', 'Authenticator requests in progress', chain.pending)
      yield gauge(
        'myelin.access.authenticators.waiting',
        'Calls waiting for the result of an authenticator request that another call started',
        waiting.total
      )
      yield gauge(
        'myelin.access.authenticators.revalidations',
        'Callers with open calls that are waiting to be authenticated again',
        revalidations
      )
      yield gauge('myelin.access.authenticators.remembered', 'Cached authenticator results', size)
      yield counter(
        'myelin.access.authenticators.failed',
        'Authenticator requests that failed or timed out',
        chain.failures
      )
      yield gauge(
        'myelin.access.watched',
        "Open streams that will be closed if their caller's permission is revoked",
        control.watchedCallCount
      )
      yield gauge(
        'myelin.access.passwords.waiting',
        'Password checks that are running or queued',
        passwords.waiting
      )
    }
  }
}
