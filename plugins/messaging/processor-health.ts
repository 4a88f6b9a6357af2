import { type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import type { Messaging } from '../../src/messaging/index.js'

/** Creates the `eventProcessors` component of /actuator/health, which is WARN while a client of this node reports a processor in error. */
export function processorHealth({ processors }: Pick<Messaging, 'processors'>): HealthCheck {
  return {
    name: 'eventProcessors',
    check: () => {
      const problems = processors.failing().map(
        ({ context, name, clientId, error }): Problem => ({
          kind: 'processorFailing',
          severity: 'degraded',
          context,
          isClusterWide: true,
          title: `An event processor of ${context} is in error: ${name}`,
          meaning: `Its projections may be out of date. Client ${clientId} reports: ${error || 'no details'}`,
          remedy: 'Fix the cause in the application. To see the error of each segment',
          command: ['processors', 'segments', '-c', context]
        })
      )
      return healthOf(problems, { inError: problems.length })
    }
  }
}
