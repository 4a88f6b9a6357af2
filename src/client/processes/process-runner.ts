import type { Session } from '../calls/session.js'
import type { Party } from '../events/blame.js'
import type { Reader } from '../events/reader.js'
import type { RetryPolicy } from '../events/retry-policy.js'
import type { Failure } from '../events/subscription.js'
import type { Processor, RunnableProcess } from '../projections/definition.js'
import { SubscriptionRunner } from '../projections/subscription-runner.js'
import type { StoredEvent } from '../types.js'
import { type Host, isOutage } from './steps.js'

/** An effect occupies its segment while it runs, so one segment would let a slow provider hold up every entity. */
const SEGMENTS = 8

/** Runs the steps of a process on a persistent stream. */
export class ProcessRunner extends SubscriptionRunner {
  protected override readonly defaultSegments = SEGMENTS

  constructor(
    session: Session,
    reader: Reader,
    private readonly process: RunnableProcess,
    private readonly host: Host
  ) {
    super(session, reader, process as unknown as Processor)
  }

  protected override get needsScheduledRetries(): boolean {
    return true
  }

  protected override retryPolicyOf(failure: Failure): RetryPolicy {
    const policy = this.process.effects.get(failure.event.type) ?? super.retryPolicyOf(failure)
    return Object(causeOf(failure.error)).name === 'OutcomeFailure' ? { ...policy, attempts: 1 } : policy
  }

  /** The steps' own calls to the server can fail without the event being at fault. */
  protected override blame(error: unknown): Party {
    return isOutage(causeOf(error)) ? 'database' : super.blame(error)
  }

  protected override handle(event: StoredEvent, signal: AbortSignal): Promise<void> {
    return super.handle(event, signal, { host: this.host })
  }
}

function causeOf(failure: unknown): unknown {
  return Object(failure).cause
}
