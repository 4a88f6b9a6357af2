import { type EventStore, scheduleFeature } from '../../../src/eventstore/index.js'
import { InstructionAck } from '../../../src/wire/generated/common.js'
import { CancelScheduledEventRequest, ScheduleToken } from '../../../src/wire/generated/event.js'
import type { GrpcService, ServerCall } from '../../../src/wire/grpc/index.js'
import {
  encodeMessage,
  LastFields,
  type MessageSchema,
  messageSchema,
  requestDecoder,
  validateMessage
} from '../../../src/wire/index.js'
import { type EventServiceOptions, leaderMethod } from '../methods.js'
import { admitEvent, withMetadataTags } from './new-events.js'

const decodeCancelScheduledEventRequest = requestDecoder(
  'event.CancelScheduledEventRequest',
  CancelScheduledEventRequest
)

const PACKAGE = '/io.axoniq.axonserver.grpc.event'
/** Protobuf tags of `ScheduleEventRequest` and `RescheduleEventRequest`. */
const ScheduleField = { instant: 8, event: 18 } as const
const RescheduleField = { token: 10, instant: 16, event: 26 } as const

const CLASSIC_SCHEMAS = {
  schedule: messageSchema('event.ScheduleEventRequest'),
  reschedule: messageSchema('event.RescheduleEventRequest')
}
const DCB_SCHEMAS = {
  schedule: messageSchema('event.dcb.ScheduleEventRequest'),
  reschedule: messageSchema('event.dcb.RescheduleEventRequest')
}

/** A decoded schedule or reschedule request. `event` is left encoded, which preserves any fields that this version does not know. */
interface ScheduleRequest {
  readonly dueMs: number
  readonly event: Buffer | undefined
  readonly replaces: string
}

/** Creates the EventScheduler and DcbEventScheduler services, whose messages differ only in the event type. */
export function schedulerService(
  eventStore: EventStore,
  options: Pick<EventServiceOptions, 'messageBytesMax' | 'interception'>
): GrpcService {
  const schedules = (call: ServerCall) => eventStore.get(call.context).feature(scheduleFeature)
  const put = (
    kind: 'classicEvent' | 'dcbEvent',
    { dueMs, event, replaces }: ScheduleRequest,
    call: ServerCall
  ) =>
    admitEvent(
      eventStore,
      options,
      call,
      event && withMetadataTags(event, kind === 'dcbEvent'),
      (admitted, key) => schedules(call).schedule(dueMs, admitted, replaces, key)
    )
  const methodsOf = (
    service: string,
    schemas: typeof CLASSIC_SCHEMAS,
    schedule: (request: ScheduleRequest, call: ServerCall) => Promise<string>
  ) => [
    leaderMethod(`${service}/ScheduleEvent`, 'SCHEDULE_EVENT', async (request, call) =>
      scheduleToken(await schedule(readRequest(request, schemas.schedule, ScheduleField), call))
    ),
    leaderMethod(`${service}/RescheduleEvent`, 'RESCHEDULE_EVENT', async (request, call) =>
      scheduleToken(await schedule(readRequest(request, schemas.reschedule, RescheduleField), call))
    ),
    leaderMethod(`${service}/CancelScheduledEvent`, 'CANCEL_SCHEDULED_EVENT', async (request, call) => {
      await schedules(call).cancel(decodeCancelScheduledEventRequest(request).token)
      return encodeMessage(InstructionAck, { instructionId: '', success: true, error: undefined })
    })
  ]
  return {
    methods: [
      ...methodsOf(`${PACKAGE}.EventScheduler`, CLASSIC_SCHEMAS, (request, call) =>
        put('classicEvent', request, call)
      ),
      ...methodsOf(`${PACKAGE}.dcb.DcbEventScheduler`, DCB_SCHEMAS, (request, call) =>
        request.event === undefined && request.replaces !== ''
          ? schedules(call).move(request.dueMs, request.replaces)
          : put('dcbEvent', request, call)
      )
    ].map(method => ({
      ...method,
      // Nodes of release 0.5 forward requests with a key or tags under this path. They serve both paths alike.
      extension: { path: `${method.path}WithKeyOrTags`, matches: () => false }
    }))
  }
}

function readRequest(
  request: Buffer,
  schema: MessageSchema,
  fields: { token?: number; instant: number; event: number }
): ScheduleRequest {
  validateMessage(request, schema)
  const found = new LastFields(request)
  return {
    dueMs: found.int64(fields.instant),
    replaces: fields.token === undefined ? '' : found.text(fields.token),
    event: found.has(fields.event) ? found.message(fields.event) : undefined
  }
}

function scheduleToken(token: string): Buffer {
  return encodeMessage(ScheduleToken, { token })
}
