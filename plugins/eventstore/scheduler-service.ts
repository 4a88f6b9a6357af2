import type { ContextStore, EventStore } from '../../src/eventstore/index.js'
import { InstructionAck } from '../../src/wire/generated/common.js'
import {
  CancelScheduledEventRequest,
  RescheduleEventRequest,
  ScheduleEventRequest,
  ScheduleToken
} from '../../src/wire/generated/event.js'
import { type GrpcMethod, type GrpcService, type ServerCall, unaryMethod } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  embeddedMessage,
  encodeMessage,
  type Interception,
  type Operation,
  ServerError
} from '../../src/wire/index.js'
import { checkReadable } from './event-size.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventScheduler'
/** Number of the field `event` in ScheduleEventRequest and in RescheduleEventRequest. */
const EventField = { schedule: 2, reschedule: 3 } as const

/** io.axoniq.axonserver.grpc.event.EventScheduler */
export function schedulerService(
  eventStore: EventStore,
  {
    messageBytesMax,
    interception
  }: { readonly messageBytesMax: number; readonly interception?: Interception }
): GrpcService {
  const store = (call: ServerCall): ContextStore => eventStore.get(call.context)
  const eventOf = (request: Buffer, field: number, call: ServerCall): Buffer => {
    const received = eventIn(request, field)
    const event = interception?.event?.(received, call) ?? received
    checkReadable(event, messageBytesMax)
    return event
  }
  return {
    methods: [
      leaderMethod('ScheduleEvent', 'SCHEDULE_EVENT', async (request, call) => {
        const { instant } = decodeMessage(ScheduleEventRequest, request)
        return scheduleToken(
          await store(call).parts.schedules.schedule(instant, eventOf(request, EventField.schedule, call))
        )
      }),
      leaderMethod('RescheduleEvent', 'RESCHEDULE_EVENT', async (request, call) => {
        const { instant, token } = decodeMessage(RescheduleEventRequest, request)
        return scheduleToken(
          await store(call).parts.schedules.schedule(
            instant,
            eventOf(request, EventField.reschedule, call),
            token
          )
        )
      }),
      leaderMethod('CancelScheduledEvent', 'CANCEL_SCHEDULED_EVENT', async (request, call) => {
        await store(call).parts.schedules.cancel(decodeMessage(CancelScheduledEventRequest, request).token)
        return encodeMessage(InstructionAck, { instructionId: '', success: true, error: undefined })
      })
    ]
  }
}

function leaderMethod(
  name: string,
  operation: Operation,
  handler: (request: Buffer, call: ServerCall) => Promise<Buffer>
): GrpcMethod {
  return unaryMethod(`${SERVICE}/${name}`, handler, { place: 'leader', operation })
}

/** The event in its original bytes, so that readers also get fields that this version does not know. */
function eventIn(request: Buffer, field: number): Buffer {
  const event = embeddedMessage(request, field)
  if (event === undefined) {
    throw new ServerError(
      'AXONIQ-0001',
      'A request to schedule an event has no event in it: set its field "event"'
    )
  }
  return event
}

function scheduleToken(token: string): Buffer {
  return encodeMessage(ScheduleToken, { token })
}
