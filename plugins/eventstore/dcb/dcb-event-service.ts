import {
  type BatchFormat,
  type ContextStore,
  dcbFeature,
  type EventStore,
  encodeRetryMarker,
  estimateQueryMemoryBytes,
  isConflict,
  keyedSnapshotFeature
} from '../../../src/eventstore/index.js'
import { GetSequenceAtRequest } from '../../../src/wire/generated/dcb.js'
import type { GrpcMethod, ServerCall, StreamCall, StreamListener } from '../../../src/wire/grpc/index.js'
import {
  type Envelope,
  encodeInt64Fields,
  LastFields,
  READ,
  requestDecoder,
  wrapMessage
} from '../../../src/wire/index.js'
import { FlowControlledStream, type FlowControlOptions, type Messages } from '../flow-controlled-stream.js'
import { flowControlledMethod, leaderMethod, replicaMethod, withReadHooks } from '../methods.js'
import type { EventServiceOptions } from '../service-options.js'
import { TransactionCall } from '../transaction-call.js'
import { checkMessageLimits, TaggedTransaction } from './tagged-transaction.js'

const decodeGetSequenceAtRequest = requestDecoder('event.dcb.GetSequenceAtRequest', GetSequenceAtRequest)

const PACKAGE = '/io.axoniq.axonserver.grpc.event.dcb'
const SERVICE = `${PACKAGE}.DcbEventStore`
/** Field numbers of the responses in dcb.proto. `StreamEventsResponse` and `SourceEventsResponse` use the same field for the event. */
const SourceField = { event: 1, marker: 2 } as const
const SnapshottedField = { snapshot: 1, event: 2, marker: 3 } as const
const TAG_FIELD = 1
/** The protobuf tag of `SnapshottedSourceRequest.snapshot_key`. */
const SNAPSHOT_KEY_TAG = 10
const EMPTY = Buffer.alloc(0)

/** Returns the gRPC methods of the DcbEventStore and SnapshottedDcbEventStore services. */
export function dcbEventMethods(eventStore: EventStore, options: EventServiceOptions): GrpcMethod[] {
  const store = (call: ServerCall): ContextStore => eventStore.get(call.context)
  const dcb = (call: ServerCall) => store(call).feature(dcbFeature)
  const reading = { ...options, heldBytes: estimateQueryMemoryBytes }
  const sourceMethod = (
    path: string,
    envelope: Envelope,
    respond: typeof source,
    flow: FlowControlOptions = reading
  ) =>
    withReadHooks(
      options.interception,
      envelope,
      flowControlledMethod(path, 'LIST_EVENTS', flow, (request, call) =>
        store(call).stats.aggregateReads.measureStream(respond(store(call), request, call))
      )
    )
  const changeMethod = (name: string, change: (request: Buffer, call: ServerCall) => Promise<void>) =>
    leaderMethod(
      `${SERVICE}/${name}`,
      'CHANGE_TAGS',
      async (request, call) => {
        await change(request, call)
        return EMPTY
      },
      options.messageBytesMax
    )
  return [
    {
      path: `${SERVICE}/Append`,
      operation: 'APPEND_EVENT',
      kind: 'clientStream',
      place: 'leader',
      refuseSize: (messages, bytes) => checkMessageLimits(messages, bytes, options.limits),
      repeatable(call) {
        const head = eventStore.knownHead(call.context)
        return { mark: () => encodeRetryMarker(head), isVerdict: isConflict }
      },
      open: call => new TransactionCall(call, new TaggedTransaction(store(call), call, options))
    },
    sourceMethod(`${SERVICE}/Source`, READ.sequencedEvent, source),
    sourceMethod(`${PACKAGE}.SnapshottedDcbEventStore/Source`, READ.snapshottedSource, sourceFromSnapshot, {
      ...reading,
      snapshotsIn: 'firstBatch'
    }),
    withReadHooks(options.interception, READ.sequencedEvent, {
      path: `${SERVICE}/Stream`,
      operation: 'LIST_EVENTS',
      kind: 'serverStream',
      place: 'store',
      isEndless: true,
      open: call => stream(store(call), call, reading)
    }),
    replicaMethod(`${SERVICE}/GetHead`, 'GET_LAST_TOKEN', async (_request, call) =>
      encodeInt64Fields([await dcb(call).reads.head()])
    ),
    replicaMethod(`${SERVICE}/GetTail`, 'GET_FIRST_TOKEN', async (_request, call) =>
      encodeInt64Fields([dcb(call).reads.tail()])
    ),
    replicaMethod(`${SERVICE}/GetSequenceAt`, 'GET_TOKEN_AT', async (request, call) =>
      encodeInt64Fields([await dcb(call).reads.sequenceAt(decodeGetSequenceAtRequest(request).timestamp)])
    ),
    changeMethod('AddTags', (request, call) => dcb(call).tags.add(request, options.messageBytesMax)),
    changeMethod('RemoveTags', (request, call) => dcb(call).tags.remove(request)),
    replicaMethod(
      `${SERVICE}/GetTags`,
      'GET_TAGS',
      async (request, call) =>
        Buffer.concat((await dcb(call).tags.get(request)).map(tag => wrapMessage(TAG_FIELD, tag))),
      options.messageBytesMax
    )
  ]
}

async function* source(store: ContextStore, request: Buffer, call: ServerCall): AsyncGenerator<Messages> {
  const { reads } = store.feature(dcbFeature)
  const selection = reads.decodeSelection(request)
  const head = await reads.head()
  yield* reads.source(selection, sequencedIn(SourceField.event), head, call)
  yield [encodeInt64Fields([head], SourceField.marker)]
}

async function* sourceFromSnapshot(
  store: ContextStore,
  request: Buffer,
  call: ServerCall
): AsyncGenerator<Messages> {
  const { reads } = store.feature(dcbFeature)
  const { criteria } = reads.decodeSelection(request, 'fromSnapshot')
  const from = yield* lastSnapshot(store, new LastFields(request).bytes(SNAPSHOT_KEY_TAG))
  // No read barrier is needed here, because the snapshot read above has already passed one.
  const head = store.lastToken() + 1
  yield* reads.source({ from, criteria }, sequencedIn(SnapshottedField.event), head, call)
  yield [encodeInt64Fields([head], SnapshottedField.marker)]
}

/**
 * Yields the last snapshot, if there is one, and returns the position of the next event. A suspended generator retains its variables, so
 * only the batch refers to the snapshot.
 */
async function* lastSnapshot(store: ContextStore, key: Buffer): AsyncGenerator<Buffer[], number> {
  const last = await store
    .feature(keyedSnapshotFeature)
    .last(key)
    .then(
      found =>
        found && {
          next: Number(found.sequence) + 1,
          batch: [wrapMessage(SnapshottedField.snapshot, found.snapshot)]
        }
    )
  if (last === undefined) return 0
  yield last.batch
  return last.next
}

/** Serves DcbEventStore.Stream until the client disconnects or the store aborts the stream. */
function stream(store: ContextStore, call: StreamCall, options: FlowControlOptions): StreamListener {
  const { reads } = store.feature(dcbFeature)
  const controller = new AbortController()
  const responses = new FlowControlledStream(call, { ...options, isEndless: true }, request =>
    reads.stream(
      reads.decodeSelection(request),
      sequencedIn(SourceField.event),
      controller,
      `an application (${call.peer})`
    )
  )
  const fail = () => call.fail(controller.signal.reason)
  controller.signal.addEventListener('abort', fail)
  controller.signal.addEventListener('abort', () => responses.onCancel())
  return {
    onMessage: request => responses.onMessage(request),
    onHalfClose() {},
    onDrain: () => responses.onDrain(),
    onCancel() {
      controller.signal.removeEventListener('abort', fail)
      controller.abort()
    }
  }
}

/** Returns the format of a response that has a `SequencedEvent` in this field. */
function sequencedIn(field: number): BatchFormat {
  return { view: 'dcb', withToken: true, field }
}
