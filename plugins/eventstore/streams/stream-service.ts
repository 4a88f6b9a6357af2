import {
  type EventStore,
  type StreamStatus as Status,
  type StreamApi,
  streamFeature
} from '../../../src/eventstore/index.js'
import { withTimeout } from '../../../src/kernel/index.js'
import {
  CreateResult,
  CreateStreamRequest,
  CreateStreamResponse,
  DeleteStreamRequest,
  ResetStreamRequest,
  StreamSignal,
  StreamStatus,
  UpdateStreamRequest
} from '../../../src/wire/generated/persistent-streams.js'
import {
  type FinalResponseTracker,
  type GrpcMethod,
  type GrpcService,
  listStreamMethod,
  type ServerCall
} from '../../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, READ, requestDecoder, ServerError } from '../../../src/wire/index.js'
import { emptyResponseMethod, leaderMethod, withReadHooks } from '../methods.js'
import type { EventServiceOptions } from '../service-options.js'
import { OpenStreamCall } from './open-stream-call.js'

const decodeCreateStreamRequest = requestDecoder('streams.CreateStreamRequest', CreateStreamRequest)
const decodeUpdateStreamRequest = requestDecoder('streams.UpdateStreamRequest', UpdateStreamRequest)
const decodeResetStreamRequest = requestDecoder('streams.ResetStreamRequest', ResetStreamRequest)
const decodeDeleteStreamRequest = requestDecoder('streams.DeleteStreamRequest', DeleteStreamRequest)

const SERVICE = '/io.axoniq.axonserver.grpc.streams.PersistentStreamService'
const CHANGE = 'CHANGE_PERSISTENT_STREAM'
/** How long a node that is shutting down waits for clients to finish their batches. */
const REVOKE_TIMEOUT_MS = 2000

/** Creates the gRPC service `io.axoniq.axonserver.grpc.streams.PersistentStreamService`. */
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
    methods: [
      withReadHooks(interception, READ.streamSignal, {
        path: `${SERVICE}/OpenStream`,
        operation: 'LIST_EVENTS',
        kind: 'bidiStream',
        place: 'leader',
        isEndless: true,
        // After DeleteStream, only OK stops Axon Framework from reopening the stream, which would create it again.
        mayComplete: true,
        finalAnswers: () => new OpenSegmentTracker(),
        open: call => new OpenStreamCall(call, eventStore.get(call.context))
      }),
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
      listStreamMethod(
        `${SERVICE}/ListStreams`,
        async (_, call) => encodeStatuses(await streamsOf(call).list()),
        {
          place: 'leader',
          operation: 'LIST_PERSISTENT_STREAMS'
        }
      )
    ],
    async leave(timeoutMs) {
      const all = eventStore.stores().map(store => store.feature(streamFeature).deliveries)
      const limit = { clock, timeoutMs: Math.min(REVOKE_TIMEOUT_MS, timeoutMs / 2) }
      await withTimeout(limit, () => Promise.all(all.map(deliveries => deliveries.revokeAll())))
      await withTimeout(limit, () => Promise.all(all.map(deliveries => deliveries.flush())))
    },
    drain: () => eventStore.endStreams()
  }
}

async function create(streams: StreamApi, request: Buffer, { rights, memory }: ServerCall): Promise<Buffer> {
  const { streamId, initializationProperties } = decodeCreateStreamRequest(request)
  if (initializationProperties === undefined)
    throw new ServerError(
      'AXONIQ-2311',
      'A new persistent stream requires initialization properties, including at least the number of segments'
    )
  const isCreated = await streams.create(streamId, initializationProperties, {
    caller: rights.identity.id,
    memory
  })
  return encodeMessage(CreateStreamResponse, {
    result: isCreated ? CreateResult.created : CreateResult.already_exists
  })
}

function* encodeStatuses(statuses: Iterable<Status>): Iterable<Buffer> {
  for (const { id, name, policy, parameters, filter, segments } of statuses)
    yield encodeMessage(StreamStatus, {
      streamId: id,
      streamName: name,
      sequencingPolicy: { policyName: policy, parameter: [...parameters] },
      filter,
      segments: [...segments]
    })
}

/** Maximum size of an `open` or `closed` signal. Longer signals carry an event and do not need to be decoded. */
const CONTROL_BYTES_MAX = 8

/**
 * Tracks a client's open segments, so that the client can be sent a `closed` signal for each if the leader is lost. Failing the call is not
 * enough: Axon Framework would keep processing its buffered events concurrently with the segment's next owner.
 */
export class OpenSegmentTracker implements FinalResponseTracker {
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
