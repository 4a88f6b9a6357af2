import { type Clock, type HealthCheck, healthOf, type Problem } from '../../src/kernel/index.js'
import type { HandlerStream, MessageKind, MessageRouter, Messaging } from '../../src/messaging/index.js'

const WAITING_KEYS = { command: 'waitingCommands', query: 'waitingQueries' }
const PLURALS = { command: 'commands', query: 'queries' }
/** A handler is stuck if it has responded to none of this many messages for this long. A few slow messages are not a fault. */
const STUCK_THRESHOLDS = [
  { messages: 100, silentMs: 5000 },
  { messages: 10, silentMs: 60_000 }
]

/**
 * A handler may ignore the queries that were cancelled, so its silence means nothing once it has had no work for this long. This is well
 * above the longest ejection, because the load balancer sends a hung handler only an occasional probe.
 */
const IDLE_MS = 120_000

/** A period in which a handler has received messages, but has not responded to any. */
interface Silence {
  readonly responses: number
  readonly sinceMs: number
  /** The number of messages that the handler had received at the last check. */
  sent: number
  /** When the handler last received a message, or still had one to respond to. */
  busyAtMs: number
}

/**
 * Returns the `command` or `query` component of /actuator/health. It reports WARN, and names the handler, if a handler has stopped
 * responding, or has queued messages and no permits.
 */
export function routerHealth(kind: MessageKind, router: MessageRouter, clock: Clock): HealthCheck {
  const silences = new WeakMap<HandlerStream, Silence>()

  /** Time is measured from the first check that saw the silence, so that the routers need not read the clock for every message. */
  function silentMs(handler: HandlerStream): number {
    const { responses, sentSinceResponse } = handler
    const nowMs = clock.monotonicMs()
    let silence = silences.get(handler)
    if (silence?.responses !== responses || silence.sent === 0) {
      silence = { responses, sinceMs: nowMs, sent: 0, busyAtMs: nowMs }
      silences.set(handler, silence)
    }
    if (sentSinceResponse !== silence.sent || handler.hasUnfinishedMessages) silence.busyAtMs = nowMs
    if (nowMs - silence.busyAtMs >= IDLE_MS) handler.sentSinceResponse = 0
    silence.sent = handler.sentSinceResponse
    return nowMs - silence.sinceMs
  }

  return {
    name: kind,
    check: () => {
      const details: Record<string, unknown> = {}
      const problems: Problem[] = []
      for (const handler of router.handlers()) {
        const { streamId, context, queue } = handler
        details[`${streamId}.${context}.${WAITING_KEYS[kind]}`] = queue.waiting
        details[`${streamId}.${context}.permits`] = queue.permits
        const problem = problemOf(handler, silentMs(handler))
        if (problem !== undefined) problems.push(problem)
      }
      return healthOf(problems, details)
    }
  }
}

function problemOf(handler: HandlerStream, silentMs: number): Problem | undefined {
  const { kind, context, clientId, componentName, queue, sentSinceResponse } = handler
  const common = { severity: 'degraded', context, subject: componentName, command: ['clients'] } as const
  const who = `The ${kind} handler ${clientId} of ${componentName} in context ${context}`
  const queued = `Queued ${PLURALS[kind]}: ${queue.waiting}`
  if (STUCK_THRESHOLDS.some(least => sentSinceResponse >= least.messages && silentMs >= least.silentMs))
    return {
      ...common,
      kind: 'handlerStuck',
      title: `${who} is stuck`,
      meaning: `It has received ${sentSinceResponse} ${PLURALS[kind]} and has responded to none for ${Math.round(silentMs / 1000)} s. Other handlers are not affected. ${queued}`,
      remedy:
        'Check the threads of that instance and what they are waiting for, or restart it. To list the instances, run'
    }
  if (queue.waiting === 0 || queue.permits > 0) return undefined
  return {
    ...common,
    kind: 'handlerOverloaded',
    title: `${who} is overloaded`,
    meaning: `It has used up its permits. ${queued}`,
    remedy: 'Make the handler faster, or add instances. To list the instances, run'
  }
}

/** Creates the `eventProcessors` component of /actuator/health, which is WARN while a processor fails, stalls, or has work and no instance. */
export function processorHealth({
  processors,
  progress
}: Pick<Messaging, 'processors' | 'progress'>): HealthCheck {
  return {
    name: 'eventProcessors',
    check: () => {
      const problems = processors.failing(progress.localReports()).map(
        ({ context, name, clientId, error }): Problem => ({
          kind: 'processorFailing',
          severity: 'degraded',
          context,
          subject: name,
          isClusterWide: true,
          title: `An event processor of ${context} is in error: ${name}`,
          meaning: `Its projections may be out of date. The error is in client ${clientId}`,
          quote: error,
          remedy: 'Fix the cause in the application. To see the error of each segment',
          command: ['processors', 'segments', '-c', context]
        })
      )
      const stalled = progress.stalled().map(
        ({ context, name, progress: { lag, nextToken } }): Problem => ({
          kind: 'processorFailing',
          severity: 'degraded',
          context,
          subject: name,
          isClusterWide: true,
          title: `An event processor of ${context} is stalled: ${name}`,
          meaning: `It has work, but has not advanced for over a minute. ${lag === undefined ? 'Its segments are unclaimed, or hang in their first batch' : `It has not passed event ${nextToken}. Events behind: ${lag}`}`,
          remedy:
            "Look in the application's log and threads for a handler that fails or hangs. To find the segment and its instance",
          command: ['processors', 'segments', '-c', context]
        })
      )
      const abandoned = progress.abandoned().map(
        ({ context, name, application, position, lag }): Problem => ({
          kind: 'processorFailing',
          severity: 'degraded',
          context,
          subject: name,
          isClusterWide: true,
          title: `An event processor of ${context} has no instance: ${name}`,
          meaning: `It has been down, or has kept crashing, for over a minute. ${lag === undefined ? 'How far it has come is unknown' : `It has not passed event ${position}. Events behind: ${lag}`}`,
          remedy: `Start the application ${application}, or find out why it crashes. If the processor was removed or renamed on purpose`,
          command: ['processors', 'dismiss', name, '-c', context]
        })
      )
      return healthOf([...problems, ...stalled, ...abandoned], { inError: problems.length })
    }
  }
}
