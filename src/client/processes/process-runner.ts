import type { Session } from '../calls/session.js'
import type { Party } from '../events/blame.js'
import type { Reader } from '../events/reader.js'
import type { RetryPolicy } from '../events/retry-policy.js'
import type { Failure, SubscriptionHooks } from '../events/subscription.js'
import type { Processor, RunnableProcess } from '../projections/definition.js'
import { SubscriptionRunner } from '../projections/subscription-runner.js'
import type { StoredEvent } from '../types.js'
import { recordTypesOf } from './records.js'
import { type Host, isOutage } from './steps.js'

/** Steps wait for the server or a provider most of the time, so several run at once. */
const SEGMENTS = 8

/** Runs the steps of a process on a persistent stream. */
export class ProcessRunner extends SubscriptionRunner {
  /** Only effects and commands wait for others. If the server itself is slow, more steps at once would not help. */
  protected override readonly hooks: SubscriptionHooks = {
    segments: SEGMENTS,
    mayRunInBackground: ({ type }) =>
      this.process.effects.has(type) || type === recordTypesOf(this.process.name).commandIssued
  }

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
