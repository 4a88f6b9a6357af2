import { type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import { type IdempotentCommands, idempotencyRuleFor, type Messaging } from '../../src/messaging/index.js'

const CAUSES = {
  receipt: {
    meaning: 'succeeds without storing events that refer to it',
    remedy:
      'Keep MessageOriginProvider, and in Axon Framework 4 without Spring Boot, register a CorrelationDataInterceptor on the command bus (docs/how-to/make-retries-safe.md). If the command stores no events, take it out of the rule'
  },
  key: {
    meaning: 'always arrives without the metadata entry that the rule names as its key',
    remedy: 'Make the callers send that entry, or correct the rule'
  }
}

/** Creates the `idempotency` component of /actuator/health. It names one command per context that a rule fails to protect. */
export function idempotencyHealth(
  { commands, served }: Messaging,
  { monitor }: IdempotentCommands
): HealthCheck {
  return {
    name: 'idempotency',
    check: () => {
      const problems = new Map<string, Problem>()
      for (const handler of commands.allHandlers()) {
        const { context, componentName, clientId } = handler
        for (const { name, lacks } of monitor.unprotected(handler)) {
          if (problems.has(context)) break
          const rule = idempotencyRuleFor(served.rules(context), name)
          if (rule === undefined) continue
          problems.set(context, {
            kind: 'commandUnprotected',
            severity: 'degraded',
            context,
            isClusterWide: true,
            title: `The idempotency rule ${rule.name} of ${context} does not protect a command: ${name}`,
            meaning: `At instance ${clientId} of ${componentName}, the command ${CAUSES[lacks].meaning}. A retry may be applied twice`,
            remedy: CAUSES[lacks].remedy
          })
        }
      }
      return healthOf([...problems.values()], {})
    }
  }
}
