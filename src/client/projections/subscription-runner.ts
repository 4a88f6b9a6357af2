import type { GetProgressResponse, NextAttempt, SkippedEvent } from '../../wire/generated/stream-control.js'
import type { BatchHandler } from '../api.js'
import { MyelinError, NewerVersionError } from '../errors.js'
import { blame, type Party } from '../events/blame.js'
import { DEFAULT_RETRY, delayAfter, type RetryPolicy, toRetryPolicy } from '../events/retry-policy.js'
import { type Failure, Subscription, type SubscriptionHooks } from '../events/subscription.js'
import type { StoredEvent, SubscribeOptions } from '../types.js'
import { EventFailure, Runner, type Status } from './runner.js'

/** Small, because side effects are slow, so that little is gained by fetching events far ahead. */
const BATCH_SIZE = 10
/** A projection's failures burden nobody else, and its readers are waiting. */
const PROJECTION_RETRY: RetryPolicy = { ...DEFAULT_RETRY, maxDelayMs: 60_000 }

/** Runs handlers on a persistent stream, whose positions the server keeps. */
export class SubscriptionRunner extends Runner {
  protected readonly filter =
    `payloadType in [${[...this.definition.handlers.keys()].sort().map(quote).join(', ')}]`
  /** What a kind of definition adds to its subscription. */
  protected readonly hooks: SubscriptionHooks = {}
  /** Whether the server can retry events at a set time, as of the latest `progress`. */
  #schedulesRetries = false

  protected async run(signal: AbortSignal, onOpen: () => void): Promise<void> {
    const handle: BatchHandler = ([event], { signal }) => this.#handleKnown(event!, signal)
    const hooks = { ...this.hooks, onOpen, isOneByOne: true, addsTypes: true }
    await this.subscribe(handle, { signal, batchSize: BATCH_SIZE }, hooks)
  }

  /** The stream has the types of all releases, so an event without a handler is work for another one. */
  #handleKnown(event: StoredEvent, signal: AbortSignal): Promise<void> {
    const { name, handlers } = this.definition
    if (handlers.has(event.type)) return this.handle(event, signal)
    throw new NewerVersionError(
      `${name} has no handler for ${event.type} at position ${event.position}, unlike another release. Update the application. If the handler is gone for good, run "myelin streams remove-type ${name} --type ${event.type} -c ${this.context}"`
    )
  }

  protected async status(marker?: number): Promise<Status> {
    const progress = await this.progress(undefined, marker)
    return statusOf(progress, segment => progress.segments[segment]!.marker)
  }

  protected async revision(): Promise<string | undefined> {
    return (await this.progress()).segments.map(({ marker }) => marker).join()
  }

  protected subscribe(
    handle: BatchHandler,
    defaults: SubscribeOptions,
    hooks: SubscriptionHooks
  ): Promise<void> {
    const { store, version, setup, parkWhen, retry, ...chosen } = this.definition.options
    const options: SubscribeOptions = {
      ...defaults,
      ...chosen,
      filter: this.filter,
      // Until all nodes have been upgraded, parking takes a call of its own.
      parkWhen: this.#schedulesRetries ? undefined : failure => this.#isParked(failure)
    }
    const blame = (error: unknown) => this.blame(error)
    const nextAttempt = (failure: Failure) => this.#nextAttempt(failure)
    return new Subscription(this.session, this.definition.name, handle, options, {
      ...hooks,
      blame,
      nextAttempt
    }).run()
  }

  /** Whether the definition must not run with a server that forgets when an event is to be retried. */
  protected get needsScheduledRetries(): boolean {
    return this.definition.options.retry !== undefined
  }

  protected retryPolicyOf(_failure: Failure): RetryPolicy {
    const { retry, store } = this.definition.options
    return toRetryPolicy(retry, store && PROJECTION_RETRY)
  }

  /** Without a policy, nothing says which events are independent. Parking is the user's decision to go on regardless. */
  #nextAttempt(failure: Failure): NextAttempt {
    const isParked = this.#schedulesRetries && this.#isParked(failure)
    const afterMs = isParked ? undefined : delayAfter(failure.attempts, this.retryPolicyOf(failure))
    return { afterMs, stopsSegment: afterMs !== undefined && this.definition.options.policy === undefined }
  }

  #isParked(failure: Failure): boolean {
    try {
      return (
        this.definition.options.parkWhen?.({ ...failure, error: (failure.error as Error).cause }) === true
      )
    } catch (error) {
      this.session.report(error)
      return false
    }
  }

  protected blame(error: unknown): Party {
    return blame(error, {
      isFromHandler: error instanceof EventFailure,
      store: this.definition.options.store
    })
  }

  protected override async progress(signal?: AbortSignal, marker?: number): Promise<GetProgressResponse> {
    const progress = await super.progress(signal, marker)
    this.#schedulesRetries = progress.schedulesRetries
    if (progress.schedulesRetries || !this.needsScheduledRetries) return progress
    throw new MyelinError(
      'AXONIQ-2311',
      `${this.definition.name} needs retry policies, which a node of the context does not support. Upgrade all nodes`
    )
  }
}

/** Returns the status of the slowest segment. */
export function statusOf(
  { segments, isPaused, skipped }: GetProgressResponse,
  markerOf: (segment: number) => number
): Status {
  if (segments.length === 0) return { marker: -1, reason: 'No instance has started it' }
  const markers = segments.map((_, segment) => markerOf(segment))
  const marker = Math.min(...markers)
  const waiting = skipped.find(({ isWaiting }) => isWaiting)
  const describe = ({ token, error }: SkippedEvent) =>
    `Event ${token} ${error ? `waits for a retry: ${error}` : 'is still being handled'}`
  const stopping = skipped.find(({ stopsSegment, token }) => stopsSegment && token < marker)
  if (stopping !== undefined) return { marker: stopping.token, reason: describe(stopping) }
  const segment = markers.indexOf(marker)
  const { clientId, error } = segments[segment]!
  const state = isPaused ? 'is paused' : `runs on ${clientId || 'no instance'}`
  return {
    marker,
    reason: `Segment ${segment} is at position ${marker}, and ${state}${error && `: ${error}`}`,
    waiting: waiting && { marker: waiting.token, reason: describe(waiting) }
  }
}

/** Returns a string literal of the search language. */
function quote(text: string): string {
  return `"${text.replaceAll('"', '\\"')}"`
}
