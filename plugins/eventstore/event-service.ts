import {
  aggregateFeature,
  type ContextStore,
  checkDeliverableSize,
  checkTransactionSize,
  type EventStore,
  snapshotFeature
} from '../../src/eventstore/index.js'
import {
  GetAggregateEventsRequest,
  GetAggregateSnapshotsRequest,
  GetTokenAtRequest,
  ReadHighestSequenceNrRequest,
  ReadHighestSequenceNrResponse,
  TrackingToken
} from '../../src/wire/generated/event.js'
import type { GrpcMethod, GrpcService, ServerCall } from '../../src/wire/grpc/index.js'
import { encodeMessage, requestDecoder, requestsLeaderRead, scanEvent } from '../../src/wire/index.js'
import { AggregateTransaction, SUCCESS_CONFIRMATION } from './append-event.js'
import { ListEventsCall } from './list-events.js'
import { flowControlledMethod, leaderMethod, replicaMethod } from './methods.js'
import type { EventServiceOptions } from './service-options.js'
import { TransactionCall } from './transaction-call.js'

const decodeReadHighestSequenceNrRequest = requestDecoder(
  'event.ReadHighestSequenceNrRequest',
  ReadHighestSequenceNrRequest
)
const decodeGetTokenAtRequest = requestDecoder('event.GetTokenAtRequest', GetTokenAtRequest)
const decodeGetAggregateEventsRequest = requestDecoder(
  'event.GetAggregateEventsRequest',
  GetAggregateEventsRequest
)
const decodeGetAggregateSnapshotsRequest = requestDecoder(
  'event.GetAggregateSnapshotsRequest',
  GetAggregateSnapshotsRequest
)

const SNAPSHOTS_PER_READ = 16
/** Once a snapshot larger than this has been read, the next batch is limited to one snapshot. */
const SMALL_SNAPSHOT_BYTES = 32 * 1024
const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'

/** Creates the gRPC service `io.axoniq.axonserver.grpc.event.EventStore`. */
export function eventService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  const store = (call: ServerCall): ContextStore => eventStore.get(call.context)
  const methods: GrpcMethod[] = [
    {
      path: `${SERVICE}/AppendEvent`,
      operation: 'APPEND_EVENT',
      kind: 'clientStream',
      place: 'leader',
      refuseSize: (events, bytes) => checkTransactionSize(events, bytes, options.limits),
      open: call => new TransactionCall(call, new AggregateTransaction(store(call), call, options))
    },
    leaderMethod(`${SERVICE}/AppendSnapshot`, 'APPEND_SNAPSHOT', async (request, call) => {
      const snapshot = options.interception?.snapshot?.(request, call) ?? request
      checkDeliverableSize('snapshot', snapshot, options.messageBytesMax)
      const { stats } = store(call)
      await stats.snapshotAppends.measure(() => store(call).feature(snapshotFeature).append(snapshot))
      return SUCCESS_CONFIRMATION
    }),
    flowControlledMethod(`${SERVICE}/ListAggregateEvents`, 'LIST_EVENTS', options, (request, call) =>
      aggregateEvents(store(call), request, call)
    ),
    flowControlledMethod(`${SERVICE}/ListAggregateSnapshots`, 'LIST_SNAPSHOTS', options, (request, call) =>
      store(call).stats.snapshotReads.measureStream(aggregateSnapshots(store(call), request))
    ),
    {
      path: `${SERVICE}/ListEvents`,
      operation: 'LIST_EVENTS',
      kind: 'bidiStream',
      isEndless: true,
      place: 'store',
      placeOf: first => (requestsLeaderRead(first) ? 'leader' : 'store'),
      open: call => new ListEventsCall(call, store(call))
    },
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
    replicaMethod(`${SERVICE}/GetLastToken`, 'GET_LAST_TOKEN', async (_request, call) =>
      trackingToken(await store(call).currentLastToken())
    ),
    replicaMethod(`${SERVICE}/GetTokenAt`, 'GET_TOKEN_AT', async (request, call) =>
      trackingToken(await store(call).tokenAt(decodeGetTokenAtRequest(request).instant))
    )
  ]
  return { methods, drain: () => eventStore.endStreams() }
}

function aggregateEvents(store: ContextStore, request: Buffer, call: ServerCall): AsyncIterable<Buffer[]> {
  const events = store.feature(aggregateFeature).events(decodeGetAggregateEventsRequest(request), call)
  return store.stats.aggregateReads.measureStream(events)
}

/** Reads snapshots in batches. Snapshots are never removed, so an aggregate may have more of them than fit in memory. */
async function* aggregateSnapshots(store: ContextStore, request: Buffer): AsyncIterable<Buffer[]> {
  const { aggregateId, initialSequence, maxSequence, maxResults } =
    decodeGetAggregateSnapshotsRequest(request)
  let to = maxSequence === 0 && initialSequence === 0 ? Number.MAX_SAFE_INTEGER : maxSequence
  let remaining = maxResults > 0 ? maxResults : Number.POSITIVE_INFINITY
  let count = 1
  while (remaining > 0) {
    const limit = Math.min(remaining, count)
    const snapshots = await store.feature(snapshotFeature).list(aggregateId, initialSequence, to, limit)
    if (snapshots.length > 0) yield snapshots
    const oldest = snapshots.at(-1)
    if (oldest === undefined || snapshots.length < limit) return
    count = snapshots.every(({ length }) => length <= SMALL_SNAPSHOT_BYTES) ? SNAPSHOTS_PER_READ : 1
    remaining -= snapshots.length
    to = scanEvent(oldest).sequenceNumber - 1
  }
}

function trackingToken(token: number): Buffer {
  return encodeMessage(TrackingToken, { token })
}
