import {
  addToFingerprint,
  type ContextStore,
  type EventStore,
  type KeyedAppendResult,
  receiptFeature
} from '../../src/eventstore/index.js'
import { gauge, type Measurement, type Reservation } from '../../src/kernel/index.js'
import { FindReceiptRequest } from '../../src/wire/generated/receipts.js'
import type { GrpcService, ServerCall } from '../../src/wire/grpc/index.js'
import {
  encodeInt64Fields,
  FieldReader,
  GrpcStatus,
  markOf,
  readEmbeddedMessage,
  receiptOwnerOf,
  requestDecoder,
  ServerError,
  shallowSchema,
  validateMessage
} from '../../src/wire/index.js'
import { checkMessageLimits, TaggedTransaction, withGeneration } from './dcb/dcb-event-service.js'
import { AggregateTransaction } from './event-service.js'
import { type EventServiceOptions, replicaMethod } from './methods.js'
import { type IncomingTransaction, TransactionCall } from './transaction-call.js'

const REQUEST = shallowSchema('myelin.KeyedAppendRequest')
/** Bounds the fields that the fingerprint visits. The append validates the whole event. */
const CLASSIC_EVENT = shallowSchema('event.Event')
/** Protobuf tags of `KeyedAppendRequest`. The first two are those of `AppendEventsRequest`, so a message is valid as either. */
const Tag = {
  condition: 10,
  taggedEvent: 18,
  event: 26,
  key: 34,
  expiresAt: 40,
  eventsMayDiffer: 48,
  commandId: 58
} as const
/** The number of the field `Receipt.generation`. */
const RECEIPT_GENERATION_FIELD = 4
/** Estimated memory of a message's buffer object, which is retained for a retry on a new leader. */
const MESSAGE_OBJECT_BYTES = 128
const decodeFindRequest = requestDecoder('myelin.FindReceiptRequest', FindReceiptRequest)

/** Creates the gRPC service `myelin.Receipts` (ADR 61). */
export function receiptService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  return {
    methods: [
      {
        path: '/myelin.Receipts/Append',
        operation: 'APPEND_EVENT',
        kind: 'clientStream',
        route: 'leader',
        refuseSize: (messages, bytes) => checkMessageLimits(messages, bytes, options.limits),
        open: call =>
          new TransactionCall(call, new KeyedTransaction(eventStore.get(call.context), call, options))
      },
      replicaMethod('/myelin.Receipts/Find', 'APPEND_EVENT', async (request, { context, rights }) => {
        const { key } = decodeFindRequest(request)
        const found = await eventStore.get(context).feature(receiptFeature).find(rights.identity.id, key)
        return encodeInt64Fields(found === undefined ? [] : [found.firstToken, found.count, 1])
      })
    ]
  }
}

export function* receiptMetrics(store: ContextStore): Iterable<Measurement> {
  for (const [kind, count] of Object.entries(store.feature(receiptFeature).counts))
    if (count > 0)
      yield gauge('myelin.receipts.held', 'Receipts held, if there are any', count, {
        context: store.name,
        kind
      })
}

/** The transaction of a Receipts.Append call. Its first event or condition decides which kind of transaction it wraps. */
class KeyedTransaction implements IncomingTransaction<KeyedAppendResult> {
  #key = ''
  #expiresAtMs = 0
  #eventsMayDiffer = false
  #mark: string | undefined
  #inner: AggregateTransaction | TaggedTransaction | undefined
  /** Of the events as they were sent, because an interceptor may change each attempt differently. */
  #fingerprint = 0
  #messages = 0
  #bytes = 0
  /** The bytes that `#inner` does not count. */
  #otherBytes = 0

  constructor(
    private readonly store: ContextStore,
    private readonly call: ServerCall,
    private readonly options: EventServiceOptions
  ) {}

  get heldBytes(): number {
    return this.#otherBytes + (this.#inner?.heldBytes ?? 0)
  }

  add(message: Buffer): ServerError | undefined {
    validateMessage(message, REQUEST)
    this.#bytes += message.length
    return checkMessageLimits(++this.#messages, this.#bytes, this.store.limits) ?? this.#read(message)
  }

  commit(memory: Reservation): Promise<KeyedAppendResult> {
    const inner = this.#inner
    if (inner === undefined) throw invalidAppend('at least one event')
    const reading = inner instanceof TaggedTransaction ? inner.readAll() : undefined
    if (reading !== undefined) return reading.then(() => this.commit(memory))
    const identity = {
      caller: this.call.rights.identity.id,
      owner: receiptOwnerOf(this.call.rights),
      key: this.#key,
      expiresAtMs: this.#expiresAtMs,
      fingerprint: this.#fingerprint,
      mark: this.#mark
    }
    // The log entry is copied once more, to add the claims.
    memory.charge(this.#bytes)
    return this.store.feature(receiptFeature).append(identity, propose => inner.write(memory, propose))
  }

  encodeResponse({ firstToken, count, isRepeat }: KeyedAppendResult): Buffer {
    const receipt = encodeInt64Fields([firstToken, count, Number(isRepeat)])
    const inner = this.#inner
    if (isRepeat || count === 0 || !(inner instanceof TaggedTransaction)) return receipt
    return withGeneration(receipt, RECEIPT_GENERATION_FIELD, inner.extendedGeneration())
  }

  #read(message: Buffer): ServerError | undefined {
    const reader = new FieldReader(message)
    const isFirst = this.#messages === 1
    let isTagged = false
    let event: Buffer | undefined
    for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
      isTagged ||= tag === Tag.condition || tag === Tag.taggedEvent
      if (tag === Tag.event) event ??= readEmbeddedMessage(message, Tag.event >>> 3)
      if (isFirst && tag === Tag.key) this.#key = reader.string()
      else if (isFirst && tag === Tag.expiresAt) this.#expiresAtMs = reader.int64()
      else if (isFirst && tag === Tag.eventsMayDiffer) this.#eventsMayDiffer = reader.bool()
      else if (isFirst && tag === Tag.commandId) this.#mark = markOf(reader.string())
      else reader.skip(tag)
    }
    return this.#addContent(message, isTagged, event)
  }

  #addContent(message: Buffer, isTagged: boolean, event: Buffer | undefined): ServerError | undefined {
    const { store, call, options } = this
    if (!isTagged) this.#otherBytes += MESSAGE_OBJECT_BYTES + message.length - (event?.length ?? 0)
    if (!isTagged && event === undefined) return undefined
    this.#inner ??= isTagged
      ? new TaggedTransaction(store, call, options, stored => this.#addToFingerprint(stored))
      : new AggregateTransaction(store, call, options)
    if (this.#inner instanceof TaggedTransaction ? event !== undefined : isTagged)
      return invalidAppend('either a condition and tagged events, or classic events')
    if (event === undefined) return this.#inner.add(message)
    if (this.#needsFingerprint) validateMessage(event, CLASSIC_EVENT)
    this.#addToFingerprint(event)
    return this.#inner.add(event)
  }

  /** The fingerprint of a command is in its mark. */
  get #needsFingerprint(): boolean {
    return this.#key !== '' && !this.#eventsMayDiffer
  }

  #addToFingerprint(event: Buffer): void {
    if (this.#needsFingerprint) this.#fingerprint = addToFingerprint(this.#fingerprint, event)
  }
}

function invalidAppend(expected: string): ServerError {
  return new ServerError('AXONIQ-0001', `An append must have ${expected}`, {
    status: GrpcStatus.INVALID_ARGUMENT
  })
}
