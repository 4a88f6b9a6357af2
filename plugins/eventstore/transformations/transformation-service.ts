import {
  asClassicEvent,
  type ChangeRequest,
  type ContextStore,
  checkDeliverableSize,
  type EventStore,
  inStoredEvent,
  isTagged,
  transformationFeature
} from '../../../src/eventstore/index.js'
import {
  ApplyTransformationRequest,
  StartTransformationRequest,
  Transformation,
  TransformationId,
  TransformationState,
  TransformRequest,
  TransformRequestAck
} from '../../../src/wire/generated/event.js'
import {
  type AuditTable,
  type GrpcService,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  withAudit
} from '../../../src/wire/grpc/index.js'
import {
  encodeMessage,
  GrpcStatus,
  readEmbeddedMessage,
  requestDecoder,
  ServerError,
  WRITTEN
} from '../../../src/wire/index.js'
import {
  type EventServiceOptions,
  emptyResponseMethod,
  flowControlledMethod,
  leaderMethod
} from '../methods.js'

const decodeStartTransformationRequest = requestDecoder(
  'event.StartTransformationRequest',
  StartTransformationRequest
)
const decodeTransformationId = requestDecoder('event.TransformationId', TransformationId)
const decodeApplyTransformationRequest = requestDecoder(
  'event.ApplyTransformationRequest',
  ApplyTransformationRequest
)
const decodeTransformRequest = requestDecoder('event.TransformRequest', TransformRequest)

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventTransformationService'
/** Field numbers of `TransformRequest.replace_event` and `TransformedEvent.event` in event.proto. */
const Field = { replaceEvent: 3, event: 2 } as const
const TAGGED_REPLACEMENT = inStoredEvent(WRITTEN.taggedReplacement)

const AUDIT: AuditTable = {
  Transformations: false,
  // The description is free text, and may name the subject of an erasure.
  StartTransformation: true,
  TransformEvents: request => ({ transformation: decodeTransformRequest(request).transformationId?.id }),
  CancelTransformation: request => ({ transformation: decodeTransformationId(request).id }),
  ApplyTransformation(request) {
    const { transformationId, lastSequence } = decodeApplyTransformationRequest(request)
    return { transformation: transformationId?.id, lastSequence }
  },
  Compact: true
}

interface TransformationOptions extends Omit<EventServiceOptions, 'limits'> {
  readonly isEnabled: boolean
}

/** Creates the gRPC service EventTransformationService. */
export function transformationService(eventStore: EventStore, options: TransformationOptions): GrpcService {
  const storeOf = (call: ServerCall) => {
    if (options.isEnabled) return eventStore.get(call.context)
    throw new ServerError(
      'AXONIQ-0001',
      'Transformations are disabled. Set axoniq.axonserver.event-transformation.enabled=true on all nodes'
    )
  }
  const calls = (call: ServerCall) => storeOf(call).feature(transformationFeature)
  const streams = new Set<TransformEventsCall>()
  return {
    // Fail the remaining streams at shutdown, because the Java connector never closes them, even when it is done.
    drain() {
      for (const stream of streams)
        stream.fail(
          new ServerError(
            'AXONIQ-0001',
            "This node is shutting down. Look up the transformation's last sequence number, and resend the requests that follow it",
            { status: GrpcStatus.UNAVAILABLE }
          )
        )
    },
    methods: withAudit(AUDIT, [
      flowControlledMethod(
        `${SERVICE}/Transformations`,
        'PREPARE_TRANSFORMATION',
        options,
        async function* (_, call) {
          const transformations = calls(call)
          for (let page = await transformations.list(); page.length > 0;) {
            const { number } = page.at(-1)!
            yield page.splice(0).map(each =>
              encodeMessage(Transformation, {
                ...each,
                transformationId: { id: each.id },
                state: TransformationState[each.state],
                context: call.context,
                appliedAt: each.appliedAtMs
              })
            )
            page = await transformations.list({ number })
          }
        }
      ),
      leaderMethod(`${SERVICE}/StartTransformation`, 'PREPARE_TRANSFORMATION', async (request, call) => {
        const id = await calls(call).start(decodeStartTransformationRequest(request).description)
        return encodeMessage(TransformationId, { id })
      }),
      {
        route: 'leader',
        operation: 'PREPARE_TRANSFORMATION',
        kind: 'bidiStream',
        path: `${SERVICE}/TransformEvents`,
        // Fail the call if its route changes. Completing it with OK would tell the client that all its requests were stored.
        isEndless: true,
        open: call => {
          const store = storeOf(call)
          return new TransformEventsCall(call, {
            streams,
            read: message => readRequest(message, options.messageBytesMax),
            store: requests => storeChanges(store, requests, call, options)
          })
        }
      },
      emptyResponseMethod(`${SERVICE}/CancelTransformation`, 'PREPARE_TRANSFORMATION', (request, call) =>
        calls(call).cancel(decodeTransformationId(request).id)
      ),
      emptyResponseMethod(`${SERVICE}/ApplyTransformation`, 'APPLY_TRANSFORMATION', (request, call) => {
        const { transformationId, lastSequence } = decodeApplyTransformationRequest(request)
        return calls(call).apply(transformationId?.id ?? '', lastSequence, call.rights.identity.name)
      }),
      emptyResponseMethod(`${SERVICE}/Compact`, 'APPLY_TRANSFORMATION', (_, call) => calls(call).compact())
    ])
  }
}

/** Decodes a `TransformRequest`. A replacement event is left encoded. */
function readRequest(message: Buffer, messageBytesMax: number): ChangeRequest {
  const { transformationId, sequence, request } = decodeTransformRequest(message)
  const id = transformationId?.id ?? ''
  if (request?.$case === 'deleteEvent')
    return { id, sequence, token: request.value.token, replacement: undefined }
  const received =
    request && readEmbeddedMessage(readEmbeddedMessage(message, Field.replaceEvent)!, Field.event)
  if (request === undefined || received === undefined)
    throw new ServerError(
      'AXONIQ-0001',
      `Request ${sequence} of the transformation contains no change. Set either "delete_event" or "replace_event" with an event`
    )
  checkDeliverableSize('classicEvent', received, messageBytesMax)
  return { id, sequence, token: request.value.token, replacement: received, messageBytesMax }
}

/**
 * Stores a prefix of the requests, and returns its length. Replacement events pass through the same hooks as appended ones. If there are
 * any, the prefix is a single request, because each event must be intercepted once and a longer prefix might be stored only in part.
 */
async function storeChanges(
  store: ContextStore,
  requests: readonly ChangeRequest[],
  call: ServerCall,
  { interception, messageBytesMax }: TransformationOptions
): Promise<number> {
  const transformations = store.feature(transformationFeature)
  if (!interception.applies(call.context, 'write'))
    return interception.write(call, WRITTEN.replacement, [], (_, key) =>
      transformations.change(requests, key)
    )
  const request = requests[0]!
  const change = (replacement: Buffer | undefined, key: string) => {
    if (replacement !== undefined) checkDeliverableSize('classicEvent', replacement, messageBytesMax)
    return transformations.change([{ ...request, replacement }], key)
  }
  // Hooks must see a tagged event as they did when it was appended, for example to find its data subject among the tags.
  const stored = await transformations.preview(request)
  if (isTagged(stored))
    return interception.write(call, TAGGED_REPLACEMENT, [stored], ([edited], key) =>
      change(asClassicEvent(edited!, request.token), key)
    )
  const received = request.replacement === undefined ? [] : [request.replacement]
  return interception.write(call, WRITTEN.replacement, received, ([edited], key) => change(edited, key))
}

/** The call is paused when the queue reaches one of these limits. Flow control then applies backpressure to the client. */
const WAITING_MAX = 32
const WAITING_BYTES_MAX = 1024 * 1024

interface TransformEventsCallOptions {
  /** Stores a non-empty prefix of the requests, and returns its length. */
  readonly store: (requests: readonly ChangeRequest[]) => Promise<number>
  /** The set of open streams. Each stream adds and removes itself. */
  readonly streams: Set<TransformEventsCall>
  /** Decodes a message. Throws if it is not a valid request. */
  readonly read: (message: Buffer) => ChangeRequest
}

/** Serves one TransformEvents call. Requests are stored and acknowledged in order, and the first rejected request fails the call. */
export class TransformEventsCall implements StreamListener {
  readonly #waiting: (ChangeRequest & { readonly bytes: number })[] = []
  #waitingBytes = 0
  #isStoring = false
  /** Settles when the latest write has finished. */
  #stored: Promise<void> | undefined
  /** Whether the client has stopped reading its acknowledgements. */
  #isBlocked = false
  /** Closes the call. Runs once the queued requests have been stored. */
  #end: (() => void) | undefined

  constructor(
    private readonly call: StreamCall,
    private readonly options: TransformEventsCallOptions
  ) {
    options.streams.add(this)
  }

  fail(error: unknown): void {
    this.onCancel()
    this.call.fail(error)
  }

  onMessage(message: Buffer): void {
    if (this.#end !== undefined) return
    try {
      this.#waiting.push({ ...this.options.read(message), bytes: message.length })
      this.#count(message.length)
      if (this.#isFull) this.call.pause()
    } catch (error) {
      this.#end = () => this.call.fail(error)
    }
    this.#work()
  }

  onHalfClose(): void {
    this.#end ??= () => this.call.end()
    this.#work()
  }

  onCancel(): void {
    this.options.streams.delete(this)
    const heldBytes = this.#waitingBytes
    this.#take(this.#waiting.length)
    if (this.#stored === undefined) return
    // A write in progress holds its requests, whether or not anyone still waits for it.
    const memory = this.call.memory.fork()
    memory.charge(heldBytes)
    void this.#stored.then(() => memory.close())
  }

  onDrain(): void {
    this.#isBlocked = false
    this.#work()
  }

  get #isFull(): boolean {
    return this.#waiting.length >= WAITING_MAX || this.#waitingBytes >= WAITING_BYTES_MAX
  }

  #work(): void {
    if (this.#isStoring) return
    this.#isStoring = true
    this.#stored = this.#storeWaiting().catch((error: unknown) => this.fail(error))
  }

  async #storeWaiting(): Promise<void> {
    while (this.#waiting.length > 0 && !this.#isBlocked) {
      const count = await this.options.store([...this.#waiting])
      for (const { sequence } of this.#take(count))
        if (!this.call.write(encodeMessage(TransformRequestAck, { sequence }))) this.#isBlocked = true
      if (!this.#isFull) this.call.resume()
    }
    this.#isStoring = false
    if (this.#waiting.length === 0 && this.#end !== undefined && this.options.streams.delete(this))
      this.#end()
  }

  #take(count: number): ChangeRequest[] {
    const taken = this.#waiting.splice(0, count)
    this.#count(-taken.reduce((sum, { bytes }) => sum + bytes, 0))
    return taken
  }

  #count(bytes: number): void {
    this.#waitingBytes += bytes
    this.call.memory.charge(bytes)
  }
}
