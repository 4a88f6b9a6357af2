import { type ChangeRequest, type EventStore, transformationFeature } from '../../../src/eventstore/index.js'
import {
  ApplyTransformationRequest,
  StartTransformationRequest,
  Transformation,
  TransformationId,
  TransformationState,
  TransformRequest
} from '../../../src/wire/generated/event.js'
import {
  type GrpcMethod,
  type GrpcService,
  listMethod,
  type ServerCall,
  unaryMethod
} from '../../../src/wire/grpc/index.js'
import {
  decodeMessage,
  encodeMessage,
  GrpcStatus,
  type Interception,
  type Operation,
  readEmbeddedMessage,
  ServerError
} from '../../../src/wire/index.js'
import { checkReadable } from '../service-options.js'
import { ChangeStream } from './change-stream.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventTransformationService'
/** event.proto: numbers of `TransformRequest.replace_event` and `TransformedEvent.event`. */
const Field = { replaceEvent: 3, event: 2 } as const

interface TransformationOptions {
  readonly isEnabled: boolean
  readonly messageBytesMax: number
  readonly interception?: Interception
}

/** The service EventTransformationService. */
export function transformationService(eventStore: EventStore, options: TransformationOptions): GrpcService {
  const storeOf = (call: ServerCall) => {
    if (options.isEnabled) return eventStore.get(call.context)
    throw new ServerError(
      'AXONIQ-0001',
      'Transformations are switched off: set axoniq.axonserver.event-transformation.enabled=true on all nodes'
    )
  }
  const calls = (call: ServerCall) => storeOf(call).feature(transformationFeature)
  const preparing = { place: 'leader', operation: 'PREPARE_TRANSFORMATION' } as const
  const streams = new Set<ChangeStream>()
  return {
    // The Java connector leaves its streams open when it has finished.
    drain() {
      for (const stream of streams)
        stream.fail(
          new ServerError(
            'AXONIQ-0001',
            'This node is stopping: look up the sequence of the transformation, and go on from there',
            { status: GrpcStatus.UNAVAILABLE }
          )
        )
    },
    methods: [
      listMethod(
        `${SERVICE}/Transformations`,
        async (_, call) =>
          (await calls(call).list()).map(each =>
            encodeMessage(Transformation, {
              ...each,
              transformationId: { id: each.id },
              state: TransformationState[each.state],
              context: call.context,
              appliedAt: each.appliedAtMs
            })
          ),
        { ...preparing, place: 'store' }
      ),
      unaryMethod(
        `${SERVICE}/StartTransformation`,
        async (request, call) => {
          const id = await calls(call).start(decodeMessage(StartTransformationRequest, request).description)
          return encodeMessage(TransformationId, { id })
        },
        preparing
      ),
      {
        ...preparing,
        kind: 'bidiStream',
        path: `${SERVICE}/TransformEvents`,
        // An end with OK would tell the client that all its requests are stored.
        isEndless: true,
        open: call =>
          new ChangeStream(call, {
            store: storeOf(call),
            streams,
            read: message => readRequest(message, call, options)
          })
      },
      emptyAnswer('CancelTransformation', 'PREPARE_TRANSFORMATION', (request, call) =>
        calls(call).cancel(decodeMessage(TransformationId, request).id)
      ),
      emptyAnswer('ApplyTransformation', 'APPLY_TRANSFORMATION', (request, call) => {
        const { transformationId, lastSequence } = decodeMessage(ApplyTransformationRequest, request)
        return calls(call).apply(transformationId?.id ?? '', lastSequence, call.rights.identity.name)
      }),
      emptyAnswer('Compact', 'APPLY_TRANSFORMATION', (_, call) => calls(call).compact())
    ]
  }
}

/** The protocol answers these calls with a stream that has no messages. */
function emptyAnswer(
  name: string,
  operation: Operation,
  handler: (request: Buffer, call: ServerCall) => Promise<void>
): GrpcMethod {
  return listMethod(`${SERVICE}/${name}`, (request, call) => handler(request, call).then(() => []), {
    place: 'leader',
    operation
  })
}

/** A replacement keeps its original bytes, and passes the interceptors like an event that is appended. */
function readRequest(message: Buffer, call: ServerCall, options: TransformationOptions): ChangeRequest {
  const { transformationId, sequence, request } = decodeMessage(TransformRequest, message)
  const id = transformationId?.id ?? ''
  if (request?.$case === 'deleteEvent')
    return { id, sequence, token: request.value.token, replacement: undefined }
  const received =
    request && readEmbeddedMessage(readEmbeddedMessage(message, Field.replaceEvent)!, Field.event)
  if (request === undefined || received === undefined)
    throw new ServerError(
      'AXONIQ-0001',
      `Request ${sequence} of the transformation changes nothing: set "delete_event", or "replace_event" with an event`
    )
  const replacement = options.interception?.event?.(received, call) ?? received
  checkReadable(replacement, options.messageBytesMax)
  return { id, sequence, token: request.value.token, replacement }
}
