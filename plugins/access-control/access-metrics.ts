import type { AccessAdministration, AccessControl } from '../../src/access/index.js'
import { counter, gauge, type MetricsSource } from '../../src/kernel/index.js'

export function accessMetrics(control: AccessControl, { passwords }: AccessAdministration): MetricsSource {
  return {
    *measurements() {
      for (const [reason, count] of control.refusals)
        yield counter('myelin.access.refused', 'Calls and logins that were refused', count, { reason })
      const { chain, waiting, size } = control.authenticated
      yield gauge('myelin.access.authenticators.pending', 'Open questions to authenticators', chain.pending)
      yield gauge('myelin.access.authenticators.waiting', 'Calls that share an open question', waiting.total)
      yield gauge('myelin.access.authenticators.remembered', 'Remembered answers of authenticators', size)
      yield counter(
        'myelin.access.authenticators.failed',
        'Questions that failed or took too long',
        chain.failures
      )
      yield gauge(
        'myelin.access.watched',
        'Open streams that end when their caller loses the right to them',
        control.held
      )
      yield gauge(
        'myelin.access.passwords.waiting',
        'Password checks that are running or waiting',
        passwords.waiting
      )
    }
  }
}
