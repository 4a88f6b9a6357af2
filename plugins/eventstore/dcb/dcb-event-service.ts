import {
  type AppendLimits,
  type AppendRequest,
  type AppendResult,
  type BatchFormat,
  type ContextStore,
  causeOf,
  checkDeliverableSize,
  checkTransactionSize,
  dcbFeature,
  type EventStore,
  encodeRetryMarker,
  estimateQueryMemoryBytes,
  GENERATION_FIELD,
  inStoredEvent,
  isConflict,
  keyedSnapshotFeature,
  mayHaveMark,
  type Propose,
  readGeneration,
  receiptFeature
} from '../../../src/eventstore/index.js'
import type { Reservation } from '../../../src/kernel/index.js'
import { AddTagsRequest, GetSequenceAtRequest } from '../../../src/wire/generated/dcb.js'
import type { GrpcMethod, ServerCall, StreamCall, StreamListener } from '../../../src/wire/grpc/index.js'
import {
  type Envelope,
  encodeInt64Fields,
  FieldReader,
  type Interception,
  LastFields,
  READ,
  requestDecoder,
  type ServerError,
  WRITTEN,
  wrapMessage
} from '../../../src/wire/index.js'
import { FlowControlledStream, type FlowControlOptions, type Messages } from '../flow-controlled-stream.js'
import { withHistory } from '../history-stream.js'
import {
  type EventServiceOptions,
  flowControlledMethod,
  leaderMethod,
  replicaMethod,
  withReadHooks
} from '../methods.js'
import { type IncomingTransaction, TransactionCall } from '../transaction-call.js'

const decodeGetSequenceAtRequest = requestDecoder('event.dcb.GetSequenceAtRequest', GetSequenceAtRequest)
/** `RemoveTagsRequest` has the same fields. */
const decodeTagChange = requestDecoder('event.dcb.AddTagsRequest', AddTagsRequest)

const PACKAGE = '/io.axoniq.axonserver.grpc.event.dcb'
const SERVICE = `${PACKAGE}.DcbEventStore`
/** Field numbers of the responses in dcb.proto. `StreamEventsResponse` and `SourceEventsResponse` use the same field for the event. */
export const SourceField = { event: 1, marker: 2 } as const
const SnapshottedField = { snapshot: 1, event: 2, marker: 3 } as const
const TAG_FIELD = 1
/** `StreamEventsRequest.reports_position` and `StreamEventsResponse.position`. */
const POSITION_FIELD = 1002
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
  const changeMethod = (
    name: string,
    change: (request: Buffer, call: ServerCall) => Promise<void>
  ): GrpcMethod => ({
    audit: describeTagChange,
    ...leaderMethod(
      `${SERVICE}/${name}`,
      'CHANGE_TAGS',
      async (request, call) => {
        // Otherwise a change in a new context would get no time, and a point-in-time recovery could not undo it.
        await store(call).awaitFirstFeatureVersion()
        await change(request, call)
        return EMPTY
      },
      options.messageBytesMax
    )
  })
  return [
    {
      path: `${SERVICE}/Append`,
      operation: 'APPEND_EVENT',
      kind: 'clientStream',
      route: 'leader',
      refuseSize: (messages, bytes) => checkMessageLimits(messages, bytes, options.limits),
      repeatable(call) {
        const head = eventStore.knownHead(call.context)
        return { mark: () => encodeRetryMarker(head), provesFailure: isConflict }
      },
      open: call => new TransactionCall(call, new TaggedTransaction(store(call), call, options))
    },
    withHistory(
      eventStore,
      validateSelection,
      sourceMethod(`${SERVICE}/Source`, READ.sequencedEvent, source)
    ),
    sourceMethod(`${PACKAGE}.SnapshottedDcbEventStore/Source`, READ.snapshottedSource, sourceFromSnapshot, {
      ...reading,
      snapshotsIn: 'firstBatch'
    }),
    withHistory(
      eventStore,
      validateSelection,
      withReadHooks(options.interception, READ.sequencedEvent, {
        path: `${SERVICE}/Stream`,
        operation: 'LIST_EVENTS',
        kind: 'serverStream',
        route: 'store',
        isEndless: true,
        open: call => stream(store(call), call, reading)
      })
    ),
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
  const { reads, generations } = store.feature(dcbFeature)
  const selection = reads.decodeSelection(request)
  const known = readGeneration(request)
  const head = await reads.head()
  const generation = known === undefined ? '' : await generations.issue(known)
  yield* reads.source(selection, sequencedIn(SourceField.event), head, call)
  yield [withGeneration(encodeInt64Fields([head], SourceField.marker), GENERATION_FIELD, generation)]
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
      call.peer,
      positionReports(request)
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

function validateSelection(request: Buffer, store: ContextStore): void {
  store.feature(dcbFeature).reads.validateSelection(request)
}

/** Returns the encoder of position reports, if the request asks for them. */
function positionReports(request: Buffer): ((position: number) => Messages) | undefined {
  const reader = new FieldReader(request)
  if (!reader.find(POSITION_FIELD << 3) || reader.int64() === 0) return undefined
  return position => [encodeInt64Fields([position], POSITION_FIELD)]
}

/** Adds a generation to a response, unless it is empty. */
export function withGeneration(response: Buffer, field: number, generation: string): Buffer {
  return generation === '' ? response : Buffer.concat([response, wrapMessage(field, Buffer.from(generation))])
}

/** Returns the format of a response that has a `SequencedEvent` in this field. */
export function sequencedIn(field: number): BatchFormat {
  return { view: 'dcb', withToken: true, field }
}

/** The minimum memory charged for an event or a message, even an empty one. */
const EVENT_MEMORY_BYTES_MIN = 128
/** An append may have two messages without events: one for the condition and one for the retry marker. */
const EXTRA_MESSAGES_MAX = 2
/** Maximum protobuf overhead per event or condition within a message. */
const FIELD_BYTES_MAX = 8
export const STORED_TAGGED_EVENT = inStoredEvent(WRITTEN.taggedEvent)

/** Checks the count and total size of an append's messages without decoding them. The exact limits are enforced during decoding. */
export function checkMessageLimits(
  messages: number,
  bytes: number,
  limits: AppendLimits
): ServerError | undefined {
  return checkTransactionSize(
    messages - EXTRA_MESSAGES_MAX,
    bytes - FIELD_BYTES_MAX * (limits.eventsMax + EXTRA_MESSAGES_MAX),
    limits
  )
}

/** The transaction of a DcbEventStore.Append call. */
export class TaggedTransaction implements IncomingTransaction<AppendResult> {
  readonly #request: AppendRequest
  readonly #interception: Interception
  #messages = 0
  #messageBytes = 0
  #eventBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    { interception, messageBytesMax }: EventServiceOptions,
    onEvent?: (stored: Buffer) => void
  ) {
    this.#interception = interception
    this.#request = store.feature(dcbFeature).appends.begin(event => {
      checkDeliverableSize('taggedEvent', event, messageBytesMax)
      onEvent?.(event)
      this.#eventBytes += Math.max(event.length, EVENT_MEMORY_BYTES_MIN)
    })
  }

  /** Includes both the copied events and the original messages. The messages are retained for a possible retry on a new leader. */
  get heldBytes(): number {
    const { condition, unreadBytes } = this.#request
    const messageBytes = Math.max(this.#messageBytes, this.#messages * EVENT_MEMORY_BYTES_MIN)
    return (
      messageBytes +
      this.#eventBytes +
      // Unread bytes take the most memory if they turn out to be a condition.
      estimateQueryMemoryBytes({ length: unreadBytes }) +
      (condition === undefined ? 0 : estimateQueryMemoryBytes(condition.bytes))
    )
  }

  add(message: Buffer): ServerError | undefined {
    this.#request.add(message)
    this.#messageBytes += message.length
    return checkMessageLimits(++this.#messages, this.#messageBytes, this.store.limits)
  }

  commit(memory: Reservation): Promise<AppendResult> {
    const reading = this.readAll()
    if (reading !== undefined) return reading.then(() => this.commit(memory))
    const [first] = this.#request.events
    if (first === undefined || !mayHaveMark(first)) return this.write(memory)
    // The log entry is copied once more, to add the claim.
    memory.charge(this.#messageBytes)
    return this.store
      .feature(receiptFeature)
      .appendFor(causeOf(first), propose => this.write(memory, propose))
  }

  /** Decodes what `add` has left for later. Returns undefined if that is nothing. */
  readAll(): Promise<void> | undefined {
    return this.#request.unreadBytes > 0
      ? this.store.feature(dcbFeature).appends.readAll(this.#request)
      : undefined
  }

  /** Intercepts and stores the events. Call `readAll` first. */
  write(_memory: Reservation, propose?: Propose): Promise<AppendResult> {
    const { store, call } = this
    const request = this.#request
    request.propose = propose
    return this.#interception.write(call, STORED_TAGGED_EVENT, request.events, (events, key) => {
      request.replaceEvents(events, key)
      return store.stats.appends.measure(
        () => store.feature(dcbFeature).appends.commit(request, call),
        ({ count }) => count
      )
    })
  }

  /** Returns the condition's generation, extended to the events that `write` has stored. It is empty if the condition has none. */
  extendedGeneration(): string {
    const generation = this.#request.condition?.generation
    return generation === undefined ? '' : this.store.feature(dcbFeature).generations.extend(generation)
  }

  encodeResponse({ firstToken, count }: AppendResult): Buffer {
    const response = encodeInt64Fields([firstToken, count, firstToken + count])
    return withGeneration(response, GENERATION_FIELD, count > 0 ? this.extendedGeneration() : '')
  }
}

/** Leaves out the values of the tags, which identify people. */
function describeTagChange(request: Buffer) {
  const { sequence, tag } = decodeTagChange(request)
  return { token: sequence, keys: tag.map(({ key }) => String(key)) }
}
