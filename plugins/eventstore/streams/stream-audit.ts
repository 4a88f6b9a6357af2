import {
  CreateStreamRequest,
  DeleteStreamRequest,
  type InitializationProperties,
  ResetStreamRequest,
  StreamRequest,
  UpdateStreamRequest
} from '../../../src/wire/generated/persistent-streams.js'
import { ChangeStreamRequest, SkipEventRequest } from '../../../src/wire/generated/stream-control.js'
import type { AuditTable } from '../../../src/wire/grpc/index.js'
import { requestDecoder } from '../../../src/wire/index.js'

const decodeInstruction = requestDecoder('streams.StreamRequest', StreamRequest)
const decodeCreate = requestDecoder('streams.CreateStreamRequest', CreateStreamRequest)
const decodeUpdate = requestDecoder('streams.UpdateStreamRequest', UpdateStreamRequest)
const decodeReset = requestDecoder('streams.ResetStreamRequest', ResetStreamRequest)
const decodeDelete = requestDecoder('streams.DeleteStreamRequest', DeleteStreamRequest)
const decodeSkip = requestDecoder('myelin.SkipEventRequest', SkipEventRequest)
const decodeChange = requestDecoder('myelin.ChangeStreamRequest', ChangeStreamRequest)

/** The tags of the fields `acknowledgeProgress` and `requests` of `StreamRequest`. */
const ROUTINE_TAGS: readonly unknown[] = [(2 << 3) | 2, (3 << 3) | 2]

/** What the audit log records about changes to persistent streams. */
export const STREAM_AUDIT: AuditTable = {
  /** Opening a stream may create it. The other instructions are the ordinary work of its owner. */
  OpenStream(message) {
    // A consumer sends these for each batch, so they are not decoded. The length proves that no other field follows.
    if (ROUTINE_TAGS.includes(message[0]) && message[1]! < 128 && message[1] === message.length - 2)
      return undefined
    const { request } = decodeInstruction(message)
    if (request?.$case !== 'open') return undefined
    const { streamId, clientId, initializationProperties } = request.value
    return { stream: streamId, client: clientId, ...describeDefinition(initializationProperties) }
  },
  CreateStream(request) {
    const { streamId, owner, initializationProperties } = decodeCreate(request)
    return { stream: streamId, owner, ...describeDefinition(initializationProperties) }
  },
  UpdateStream(request) {
    const { streamId, streamName, segments } = decodeUpdate(request)
    return { stream: streamId, name: streamName, segments }
  },
  ResetStream(request) {
    const { streamId, options } = decodeReset(request)
    const { $case: to, value } = options?.type ?? {}
    return { stream: streamId, to, at: typeof value === 'number' ? value : undefined }
  },
  DeleteStream: request => ({ stream: decodeDelete(request).streamId }),
  SkipEvent(request) {
    const { streamId, segment, token } = decodeSkip(request)
    return { stream: streamId, segment, token }
  },
  ChangeStream(request) {
    const { streamId, change } = decodeChange(request)
    return { stream: streamId, ...(change && { [change.$case]: change.value }) }
  }
}

/** Leaves out the text of the filter, which may quote the content of events. */
function describeDefinition(definition: InitializationProperties | undefined) {
  return (
    definition && {
      segments: definition.segments,
      from: definition.initialPosition,
      hasFilter: definition.filter !== ''
    }
  )
}
