import type { Open, StreamRequest, StreamSignal } from '../../wire/generated/persistent-streams.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { BatchHandler, SubscribeOptions } from '../api.js'
import type { Call } from '../calls/call.js'
import { Permits } from '../calls/permits.js'
import { Backoff, EndlessRetry, MovedError, retrying } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { Monitor, onAbort } from '../calls/waiting.js'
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
import { fromTracked } from './stored-events.js'

/** Magic positions of persistent-streams.proto: start at the head, and "nothing of this segment is being processed any more". */
const HEAD = -99
const PENDING_WORK_DONE = -45
const INT32_MAX = 2 ** 31 - 1

type Batch = Parameters<BatchHandler>[0]

/** A segment that the server has assigned to this client. */
interface Lease {
  readonly unhandled: Batch[number][]
  readonly permits: Permits
  readonly revocation: AbortController
}

/** Implements `Events.subscribe` with PersistentStreamService.OpenStream. */
export class Subscription {
  readonly #open: Open
  readonly #batchSize: number
  readonly #stop = new AbortController()
  readonly #retry: EndlessRetry
  readonly #monitor = new Monitor()
  /** The latest worker of each segment. A new worker waits for the previous one, so a segment's batches never overlap in this process. */
  readonly #workers = new Map<number, Promise<void>>()

  constructor(
    private readonly session: Session,
    name: string,
    private readonly handle: BatchHandler,
    private readonly options: SubscribeOptions
  ) {
    checkFunction('handle', handle)
    checkOptions(options, 'from', 'segments', 'policy', 'filter', 'batchSize')
    const { from = 0, segments = 1, filter = '', batchSize = 100 } = options
    const { policy = { name: 'SequentialPerAggregatePolicy' } } = options
    const { parameters = [] } = checkObject('policy', policy, ['name', 'parameters'])
    this.#batchSize = checkInteger('batchSize', batchSize, 1, 10_000)
    this.#retry = new EndlessRetry(session, this.#stop.signal)
    this.#open = {
      streamId: checkName('name', name),
      clientId: session.options.clientId,
      initializationProperties: {
        streamName: name,
        segments: checkInteger('segments', segments, 1, INT32_MAX),
        initialPosition: from === 'head' ? HEAD : checkInteger('from', from),
        filter: checkString('filter', filter),
        sequencingPolicy: {
          policyName: checkName('policy.name', policy.name),
          parameter: checkArray('policy.parameters', parameters).map(text =>
            checkString('Each parameter', text)
          )
        }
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
      await Promise.all(this.#workers.values())
    }
  }

  /** Runs one call. To leave, it lets the running batches finish and acknowledges them, so that nothing is delivered twice. */
  async #consume(): Promise<void> {
    const { signal: stop } = this.#stop
    // Stopping cancels the call only while it is being opened.
    const opening = new AbortController()
    const call = await this.session
      .open(rpcs.PersistentStreamService.OpenStream, opening.signal)
      .finally(onAbort([stop], reason => opening.abort(reason)))
    const leases = new Map<number, Lease>()
    let isLeaving = false
    const leave = () => {
      if (isLeaving) return
      isLeaving = true
      for (const lease of leases.values()) this.#revoke(lease)
      void Promise.all(this.#workers.values()).then(() => call.end())
    }
    call.write({ request: { $case: 'open', value: this.#open } })
    call.onMove(leave)
    const stopListening = onAbort([stop], leave)
    try {
      for await (const { segment, type } of call) {
        if (isLeaving) continue
        const lease = leases.get(segment)
        if (type?.$case === 'event') {
          lease?.permits.received()
          lease?.unhandled.push(
            Object.assign(fromTracked(type.value.event!), { isReplay: type.value.replay })
          )
          this.#monitor.notify()
          continue
        }
        if (lease !== undefined) this.#revoke(lease)
        if (type?.$case === 'open') leases.set(segment, this.#acquire(call, segment))
        else leases.delete(segment)
      }
      if (isLeaving) throw new MovedError()
    } finally {
      stopListening()
      for (const lease of leases.values()) this.#revoke(lease)
    }
  }

  #acquire(call: Call<StreamRequest, StreamSignal>, segment: number): Lease {
    const grant = (requests: number) =>
      call.write({ request: { $case: 'requests', value: { segment, requests } } })
    // The next batch arrives while one is being handled.
    const permits = new Permits(2 * this.#batchSize, grant)
    const lease: Lease = { unhandled: [], permits, revocation: new AbortController() }
    const previous = this.#workers.get(segment) ?? Promise.resolve()
    this.#workers.set(
      segment,
      previous.then(() => this.#work(call, segment, lease))
    )
    return lease
  }

  #revoke(lease: Lease): void {
    lease.revocation.abort()
    this.#monitor.notify()
  }

  async #work(call: Call<StreamRequest, StreamSignal>, segment: number, lease: Lease): Promise<void> {
    const { unhandled, permits } = lease
    const { signal } = lease.revocation
    const backoff = new Backoff(this.session, signal)
    const acknowledge = (position: number) =>
      call.write({ request: { $case: 'acknowledgeProgress', value: { segment, position } } })
    for (;;) {
      await this.#monitor.until(() => unhandled.length > 0 || signal.aborted)
      if (signal.aborted) return acknowledge(PENDING_WORK_DONE)
      const count = Math.min(unhandled.length, this.#batchSize)
      try {
        await this.handle(unhandled.slice(0, count), { segment, signal })
      } catch (error) {
        if (signal.aborted) continue
        this.session.report(error)
        const text = this.session.describe(error).slice(0, 1000)
        call.write({ request: { $case: 'error', value: { segment, error: text } } })
        await backoff.wait().catch(() => {})
        continue
      }
      acknowledge(unhandled.splice(0, count).at(-1)!.position)
      if (!signal.aborted) permits.processed(count)
      backoff.reset()
      this.#retry.progressed()
    }
  }
}
