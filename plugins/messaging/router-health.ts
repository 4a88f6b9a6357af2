import type { HealthCheck } from '../../src/kernel/index.js'
import type { MessageKind, MessageRouter } from '../../src/messaging/index.js'

const WAITING_KEYS = { command: 'waitingCommands', query: 'waitingQueries' }

/** Returns the `command` or `query` component of /actuator/health. It reports WARN if a handler has queued messages and no permits. */
export function routerHealth(kind: MessageKind, router: MessageRouter): HealthCheck {
  return {
    name: kind,
    check: () => {
      const details: Record<string, unknown> = {}
      let isStuck = false
      for (const { streamId, context, queue } of router.handlers()) {
        details[`${streamId}.${context}.${WAITING_KEYS[kind]}`] = queue.waiting
        details[`${streamId}.${context}.permits`] = queue.permits
        if (queue.waiting > 0 && queue.permits <= 0) isStuck = true
      }
      return { status: isStuck ? 'WARN' : 'UP', details }
    }
  }
}
