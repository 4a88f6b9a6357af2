import { type Rpc, rpcs } from '../../wire/generated/rpcs.js'
import type { Sourced, StreamOptions } from '../api.js'
import type { Call } from '../calls/call.js'
import { Permits } from '../calls/permits.js'
import { EndlessRetry, failOnMove, resuming, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { ConnectionError } from '../errors.js'
import type { AggregateEvent, Snapshot, StoredEvent } from '../types.js'
import type { EncodedCriteria } from './criteria.js'
import { readHistory, trackingHistory } from './history.js'
import { fromAggregate, fromSequenced, fromTracked } from './stored-events.js'

const STREAM_PERMITS = 4096

/** Reads events. After a failure, each read continues behind the last event that it has yielded. */
export class Reader {
  /** The highest marker that the server has returned. An append that starts now is stored at or after it. */
  knownHead = 0

  constructor(private readonly session: Session) {}

  source(criterion: EncodedCriteria, from: number, signal?: AbortSignal): Sourced {
    let marker: number | undefined
    const events = () => {
      const request = { fromSequence: from, criterion, history: '' }
      const reader = this
      marker = undefined
      return resuming(new TimedRetry(this.session, signal), async function* () {
        const call = await reader.#request(rpcs.DcbEventStore.Source, request, signal)
        let head: number | undefined
        for await (const response of call) {
          const result = response?.result
          if (result?.$case === 'consistencyMarker') head = result.value
          if (result?.$case !== 'event') continue
          request.fromSequence = result.value.sequence + 1
          yield fromSequenced(result.value)
        }
        if (head === undefined) throw new ConnectionError('The server ended a read without a marker')
        reader.knownHead = Math.max(reader.knownHead, head)
        marker = head
      })
    }
    return {
      [Symbol.asyncIterator]: events,
      get marker() {
        if (marker === undefined) throw new TypeError('Read all events of source() before you use its marker')
        return marker
      }
    }
  }

  aggregate(
    aggregateId: string,
    from: number,
    allowSnapshots: boolean,
    signal?: AbortSignal
  ): AsyncGenerator<AggregateEvent | Snapshot> {
    const reader = this
    // The server sends a snapshot only if the read starts at 0, which a resumed read does not.
    const request = {
      aggregateId,
      initialSequence: from,
      allowSnapshots,
      maxSequence: 0,
      minToken: 0,
      history: ''
    }
    return resuming(new TimedRetry(this.session, signal), async function* () {
      for await (const event of await reader.#request(rpcs.EventStore.ListAggregateEvents, request, signal)) {
        if (event === null) continue
        request.initialSequence = event.aggregateSequenceNumber + 1
        yield fromAggregate(event)
      }
    })
  }

  head(signal?: AbortSignal): Promise<number> {
    return retrying(new TimedRetry(this.session, signal), async () => {
      const call = await this.session.open(rpcs.EventStore.GetLastToken, signal)
      call.write({})
      return (await call.response()).token + 1
    })
  }

  history(includes: string, signal?: AbortSignal): Promise<string> {
    return retrying(new TimedRetry(this.session, signal), () => readHistory(this.session, includes, signal))
  }

  /** Streams all events. It works in both kinds of context. */
  streamAll(options: StreamOptions): AsyncGenerator<StoredEvent> {
    const { from = 0, history = '', signal } = options
    const { session } = this
    const request = {
      trackingToken: from,
      numberOfPermits: 0,
      clientId: session.options.clientId,
      componentName: session.options.name,
      processor: '',
      blacklist: [],
      forceReadFromLeader: false,
      history
    }
    return this.#stream(options, request, async function* () {
      const call = failOnMove(
        await session.open(trackingHistory(rpcs.EventStore.ListEvents, request), signal)
      )
      const permits = new Permits(STREAM_PERMITS, numberOfPermits =>
        call.write({ ...request, numberOfPermits })
      )
      for await (const event of call) {
        if (event === null) continue
        permits.received()
        permits.processed()
        request.trackingToken = event.token + 1
        yield fromTracked(event)
      }
      throw streamEndedError()
    })
  }

  /** Streams the matching events of a DCB context. This rpc has no permits, and relies on the channel's backpressure. */
  streamMatching(criterion: EncodedCriteria, options: StreamOptions): AsyncGenerator<StoredEvent> {
    const { from = 0, history = '', onPosition, signal } = options
    const reader = this
    const request = { fromSequence: from, criterion, history, reportsPosition: onPosition !== undefined }
    return this.#stream(options, request, async function* () {
      for await (const response of await reader.#request(rpcs.DcbEventStore.Stream, request, signal)) {
        if (response === null) continue
        const { event, position = event!.sequence + 1 } = response
        request.fromSequence = position
        yield event === undefined ? position : fromSequenced(event)
      }
      throw streamEndedError()
    })
  }

  /** Repeats `attempt` for as long as the stream is wanted. It yields events and, only if there is an `onPosition`, positions. */
  #stream(
    { history, onPosition, signal }: StreamOptions,
    request: { readonly history: string },
    attempt: () => AsyncGenerator<StoredEvent | number>
  ): AsyncGenerator<StoredEvent> {
    const { session } = this
    let mayBeIgnored = Boolean(history || onPosition)
    async function* checkSupportFirst() {
      await readHistory(session, '', signal)
      mayBeIgnored = false
      yield* attempt()
    }
    const items = resuming(new EndlessRetry(session, signal), () =>
      mayBeIgnored ? checkSupportFirst() : attempt()
    )
    if (onPosition === undefined) return items as AsyncGenerator<StoredEvent>
    return (async function* () {
      for await (const item of items) {
        if (typeof item !== 'number') yield item
        await onPosition(typeof item === 'number' ? item : item.position + 1, request.history)
      }
    })()
  }

  async #request<Request, Response>(
    rpc: Rpc<Request, Response>,
    request: NoInfer<Request> & { history: string },
    signal: AbortSignal | undefined
  ): Promise<Call<Request, Response | null>> {
    return failOnMove(await this.session.request(trackingHistory(rpc, request), request, signal))
  }
}

function streamEndedError(): ConnectionError {
  return new ConnectionError('The server ended the event stream')
}
