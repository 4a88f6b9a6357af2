import { setImmediate } from 'node:timers/promises'
import type {
  Open,
  PersistentStreamEvent,
  SegmentError,
  SequencingPolicy,
  StreamRequest
} from '../../wire/generated/persistent-streams.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { NextAttempt } from '../../wire/generated/stream-control.js'
import type { BatchHandler } from '../api.js'
import type { Call } from '../calls/call.js'
import { Backoff, EndlessRetry, MovedError, retrying } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { abortable, Monitor, onAbort, sleep, within } from '../calls/waiting.js'
import {
  checkArray,
  checkFunction,
  checkInteger,
  checkName,
  checkObject,
  checkOptions,
  checkString
} from '../check.js'
import { MyelinError } from '../errors.js'
import { heldBytesOf } from '../messages.js'
import type { StoredEvent, SubscribeOptions } from '../types.js'
import { BackgroundAttempts, SILENCE_MS } from './background-attempts.js'
import { Backlog, BacklogTotals } from './backlog.js'
import { blame, type Party } from './blame.js'
import { headOf, trackingHistory } from './history.js'
import { fromTracked } from './stored-events.js'

/** Magic positions of persistent-streams.proto: start at the head, and "nothing of this segment is being processed any more". */
const HEAD = -99
const PENDING_WORK_DONE = -45
const INT32_MAX = 2 ** 31 - 1
/** A batch that takes longer is reported. The server can then name it, and does not recall the segment to find out what is wrong. */
const SLOW_BATCH_MS = 5000
/** How long a replay waits for the rest of a batch. It may never come, because of a filter or because it belongs to other segments. */
const LINGER_MS = 20
/** How long all batches have a single event after contention. Smaller batches would not do: two events are enough for a deadlock. */
const CONTENTION_MS = 30_000

/** The least time for which a worker waits for the server to take a failed event away, before it repeats the event by itself. */
const PARKING_WAIT_MS = 1000
const WITHHELD_TEXT =
  "The attempt has failed. Its error is only in the application's log, because it may quote erased data"

export type Failure = Parameters<NonNullable<SubscribeOptions['parkWhen']>>[0]

/** Thrown by a handler that has noticed its signal between two events. The events up to this position are done. */
export class StoppedAfter extends Error {
  constructor(readonly position: number) {
    super(`The batch was stopped after position ${position}`)
  }
}

/** What `Events.start` adds to a subscription. */
export interface SubscriptionHooks {
  /** Called whenever the server has accepted a call. */
  readonly onOpen?: () => void
  /** Returns whose fault a failed batch is, given what the caller knows about its store. */
  readonly blame?: (error: unknown) => Party
  /** Returns what the server is to do with an event that has failed. Each event then has `attempts` once it has failed. */
  readonly nextAttempt?: (failure: Failure) => NextAttempt
  /**
   * Returns whether a slow attempt may go on in the background, while the events of other sequence keys are handled. It needs `isOneByOne`.
   * The handler's signal is then aborted by a stop, but not by the end of the lease.
   */
  readonly mayRunInBackground?: (event: StoredEvent) => boolean
  /** Whether the types of the filter are added to those of an existing stream. */
  readonly addsTypes?: boolean
  /** The number of segments of a new stream, unless the options set it. */
  readonly segments?: number
  /** Makes each event a batch of its own, so that no finished side effect is repeated. `batchSize` then only sizes the backlog. */
  readonly isOneByOne?: boolean
  /** The history that the context must continue. The subscription updates it, so that it includes every batch. */
  readonly seen?: { history: string }
  /** Identifies the database that keeps the positions. Each event then has a `link`. */
  readonly storeId?: string
  /** Returns the position at which a segment starts, according to that database. */
  readonly seek?: (segment: number) => Promise<number>
}

/** A segment that the server has assigned to this client. */
interface Lease {
  readonly backlog: Backlog
  readonly revocation: AbortController
  /** Whether the server has assigned the segment to this client again. The server would apply a late report to the new lease. */
  isReplaced: boolean
  /** Ends the call. The next one continues behind the events that have been acknowledged. */
  reopen(): void
}

/** Implements `Events.subscribe` with PersistentStreamService.OpenStream. */
export class Subscription {
  readonly #open: Open
  readonly #seen: { history: string }
  readonly #batchSize: number
  readonly #stop = new AbortController()
  readonly #retry: EndlessRetry
  readonly #monitor = new Monitor()
  readonly #totals = new BacklogTotals()
  /** The latest worker of each segment. A new worker waits for the previous one, so a segment's batches never overlap in this process. */
  readonly #workers = new Map<number, { readonly lease: Lease; readonly done: Promise<void> }>()
  readonly #background: BackgroundAttempts
  /** The call that is open, if there is one. */
  #call: Call<StreamRequest, unknown> | undefined
  /** Monotonic. It applies to all segments, because any of them may hold the locks that another one needs. */
  #contendedUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly session: Session,
    name: string,
    private readonly handle: BatchHandler,
    private readonly options: SubscribeOptions,
    private readonly hooks: SubscriptionHooks = {}
  ) {
    checkFunction('handle', handle)
    checkOptions(options, 'from', 'segments', 'policy', 'filter', 'batchSize', 'parkWhen', 'strict')
    if (options.parkWhen !== undefined) checkFunction('parkWhen', options.parkWhen)
    const { from = 0, segments = hooks.segments ?? 1, filter = '', batchSize = 100 } = options
    this.#batchSize = checkInteger('batchSize', batchSize, 1, 10_000)
    this.#retry = new EndlessRetry(session, this.#stop.signal)
    this.#background = new BackgroundAttempts(
      session.options.clock,
      (token, afterMs) =>
        this.#call?.write({ request: { $case: 'runningAttempt', value: { token, afterMs } } }),
      error => session.report(error)
    )
    this.#seen = hooks.seen ?? { history: '' }
    this.#open = {
      streamId: checkName('name', name),
      clientId: session.options.clientId,
      storeId: hooks.storeId,
      confirms: hooks.onOpen && true,
      keepsOrder: hooks.nextAttempt && true,
      addsTypes: hooks.addsTypes,
      initializationProperties: {
        streamName: name,
        segments: checkInteger('segments', segments, 1, INT32_MAX),
        initialPosition: from === 'head' ? HEAD : checkInteger('from', from),
        filter: checkString('filter', filter),
        sequencingPolicy: encodePolicy(options.policy)
      },
      explicitOptions:
        options.strict === false
          ? undefined
          : {
              from: options.from !== undefined,
              segments: options.segments !== undefined,
              policy: options.policy !== undefined,
              filter: options.filter !== undefined
            }
    }
  }

  async run(): Promise<void> {
    const { signal: stop } = this.#stop
    this.session.closing.throwIfAborted()
    const stopListening = onAbort([this.options.signal, this.session.closing], () => this.#stop.abort())
    try {
      await retrying(this.#retry, () => this.#consume())
      // The server ends the call of its own accord only when the stream is deleted. Reopening it would create it again.
      if (!stop.aborted)
        throw new MyelinError('AXONIQ-2311', `The persistent stream ${this.#open.streamId} has been deleted`)
    } catch (error) {
      if (!stop.aborted) throw error
    } finally {
      stopListening()
      this.#stop.abort()
      await this.#workersDone()
      await this.#background.close()
    }
  }

  /** Runs one call. To leave, it lets the running batches finish and acknowledges them, so that nothing is delivered twice. */
  async #consume(): Promise<void> {
    const { signal: stop } = this.#stop
    // Stopping cancels the call only while it is being opened.
    const opening = new AbortController()
    const call = await this.session
      .open(trackingHistory(rpcs.PersistentStreamService.OpenStream, this.#seen), opening.signal)
      .finally(onAbort([stop], reason => opening.abort(reason)))
    const leases = new Map<number, Lease>()
    let isLeaving = false
    const leave = () => {
      if (isLeaving) return
      isLeaving = true
      for (const lease of leases.values()) this.#revoke(lease)
      void this.#finishWork(call).then(() => {
        if (this.#call === call) this.#call = undefined
        call.end()
      })
    }
    call.write({ request: { $case: 'open', value: this.#open }, ...this.#seen })
    this.#call = call
    this.#background.contentErased()
    call.onMove(leave)
    const stopListening = onAbort([stop], leave)
    const memory = this.session.reserve()
    memory?.onEvict(leave)
    if (memory !== undefined) memory.holder = { whileHolding: () => whileUnhandled(leases), discard: leave }
    try {
      for await (const response of call) {
        if (isLeaving || response === null) continue
        // The options have been accepted, and nothing that happens to the stream later makes them a mistake.
        this.#open.explicitOptions = undefined
        const { segment, type, isRetry, attempts, link, isErasure } = response
        if (isErasure) this.#background.contentErased()
        if (type === undefined) this.hooks.onOpen?.()
        const lease = leases.get(segment)
        if (type?.$case === 'event') {
          if (lease !== undefined)
            this.#receive(lease, type.value, call.responseBytes, {
              ...(isRetry && { isRetry }),
              ...(attempts && this.hooks.nextAttempt && { attempts }),
              ...(link && { link })
            })
          continue
        }
        if (lease !== undefined) this.#revoke(lease)
        if (type?.$case === 'open') leases.set(segment, this.#acquire(call, segment, leave))
        else leases.delete(segment)
      }
      if (isLeaving) throw new MovedError()
    } finally {
      this.#call = undefined
      stopListening()
      memory?.close()
      for (const lease of leases.values()) this.#revoke(lease)
    }
  }

  /** Waits for the workers. A stop then hands the segments over, and keeps reporting the attempts in the background until they have ended. */
  async #finishWork(call: Call<StreamRequest, unknown>): Promise<void> {
    await this.#workersDone()
    if (this.#stop.signal.aborted && !this.#background.isEmpty) {
      call.write({ request: { $case: 'leave', value: {} } })
      await this.#background.ended()
    }
    this.#background.reportAll()
  }

  async #workersDone(): Promise<void> {
    await Promise.all(this.#workers.values().map(({ done }) => done))
  }

  #acquire(call: Call<StreamRequest, unknown>, segment: number, reopen: () => void): Lease {
    const grant = (requests: number) =>
      call.write({ request: { $case: 'requests', value: { segment, requests } } })
    const backlog = new Backlog(this.#totals, this.#batchSize, grant)
    const lease: Lease = { backlog, revocation: new AbortController(), isReplaced: false, reopen }
    const previous = this.#workers.get(segment)
    if (previous !== undefined) previous.lease.isReplaced = true
    const done = Promise.resolve(previous?.done)
      .then(() => this.#work(call, segment, lease))
      .finally(() => backlog.close())
    this.#workers.set(segment, { lease, done })
    this.#background.reportEnded()
    return lease
  }

  #receive(
    { backlog, reopen }: Lease,
    { event, replay }: PersistentStreamEvent,
    encodedBytes: number,
    members: object
  ): void {
    const bytes = heldBytesOf(encodedBytes, event!.event!)
    backlog.add(bytes, () => {
      try {
        const memory = this.session.hold(bytes)
        memory?.onEvict(reopen)
        const received = Object.assign(fromTracked(event!, memory), { isReplay: replay }, members)
        if (this.hooks.mayRunInBackground?.(received)) this.#background.received(received)
        return { event: received, memory }
      } catch (error) {
        if (backlog.isEmpty) this.session.report(error)
        return undefined
      }
    })
    this.#monitor.notify()
  }

  #revoke(lease: Lease): void {
    lease.backlog.truncate()
    lease.revocation.abort()
    this.#monitor.notify()
  }

  async #work(call: Call<StreamRequest, unknown>, segment: number, lease: Lease): Promise<void> {
    const { backlog } = lease
    const { signal } = lease.revocation
    const { clock } = this.session.options
    const backoff = new Backoff(this.session, signal)
    let unsent: number | undefined
    const acknowledge = (position = unsent) => {
      unsent = undefined
      if (position !== undefined)
        call.write({ request: { $case: 'acknowledgeProgress', value: { segment, position } } })
    }
    // Events that are handled one by one without waiting for anything share an acknowledgement.
    const acknowledgeSoon = (position: number) => {
      if (unsent === undefined) void setImmediate().then(() => acknowledge())
      unsent = position
    }
    let attempts = 0
    if (this.hooks.seek !== undefined) await this.#seek(call, segment, signal)
    for (;;) {
      await this.#monitor.until(() => !backlog.isEmpty || backlog.isIncomplete)
      const isSingle = this.hooks.isOneByOne || clock.monotonicMs() < this.#contendedUntilMs
      if (!isSingle && backlog.canBatchGrow) await this.#fillBatch(backlog)
      if (backlog.isEmpty && !signal.aborted) lease.reopen()
      if (signal.aborted) {
        acknowledge()
        return acknowledge(PENDING_WORK_DONE)
      }
      const batch = backlog.nextBatch(isSingle)
      const { position } = batch.at(-1)!
      const event = batch[0]!
      const isIsolated = batch.length === 1
      const report = (error: string, details?: Pick<SegmentError, 'declines' | 'nextAttempt'>) => {
        const suspect = { token: event.position, type: event.type, id: event.id, isIsolated, attempts }
        if (!lease.isReplaced)
          call.write({ request: { $case: 'error', value: { segment, error, suspect, ...details } } })
      }
      const reportSlow = () => {
        if (!signal.aborted) report('')
      }
      const slow = attempts > 0 ? undefined : clock.after(SLOW_BATCH_MS, reportSlow)
      const memory = this.session.reserve()
      try {
        if ((await this.#attempt(batch, { segment, signal, ...(memory && { memory }) })) === 'running') {
          acknowledge()
          report('', { nextAttempt: { afterMs: SILENCE_MS, stopsSegment: false } })
          await sleep(clock, PARKING_WAIT_MS, [signal]).catch(() => {})
          continue
        }
      } catch (error) {
        acknowledge(error instanceof StoppedAfter ? error.position : unsent)
        if (signal.aborted) {
          // Other handlers fail because the signal has interrupted them. These do not get that signal, so their errors are real.
          if (this.hooks.mayRunInBackground?.(event)) this.session.report(error)
          continue
        }
        const party = (this.hooks.blame ?? blame)(error)
        if (party === 'event' && isIsolated) attempts = (attempts || failedAttemptsOf(event)) + 1
        const failure = party === 'event' && isIsolated ? { event, error, attempts } : undefined
        const nextAttempt = failure && this.hooks.nextAttempt?.(failure)
        const text = this.#report(error)
        const mayQuote = !this.hooks.mayRunInBackground?.(event) || this.#background.mayQuote(event)
        report(mayQuote ? text : WITHHELD_TEXT, { declines: party === 'instance' || undefined, nextAttempt })
        backlog.batchFailed()
        if (party === 'contention') this.#contendedUntilMs = clock.monotonicMs() + CONTENTION_MS
        if (failure !== undefined) await this.#parkIfChosen(segment, failure, signal)
        if (nextAttempt !== undefined) Object.assign(event, { attempts })
        const waitMs = nextAttempt && Math.max(nextAttempt.afterMs ?? 0, PARKING_WAIT_MS)
        await (waitMs === undefined ? backoff.wait() : sleep(clock, waitMs, [signal])).catch(() => {})
        continue
      } finally {
        slow?.cancel()
        memory?.close()
      }
      attempts = 0
      if (this.hooks.isOneByOne) acknowledgeSoon(position)
      else acknowledge(position)
      backlog.batchDone()
      backoff.reset()
      this.#retry.progressed()
    }
  }

  /** Calls the handler. Resolves with `running` if the attempt goes on in the background. */
  async #attempt(...[batch, info]: Parameters<BatchHandler>): Promise<'running' | undefined> {
    const event = batch[0]!
    if (!this.hooks.mayRunInBackground?.(event)) return void (await this.handle(batch, info))
    return this.#background.run(event, failedAttemptsOf(event) + 1, info.signal, async () => {
      await this.handle(batch, { ...info, signal: this.#stop.signal })
    })
  }

  /** Tells the server where a segment starts. Tries until the lease is revoked. */
  async #seek(call: Call<StreamRequest, unknown>, segment: number, signal: AbortSignal): Promise<void> {
    for (
      const backoff = new Backoff(this.session, signal);
      !signal.aborted;
      await backoff.wait().catch(() => {})
    ) {
      try {
        const token = await abortable(this.hooks.seek!(segment), [signal])
        return call.write({ request: { $case: 'seek', value: { segment, token } } })
      } catch (thrown) {
        if (signal.aborted) return
        const value = { segment, error: this.#report(thrown), suspect: undefined }
        call.write({ request: { $case: 'error', value } })
      }
    }
  }

  /** Reports an error to the application, and returns its text for the server. */
  #report(error: unknown): string {
    this.session.report(error)
    return this.session.describe(error).slice(0, 1000) || 'The handler failed'
  }

  /** Lets the events that have arrived together be decoded. Only a segment that is behind also waits for the network. */
  async #fillBatch(backlog: Backlog): Promise<void> {
    await setImmediate()
    let isDue = false
    const isReady = () => isDue || !backlog.canBatchGrow || !backlog.isBatchBehind(headOf(this.#seen.history))
    if (isReady()) return
    await within(this.session.options.clock, LINGER_MS, this.#monitor.until(isReady))
    isDue = true
  }

  /** Asks the server to park an event if `parkWhen` says so. The server then revokes the lease. If it refuses, the event is repeated. */
  async #parkIfChosen(segment: number, failure: Failure, signal: AbortSignal): Promise<void> {
    try {
      if (this.options.parkWhen?.(failure) !== true) return
      const call = await this.session.open(rpcs.StreamControl.SkipEvent, signal)
      call.write({ streamId: this.#open.streamId, segment, token: failure.event.position })
      call.end()
      for await (const _ of call);
    } catch (error) {
      if (!signal.aborted) this.session.report(error)
    }
  }
}

/** Returns how often an event has failed, on any instance. Only a subscription with the hook `nextAttempt` knows that. */
export function failedAttemptsOf(event: object): number {
  return (event as { attempts?: number }).attempts ?? 0
}

/** Without a policy, the server uses its default where that is safe. */
export function encodePolicy(policy: SubscribeOptions['policy']): SequencingPolicy | undefined {
  if (policy === undefined) return undefined
  checkObject('policy', policy, Object(policy).tag === undefined ? ['name', 'parameters'] : ['tag'])
  if ('tag' in policy)
    return { policyName: 'TagSequencingPolicy', parameter: [checkName('policy.tag', policy.tag)] }
  const { name, parameters = [] } = policy
  const parameter = checkArray('policy.parameters', parameters).map(text =>
    checkString('Each parameter', text)
  )
  return { policyName: checkName('policy.name', name), parameter }
}

/** Yields until the events that are in the backlogs now have been handled or dropped. */
function* whileUnhandled(leases: ReadonlyMap<number, Lease>): Iterable<void> {
  const watches = Array.from(leases.values(), ({ backlog }) => backlog.watch())
  while (watches.some(isUnhandled => isUnhandled())) yield
}
