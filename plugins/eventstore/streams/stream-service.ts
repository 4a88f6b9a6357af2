import {
  type Consumer,
  type ContextStore,
  checkExplicitOptions,
  type EventStore,
  type StreamStatus as Status,
  type StreamApi,
  type StreamCaller,
  streamFeature,
  transformationFeature
} from '../../../src/eventstore/index.js'
import { withTimeout } from '../../../src/kernel/index.js'
import {
  CreateResult,
  CreateStreamRequest,
  CreateStreamResponse,
  DeleteStreamRequest,
  type Open,
  ResetStreamRequest,
  StreamRequest,
  StreamSignal,
  StreamStatus,
  UpdateStreamRequest
} from '../../../src/wire/generated/persistent-streams.js'
import {
  ChangeStreamRequest,
  GetProgressRequest,
  GetProgressResponse,
  SkipEventRequest
} from '../../../src/wire/generated/stream-control.js'
import {
  type FinalResponseTracker,
  type GrpcMethod,
  type GrpcService,
  listStreamMethod,
  type ServerCall,
  type StreamCall,
  type StreamListener,
  withAudit,
  writeBatch
} from '../../../src/wire/grpc/index.js'
import {
  admit,
  decodeMessage,
  encodeMessage,
  isPlugin,
  quoteFilter,
  READ,
  requestDecoder,
  ServerError
} from '../../../src/wire/index.js'
import { withHistory } from '../history-stream.js'
import { type EventServiceOptions, emptyResponseMethod, leaderMethod, withReadHooks } from '../methods.js'
import { StreamMemory } from '../stream-memory.js'
import { STREAM_AUDIT } from './stream-audit.js'

const decodeCreateStreamRequest = requestDecoder('streams.CreateStreamRequest', CreateStreamRequest)
const decodeUpdateStreamRequest = requestDecoder('streams.UpdateStreamRequest', UpdateStreamRequest)
const decodeResetStreamRequest = requestDecoder('streams.ResetStreamRequest', ResetStreamRequest)
const decodeDeleteStreamRequest = requestDecoder('streams.DeleteStreamRequest', DeleteStreamRequest)
const decodeSkipEventRequest = requestDecoder('myelin.SkipEventRequest', SkipEventRequest)
const decodeChangeStreamRequest = requestDecoder('myelin.ChangeStreamRequest', ChangeStreamRequest)
const decodeGetProgressRequest = requestDecoder('myelin.GetProgressRequest', GetProgressRequest)

const SERVICE = '/io.axoniq.axonserver.grpc.streams.PersistentStreamService'
const CONTROL = '/myelin.StreamControl'
const CHANGE = 'CHANGE_PERSISTENT_STREAM'
const ASSIGN = 'ASSIGN_PERSISTENT_STREAM'
/** How long a node that is shutting down waits for clients to finish their batches. */
const REVOKE_TIMEOUT_MS = 2000

/** Creates the gRPC services `io.axoniq.axonserver.grpc.streams.PersistentStreamService` and `myelin.StreamControl`. */
export function streamService(
  eventStore: EventStore,
  { clock, interception }: Pick<EventServiceOptions, 'clock' | 'interception'>
): GrpcService {
  const streamsOf = (call: ServerCall): StreamApi => eventStore.get(call.context).feature(streamFeature)
  const change = <Request>(
    name: string,
    decode: (request: Buffer) => Request,
    make: (streams: StreamApi, request: Request) => Promise<void>
  ): GrpcMethod =>
    emptyResponseMethod(`${SERVICE}/${name}`, CHANGE, (request, call) =>
      make(streamsOf(call), decode(request))
    )
  return {
    methods: withAudit(STREAM_AUDIT, [
      withHistory(
        eventStore,
        decodeStreamRequest,
        withReadHooks(interception, READ.streamSignal, {
          path: `${SERVICE}/OpenStream`,
          operation: 'LIST_EVENTS',
          kind: 'bidiStream',
          route: 'leader',
          isEndless: true,
          // After DeleteStream, only OK stops Axon Framework from reopening the stream, which would create it again.
          mayComplete: true,
          finalAnswers: () => new OpenSegmentTracker(),
          open: call => new OpenStreamCall(call, eventStore.get(call.context))
        })
      ),
      leaderMethod(`${SERVICE}/CreateStream`, CHANGE, (request, call) =>
        create(streamsOf(call), request, call)
      ),
      change('UpdateStream', decodeUpdateStreamRequest, (streams, { streamId, streamName, segments }) =>
        streams.update(streamId, { name: streamName, segments })
      ),
      change('ResetStream', decodeResetStreamRequest, (streams, { streamId, options }) =>
        streams.reset(streamId, options?.type)
      ),
      change('DeleteStream', decodeDeleteStreamRequest, (streams, { streamId }) => streams.delete(streamId)),
      leaderMethod(`${CONTROL}/SkipEvent`, 'SKIP_STREAM_EVENT', async (request, call) => {
        const { streamId, segment, token } = decodeSkipEventRequest(request)
        const streams = streamsOf(call)
        await streams.ready()
        const caller = callerOf(call)
        if (caller.kind === 'reader') streams.checkAccess(streamId, caller)
        await streams.skip(streamId, segment, token, { ...caller, memory: call.memory })
        return Buffer.alloc(0)
      }),
      leaderMethod(`${CONTROL}/ChangeStream`, CHANGE, async (request, call) => {
        const client = { caller: call.rights.identity.id, memory: call.memory }
        const decoded = decodeChangeStreamRequest(request)
        if (decoded.change?.$case === 'owner') requireAssigner(call)
        await streamsOf(call).change(decoded, client)
        return Buffer.alloc(0)
      }),
      leaderMethod(`${CONTROL}/GetProgress`, 'LIST_PERSISTENT_STREAMS', async (request, call) => {
        const { streamId, marker } = decodeGetProgressRequest(request)
        const progress = await streamsOf(call).progress(streamId, marker)
        return encodeMessage(GetProgressResponse, {
          ...progress,
          formerNames: formerNamesOf(eventStore.get(call.context)),
          segments: errorsFor(call, progress.segments),
          skipped: errorsFor(call, progress.skipped)
        })
      }),
      listStreamMethod(
        `${SERVICE}/ListStreams`,
        async (_, call) => encodeStatuses(await streamsOf(call).list(), call),
        {
          route: 'leader',
          operation: 'LIST_PERSISTENT_STREAMS'
        }
      )
    ]),
    async leave(timeoutMs) {
      const all = eventStore.stores().map(store => store.feature(streamFeature).deliveries)
      const limit = { clock, timeoutMs: Math.min(REVOKE_TIMEOUT_MS, timeoutMs / 2) }
      await withTimeout(limit, () => Promise.all(all.map(deliveries => deliveries.revokeAll())))
      await withTimeout(limit, () => Promise.all(all.map(deliveries => deliveries.flush())))
    },
    drain: () => eventStore.endStreams()
  }
}

function callerOf({ rights, context }: ServerCall): StreamCaller {
  const caller = rights.identity.id
  if (!rights.isIdentified) return { caller }
  if (isPlugin(rights.identity)) return { caller, kind: 'plugin' }
  return { caller, kind: rights.may(context, CHANGE) ? 'manager' : 'reader' }
}

/** An application could otherwise give another a stream whose filter hides events from it. */
function requireAssigner({ rights, context }: ServerCall): void {
  if (rights.may(context, ASSIGN)) return
  throw new ServerError(
    'AXONIQ-1001',
    `Nothing was changed: choosing the owner of a persistent stream needs the role CONTEXT_ADMIN in context ${context}`
  )
}

async function create(streams: StreamApi, request: Buffer, call: ServerCall): Promise<Buffer> {
  const { streamId, initializationProperties, owner } = decodeCreateStreamRequest(request)
  if (initializationProperties === undefined)
    throw new ServerError(
      'AXONIQ-2311',
      'A new persistent stream requires initialization properties, including at least the number of segments'
    )
  const caller = callerOf(call)
  if (owner && owner !== caller.caller) requireAssigner(call)
  // Administrators create streams for others.
  const isAdministrator = call.rights.may(call.context, ASSIGN)
  if (!isAdministrator && !streams.records.has(streamId)) streams.checkAccess(streamId, caller)
  const isCreated = await streams.create(streamId, initializationProperties, {
    ...caller,
    memory: call.memory,
    owner: isAdministrator ? (owner ?? '') : undefined
  })
  return encodeMessage(CreateStreamResponse, {
    result: isCreated ? CreateResult.created : CreateResult.already_exists
  })
}

/** Those who manage streams need not be allowed to read events. */
function errorsFor<Row extends { readonly error: string }>(
  { rights, context }: ServerCall,
  rows: readonly Row[]
): Row[] {
  const shown = quoteFilter(rights, context)
  return rows.map(row => ({ ...row, error: shown(row.error) }))
}

function* encodeStatuses(statuses: Iterable<Status>, call: ServerCall): Iterable<Buffer> {
  for (const { id, name, policy, parameters, filter, owner, segments, progress, parked } of statuses)
    yield encodeMessage(StreamStatus, {
      streamId: id,
      streamName: name,
      sequencingPolicy: { policyName: policy, parameter: [...parameters] },
      filter,
      owner,
      segments: errorsFor(call, segments),
      progress,
      parked: errorsFor(call, parked)
    })
}

/** Maximum size of an `open` or `closed` signal. Longer signals carry an event and do not need to be decoded. */
const CONTROL_BYTES_MAX = 8

/**
 * Tracks a client's open segments, so that the client can be sent a `closed` signal for each if the leader is lost. Failing the call is not
 * enough: Axon Framework would keep processing its buffered events concurrently with the segment's next owner.
 */
export class OpenSegmentTracker implements FinalResponseTracker {
  readonly notedBytesMax = CONTROL_BYTES_MAX
  readonly #segments = new Set<number>()

  note(response: Buffer): void {
    if (response.length > CONTROL_BYTES_MAX) return
    const { segment, type } = decodeMessage(StreamSignal, response)
    if (type?.$case === 'open') this.#segments.add(segment)
    else if (type?.$case === 'closed') this.#segments.delete(segment)
  }

  due(): Buffer[] {
    return [...this.#segments].map(segment =>
      encodeMessage(StreamSignal, { segment, type: { $case: 'closed', value: true } })
    )
  }
}

const decodeStreamRequest = requestDecoder('streams.StreamRequest', StreamRequest)

/** Serves PersistentStreamService.OpenStream. The first request joins a stream, and later requests refer to leased segments. */
export class OpenStreamCall implements StreamListener {
  readonly #memory: StreamMemory
  #joining: Promise<void> | undefined
  #consumer: Consumer | undefined
  #delivery: { errorCount: number } | undefined
  #isClosed = false

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore
  ) {
    this.#memory = new StreamMemory(call, () => this.#consumer?.resume())
  }

  onMessage(message: Buffer): void {
    try {
      // The first request is retained for as long as the client waits to join. Decoding can double its size.
      if (this.#joining === undefined) admit(this.call.memory, 2 * message.length)
      this.#handle(decodeStreamRequest(message))
    } catch (error) {
      this.#end(error)
    }
  }

  onHalfClose(): void {
    void Promise.resolve(this.#joining).then(() => this.#consumer?.finish() ?? this.call.end())
  }

  onCancel(): void {
    this.#isClosed = true
    this.#consumer?.disconnect()
    this.#memory.close()
  }

  onDrain(): void {
    this.#consumer?.resume()
  }

  #handle({ request }: StreamRequest): void {
    if ((request?.$case === 'open') !== (this.#joining === undefined))
      throw new ServerError(
        'AXONIQ-2311',
        'The first request on a persistent stream must be "open", and it may be sent only once'
      )
    const consumer = this.#consumer
    if (request?.$case === 'open') this.#joining = this.#join(request.value).catch(error => this.#end(error))
    else if (request?.$case === 'requests')
      consumer?.addPermits(request.value.segment, request.value.requests)
    else if (request?.$case === 'acknowledgeProgress')
      consumer?.acknowledge(request.value.segment, request.value.position)
    else if (request?.$case === 'error') {
      const { segment, error, suspect, nextAttempt, declines } = request.value
      if (this.#delivery && error !== '') this.#delivery.errorCount++
      consumer?.reportError(segment, error, suspect, nextAttempt)
      if (declines) consumer?.decline()
    } else if (request?.$case === 'runningAttempt') consumer?.reportRunning(request.value)
    else if (request?.$case === 'leave') void this.#joining?.then(() => this.#consumer?.leave())
    else if (request?.$case === 'seek') {
      const { segment, token } = request.value
      consumer?.seek(segment, Math.min(Math.max(token, 0) - 1, this.store.lastToken()))
    }
  }

  async #join({
    streamId,
    clientId,
    initializationProperties,
    explicitOptions,
    storeId,
    confirms,
    keepsOrder,
    addsTypes
  }: Open): Promise<void> {
    const streams = this.store.feature(streamFeature)
    const { rights, memory } = this.call
    const client = { caller: rights.identity.id, memory }
    const isProjection = storeId !== undefined
    const opener = { ...callerOf(this.call), memory, isProjection, addsTypes }
    // A new leader may not have applied a change of the owner yet.
    await streams.ready()
    streams.checkAccess(streamId, opener, initializationProperties?.filter)
    if (initializationProperties !== undefined)
      await streams.create(streamId, initializationProperties, { ...opener, isStrict: !!explicitOptions })
    if (this.#isClosed) return
    // Someone else may have created the stream meanwhile.
    streams.checkAccess(streamId, opener, initializationProperties?.filter)
    if (isProjection) streams.checkProjection(streamId, initializationProperties)
    const record = streams.records.get(streamId)
    if (record && initializationProperties && explicitOptions)
      checkExplicitOptions(record, initializationProperties, {
        ...explicitOptions,
        ...(addsTypes && { filter: false })
      })
    if (addsTypes && initializationProperties)
      await streams.addTypes(streamId, initializationProperties.filter)
    if (keepsOrder) await streams.keepOrder(streamId)
    if (this.#isClosed) return
    this.#consumer = streams.deliveries.join(streamId, clientId, {
      ...client,
      storeId,
      filter: initializationProperties?.filter,
      addsTypes,
      send: signals => (Buffer.isBuffer(signals) ? this.call.write(signals) : writeBatch(this.call, signals)),
      hasCapacityFor: bytes => this.#memory.hasCapacityFor(bytes),
      batchSent: () => this.#memory.batchSent(),
      end: error => this.#end(error)
    })
    this.#delivery = streams.deliveries.get(streamId)
    if (confirms) this.#consumer.send(encodeMessage(StreamSignal, { segment: -1, type: undefined }))
  }

  #end(error: unknown): void {
    this.onCancel()
    if (error === undefined) this.call.end()
    else this.call.fail(error)
  }
}

function formerNamesOf(store: ContextStore): string[] {
  const { formerNames = [] } = store.feature(transformationFeature).progress.saved
  const { switched } = store.options
  return switched === undefined ? [...formerNames] : [...formerNames, switched.from]
}
