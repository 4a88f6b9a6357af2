import { type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import { type IdempotentCommands, idempotencyRuleFor, type Messaging } from '../../src/messaging/index.js'

const CAUSES = {
  receipt: {
    meaning: 'succeeds without storing events that refer to it',
    remedy:
      'In Spring Boot, add "@Bean CorrelationDataProvider origin() { return new MessageOriginProvider(); }", because any other provider replaces that default, as does that of axon-tracing-spring-boot-starter. Without Spring Boot, Axon Framework 4 needs a CorrelationDataInterceptor (docs/how-to/make-retries-safe.md). If the command stores no events, take it out of the rule'
  },
  key: {
    meaning: 'always arrives without the metadata entry or the JSON field that the rule names as its key',
    remedy: 'Make the callers send it, or correct the rule. A field must be a string or a number'
  }
}

/** Creates the `rules` component of /actuator/health. It names the rules that match nothing, and one unprotected command per context. */
export function ruleHealth(
  { commands, served, ruleMonitor }: Messaging,
  { monitor }: Pick<IdempotentCommands, 'monitor'>
): HealthCheck {
  return {
    name: 'rules',
    check: () => {
      const problems = new Map<string, Problem>()
      for (const handler of commands.allHandlers()) {
        const { context, componentName, clientId } = handler
        for (const { name, lacks } of monitor.unprotected(handler)) {
          if (problems.has(context)) break
          const rule = idempotencyRuleFor(served.rules(context), name)
          if (rule === undefined) continue
          problems.set(context, {
            kind: 'ruleIneffective',
            severity: 'degraded',
            context,
            isClusterWide: true,
            title: `The idempotency rule ${rule.name} of ${context} does not protect a command: ${name}`,
            meaning: `At instance ${clientId} of ${componentName}, the command ${CAUSES[lacks].meaning}. A retry may be applied twice`,
            remedy: CAUSES[lacks].remedy
          })
        }
      }
      const mismatches = ruleMonitor.mismatches().map(
        ({ context, rule, meaning }): Problem => ({
          kind: 'ruleIneffective',
          severity: 'degraded',
          context,
          isClusterWide: true,
          title: `A rule of ${context} does not match its application: ${rule}`,
          meaning,
          remedy: `Start the application, or correct the context properties ${rule}.* with the names that the dashboard shows. Those of Java messages include their package`
        })
      )
      return healthOf([...problems.values(), ...mismatches], {})
    }
  }
}
