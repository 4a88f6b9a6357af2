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
  GetTokenAtRequest,
  ReadHighestSequenceNrRequest,
  ReadHighestSequenceNrResponse,
  TrackingToken
} from '../../src/wire/generated/event.js'
import type { GrpcMethod, GrpcService, ServerCall } from '../../src/wire/grpc/index.js'
import { encodeMessage, READ, requestDecoder, WRITTEN } from '../../src/wire/index.js'
import { aggregateSnapshots } from './aggregate-snapshots.js'
import { AggregateTransaction, SUCCESS_CONFIRMATION } from './append-event.js'
import type { Messages } from './flow-controlled-stream.js'
import { decodeGetEventsRequest, ListEventsCall } from './list-events.js'
import { flowControlledMethod, leaderMethod, replicaMethod, withReadHooks } from './methods.js'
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
      place: 'leader',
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
    withReadHooks(
      interception,
      READ.eventOrSnapshot,
      flowControlledMethod(`${SERVICE}/ListAggregateEvents`, 'LIST_EVENTS', options, (request, call) =>
        aggregateEvents(store(call), request, call)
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
    withReadHooks(interception, READ.eventWithToken, {
      path: `${SERVICE}/ListEvents`,
      operation: 'LIST_EVENTS',
      kind: 'bidiStream',
      isEndless: true,
      place: 'store',
      placeOf: first => (decodeGetEventsRequest(first).forceReadFromLeader ? 'leader' : 'store'),
      open: call => new ListEventsCall(call, store(call))
    }),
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

function aggregateEvents(store: ContextStore, request: Buffer, call: ServerCall): AsyncIterable<Messages> {
  const events = store.feature(aggregateFeature).batches(decodeGetAggregateEventsRequest(request), call)
  return store.stats.aggregateReads.measureStream(events)
}

function trackingToken(token: number): Buffer {
  return encodeMessage(TrackingToken, { token })
}
