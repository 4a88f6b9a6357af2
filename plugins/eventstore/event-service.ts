import {
  aggregateFeature,
  type ContextStore,
  causeOf,
  checkDeliverableSize,
  checkHistory,
  checkTransactionSize,
  currentHistory,
  type EventStore,
  type EventTracker,
  HISTORY_FEATURE_VERSION,
  isBlankSnapshot,
  mayHaveMark,
  type Propose,
  receiptFeature,
  snapshotFeature,
  validateClassicEvent
} from '../../src/eventstore/index.js'
import type { Reservation } from '../../src/kernel/index.js'
import {
  GetAggregateEventsRequest,
  GetAggregateSnapshotsRequest,
  GetEventsRequest,
  GetLastTokenRequest,
  GetTokenAtRequest,
  ReadHighestSequenceNrRequest,
  ReadHighestSequenceNrResponse,
  TrackingToken
} from '../../src/wire/generated/event.js'
import { HistoryReport } from '../../src/wire/generated/stream-control.js'
import {
  type GrpcMethod,
  type GrpcService,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  streamClosedError,
  writeBatch
} from '../../src/wire/grpc/index.js'
import {
  encodeInt64Fields,
  encodeMessage,
  identityOf,
  READ,
  requestDecoder,
  type ServerError,
  scanEvent,
  WRITTEN,
  wrapMessage
} from '../../src/wire/index.js'
import type { Messages } from './flow-controlled-stream.js'
import { withHistory } from './history-stream.js'
import {
  type EventServiceOptions,
  flowControlledMethod,
  leaderMethod,
  replicaMethod,
  withReadHooks
} from './methods.js'
import { StreamMemory } from './stream-memory.js'
import { type IncomingTransaction, TransactionCall } from './transaction-call.js'

const decodeReadHighestSequenceNrRequest = requestDecoder(
  'event.ReadHighestSequenceNrRequest',
  ReadHighestSequenceNrRequest
)
const decodeGetLastTokenRequest = requestDecoder('event.GetLastTokenRequest', GetLastTokenRequest)
const decodeGetTokenAtRequest = requestDecoder('event.GetTokenAtRequest', GetTokenAtRequest)
const decodeGetAggregateEventsRequest = requestDecoder(
  'event.GetAggregateEventsRequest',
  GetAggregateEventsRequest
)

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'

/** Creates the gRPC service `io.axoniq.axonserver.grpc.event.EventStore`. */
export function eventService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  const store = (call: ServerCall): ContextStore => eventStore.get(call.context)
  const { interception } = options
  const methods: GrpcMethod[] = [
    {
      path: `${SERVICE}/AppendEvent`,
      operation: 'APPEND_EVENT',
      kind: 'clientStream',
      route: 'leader',
      refuseSize: (events, bytes) => checkTransactionSize(events, bytes, options.limits),
      open: call => new TransactionCall(call, new AggregateTransaction(store(call), call, options))
    },
    leaderMethod(`${SERVICE}/AppendSnapshot`, 'APPEND_SNAPSHOT', async (request, call) => {
      await interception.write(call, WRITTEN.snapshot, [request], ([snapshot], key) => {
        checkDeliverableSize('snapshot', snapshot!, options.messageBytesMax)
        const target = store(call)
        return target.stats.snapshotAppends.measure(() =>
          target.feature(snapshotFeature).append(snapshot!, call, key)
        )
      })
      return SUCCESS_CONFIRMATION
    }),
    withHistory(
      eventStore,
      decodeGetAggregateEventsRequest,
      withReadHooks(
        interception,
        READ.eventOrSnapshot,
        flowControlledMethod(`${SERVICE}/ListAggregateEvents`, 'LIST_EVENTS', options, (request, call) =>
          aggregateEvents(store(call), request, call)
        )
      )
    ),
    withReadHooks(
      interception,
      READ.snapshot,
      flowControlledMethod(
        `${SERVICE}/ListAggregateSnapshots`,
        'LIST_SNAPSHOTS',
        { ...options, snapshotsIn: 'everyBatch' },
        (request, call) =>
          store(call).stats.snapshotReads.measureStream(aggregateSnapshots(store(call), request))
      )
    ),
    withHistory(
      eventStore,
      decodeGetEventsRequest,
      withReadHooks(interception, READ.eventWithToken, {
        path: `${SERVICE}/ListEvents`,
        operation: 'LIST_EVENTS',
        kind: 'bidiStream',
        isEndless: true,
        route: 'store',
        routeOf: first => (decodeGetEventsRequest(first).forceReadFromLeader ? 'leader' : 'store'),
        open: call => new ListEventsCall(call, store(call))
      })
    ),
    replicaMethod(`${SERVICE}/ReadHighestSequenceNr`, 'READ_HIGHEST_SEQNR', async (request, call) => {
      const { aggregateId } = decodeReadHighestSequenceNrRequest(request)
      const startedMs = options.clock.monotonicMs()
      const toSequenceNr = await store(call).feature(aggregateFeature).highestSequence(aggregateId, call)
      store(call).stats.sequenceReads.record(options.clock.monotonicMs() - startedMs)
      return encodeMessage(ReadHighestSequenceNrResponse, { toSequenceNr })
    }),
    replicaMethod(`${SERVICE}/GetFirstToken`, 'GET_FIRST_TOKEN', async (_request, call) =>
      trackingToken(store(call).firstToken())
    ),
    replicaMethod(`${SERVICE}/GetLastToken`, 'GET_LAST_TOKEN', (request, call) =>
      lastToken(store(call), request)
    ),
    replicaMethod(`${SERVICE}/GetTokenAt`, 'GET_TOKEN_AT', async (request, call) =>
      trackingToken(await store(call).tokenAt(decodeGetTokenAtRequest(request).instant))
    )
  ]
  return { methods, drain: () => eventStore.endStreams() }
}

function aggregateEvents(store: ContextStore, request: Buffer, call: ServerCall): AsyncIterable<Messages> {
  const events = store.feature(snapshotFeature).readAggregate(decodeGetAggregateEventsRequest(request), call)
  return store.stats.aggregateReads.measureStream(events)
}

async function lastToken(store: ContextStore, request: Buffer): Promise<Buffer> {
  const { history } = decodeGetLastTokenRequest(request)
  const token = await store.currentLastToken()
  if (history === undefined) return trackingToken(token)
  await store.requireFeatureVersion(HISTORY_FEATURE_VERSION, 'Histories and position reports')
  await checkHistory(store, history)
  return encodeMessage(HistoryReport, { history: currentHistory(store) })
}

function trackingToken(token: number): Buffer {
  return encodeMessage(TrackingToken, { token })
}

/** Field 1 (`success: true`) in encoded form. It is valid as both a `Confirmation` and a `ConfirmationWithConsistencyMarker`. */
const SUCCESS_CONFIRMATION = Buffer.from([0x08, 0x01])
/** Field number of `ConfirmationWithConsistencyMarker.consistency_marker` in event.proto. */
const MARKER_FIELD = 2
/** Estimated memory of an event's buffer object, and of its entries in the scan of the transaction. */
const EVENT_OBJECTS_BYTES = 384
/** The scan also holds each event's aggregate id, which may be nearly all of the event. Only a few ids may be longer than this. */
const ID_BYTES_MAX = 16 * 1024

/** The transaction of an EventStore.AppendEvent call, in which each message is one event. */
export class AggregateTransaction implements IncomingTransaction<number | undefined> {
  readonly #events: Buffer[] = []
  #bytes = 0
  heldBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    private readonly options: EventServiceOptions
  ) {}

  add(event: Buffer): ServerError | undefined {
    checkDeliverableSize('classicEvent', event, this.options.messageBytesMax)
    this.#events.push(event)
    this.#bytes += event.length
    this.heldBytes += event.length + EVENT_OBJECTS_BYTES + Math.min(event.length, ID_BYTES_MAX)
    return checkTransactionSize(this.#events.length, this.#bytes, this.store.limits)
  }

  commit(memory: Reservation): Promise<number | undefined> {
    const [first] = this.#events
    if (first === undefined || !mayHaveMark(first)) return this.write(memory)
    validateClassicEvent(first)
    // The log entry is copied once more, to add the claim.
    memory.charge(this.#bytes)
    return this.store
      .feature(receiptFeature)
      .appendFor(causeOf(first), propose => this.write(memory, propose))
  }

  /** Intercepts and stores the events. */
  write(memory: Reservation, propose?: Propose): Promise<number | undefined> {
    const { store, call } = this
    const { interception, messageBytesMax } = this.options
    return interception.write(call, WRITTEN.event, this.#events, (events, key) => {
      if (events !== this.#events)
        for (const event of events) checkDeliverableSize('classicEvent', event, messageBytesMax)
      return store.stats.appends.measure(
        () => store.feature(aggregateFeature).append(events, call, memory, key, propose),
        () => events.length
      )
    })
  }

  encodeResponse(marker: number | undefined): Buffer {
    if (marker === undefined) return SUCCESS_CONFIRMATION
    return Buffer.concat([SUCCESS_CONFIRMATION, wrapMessage(MARKER_FIELD, encodeInt64Fields([marker]))])
  }
}

const decodeGetEventsRequest = requestDecoder('event.GetEventsRequest', GetEventsRequest)

/** Memory overhead of an excluded payload type, beyond its characters. */
const ENTRY_BYTES = 64
/** Maximum length of a client id, or of a processor or component name. Longer names are dropped, to bound the memory per stream. */
const NAME_LENGTH_MAX = 256

/** Serves EventStore.ListEvents. The first request opens the tracker, and any request may add permits or exclude payload types. */
export class ListEventsCall implements StreamListener {
  #tracker: EventTracker | undefined
  readonly #memory: StreamMemory

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore
  ) {
    this.#memory = new StreamMemory(call, () => this.#tracker?.resume())
  }

  onMessage(message: Buffer): void {
    const request = decodeGetEventsRequest(message)
    const isFirst = this.#tracker === undefined
    this.#tracker ??= this.store.track(request.trackingToken, {
      clientId: request.clientId.length <= NAME_LENGTH_MAX ? request.clientId : '',
      caller: identityOf(this.call.memory.owner),
      purpose: [request.processor, request.componentName]
        .filter(name => name !== '' && name.length <= NAME_LENGTH_MAX)
        .join(' of '),
      send: batch => writeBatch(this.call, batch),
      hasCapacityFor: bytes => this.#memory.hasCapacityFor(bytes),
      batchSent: () => this.#memory.batchSent(),
      end: error => {
        this.#memory.close()
        this.call.fail(error ?? streamClosedError())
      }
    })
    const tracker = this.#tracker
    for (const { type, revision } of request.blacklist) {
      const bytes = ENTRY_BYTES + type.length + revision.length
      // If the type does not fit, it is not excluded. The client then receives those events and ignores them.
      if (!this.call.memory.fits(bytes)) break
      if (tracker.blacklist(type, revision)) this.call.memory.charge(bytes)
    }
    if (isFirst) tracker.start(request.numberOfPermits)
    else tracker.addPermits(request.numberOfPermits)
  }

  onHalfClose(): void {
    this.onCancel()
    this.call.end()
  }

  onCancel(): void {
    this.#tracker?.stop()
    this.#memory.close()
  }

  onDrain(): void {
    this.#tracker?.resume()
  }
}

const decodeRequest = requestDecoder('event.GetAggregateSnapshotsRequest', GetAggregateSnapshotsRequest)

/** Yields the snapshots of `ListAggregateSnapshots`, newest first. Each is a batch of its own, because the size of the next is unknown. */
async function* aggregateSnapshots(store: ContextStore, request: Buffer): AsyncIterable<Buffer[]> {
  const { aggregateId, initialSequence, maxSequence, maxResults } = decodeRequest(request)
  let to = maxSequence === 0 && initialSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
  for (let remaining = maxResults > 0 ? maxResults : Number.POSITIVE_INFINITY; remaining > 0;) {
    const batch = await store.feature(snapshotFeature).list(aggregateId, initialSequence, to, 1)
    if (batch.length === 0) return
    to = scanEvent(batch[0]!).sequenceNumber - 1
    // A suspended generator retains its variables, so only the batch may refer to the snapshot. The consumer empties it.
    if (isBlankSnapshot(batch[0]!)) batch.pop()
    remaining -= batch.length
    yield batch
  }
}
