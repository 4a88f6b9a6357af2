import {
  type EventStore,
  isTagged,
  pluginFeature,
  scheduleFeature,
  switchOverFeature,
  withoutFormatByte
} from '../../../src/eventstore/index.js'
import { parseList, yieldToEventLoop } from '../../../src/kernel/index.js'
import { ScheduleToken } from '../../../src/wire/generated/event.js'
import {
  ListSchedulesRequest,
  ScheduledEvent,
  SchedulerMode,
  SchedulerStatus,
  SetSchedulerModeRequest
} from '../../../src/wire/generated/schedules.js'
import {
  type AuditTable,
  type GrpcService,
  type ServerCall,
  withAudit
} from '../../../src/wire/grpc/index.js'
import { encodeMessage, READ, requestDecoder, ServerError } from '../../../src/wire/index.js'
import {
  type EventServiceOptions,
  flowControlledMethod,
  leaderMethod,
  replicaMethod,
  withReadHooks
} from '../methods.js'
import { admitEvent } from './new-events.js'

const decodeScheduledEvent = requestDecoder('myelin.ScheduledEvent', ScheduledEvent)
const decodeListRequest = requestDecoder('myelin.ListSchedulesRequest', ListSchedulesRequest)
const decodeModeRequest = requestDecoder('myelin.SetSchedulerModeRequest', SetSchedulerModeRequest)

const AUDIT: AuditTable = {
  SetMode: request => ({ mode: SchedulerMode[decodeModeRequest(request).mode] }),
  ArmCopy: true
}

const SERVICE = '/myelin.Schedules'
const EMPTY = Buffer.alloc(0)
/** Enough for the longest cursor and the longest key. */
const LIST_REQUEST_BYTES_MAX = 4096

/** Creates the gRPC service `myelin.Schedules` (schedules.proto). */
export function schedulesService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  const schedules = (call: ServerCall) => eventStore.get(call.context).feature(scheduleFeature)

  function decodeEvent(request: Buffer, call: ServerCall): ScheduledEvent {
    const scheduled = decodeScheduledEvent(request)
    if (!Number.isInteger(scheduled.dueMs) || Math.abs(scheduled.dueMs) > 2 ** 63)
      throw new ServerError('AXONIQ-2311', `The due time must be a 64-bit integer, not ${scheduled.dueMs}`)
    if (scheduled.isRelative) scheduled.dueMs += schedules(call).clock.now()
    return scheduled
  }

  function schedule(request: Buffer, call: ServerCall): Promise<Buffer> {
    const { content, dueMs, token } = decodeEvent(request, call)
    return admitEvent(eventStore, options, call, content, (event, key) =>
      schedules(call).schedule(dueMs, event, token, key)
    ).then(token => encodeMessage(ScheduleToken, { token }))
  }

  function importEvent(request: Buffer, call: ServerCall): Promise<Buffer> {
    const { content, dueMs, token } = decodeEvent(request, call)
    const store = (event?: Buffer | { tagged: Buffer }, key?: string) =>
      schedules(call).import(dueMs, event, token, key)
    return (content ? admitEvent(eventStore, options, call, content, store) : store()).then(() => EMPTY)
  }

  async function* list(request: Buffer, call: ServerCall): AsyncGenerator<Buffer[]> {
    const { after, all, tokenPrefix } = decodeListRequest(request)
    if (request.length > LIST_REQUEST_BYTES_MAX || !/^([0-9a-f]{2})*$/.test(after))
      throw new ServerError('AXONIQ-2311', 'The cursor is not from an earlier list, or the key is too long')
    await eventStore.get(call.context).caughtUp()
    const prefix = all || tokenPrefix !== '' ? tokenPrefix : undefined
    for await (const found of schedules(call).list(after, prefix)) {
      yield found.splice(0).map(({ event, ...rest }) => {
        const content = {
          $case: isTagged(event) ? 'taggedEvent' : 'event',
          value: withoutFormatByte(event)
        } as const
        return encodeMessage(ScheduledEvent, { ...rest, content, isRelative: false })
      })
      // Buffered schedules arrive without a turn of the event loop.
      await yieldToEventLoop(options.clock)
    }
  }

  async function getStatus(_: Buffer, call: ServerCall): Promise<Buffer> {
    const store = eventStore.get(call.context)
    await store.caughtUp()
    const { mode, count: pending, isDisarmedCopy } = schedules(call)
    const plugins = store.feature(pluginFeature).plugins.records.filter(({ intercepts }) => intercepts)
    const interceptors = Object.fromEntries(plugins.map(({ name, isActive }) => [name, isActive]))
    const encryptedFields = [
      ...parseList(plugins.find(({ name }) => name === 'encryption')?.config.fields ?? '')
    ]
    return encodeMessage(SchedulerStatus, { isDisarmedCopy, mode, pending, interceptors, encryptedFields })
  }

  async function setMode(request: Buffer, call: ServerCall): Promise<Buffer> {
    const { mode } = decodeModeRequest(request)
    if (mode < 0 || !(mode in SchedulerMode))
      throw new ServerError('AXONIQ-2311', `There is no scheduler mode ${mode}`)
    const api = schedules(call)
    // This request would change nothing, and its sender would take the context for armed.
    if (api.isDisarmedCopy && mode === SchedulerMode.ARMED && api.mode === mode)
      throw new ServerError(
        'AXONIQ-2311',
        `Context ${call.context} is a disarmed copy. Nothing was changed. To start its scheduled events and its plugins, run "myelin arm-context -c ${call.context}"`
      )
    await api.setMode(mode)
    return EMPTY
  }

  async function armCopy(_: Buffer, call: ServerCall): Promise<Buffer> {
    const store = eventStore.get(call.context)
    // The entry of `setMode` names the context, but the replicas of a renamed one may not all have its new name yet.
    if (store.options.nameRevision) await store.feature(switchOverFeature).arm()
    else await schedules(call).setMode(SchedulerMode.ARMED, true)
    return EMPTY
  }

  const flow = { ...options, snapshotsIn: 'everyBatch' } as const
  return {
    methods: withAudit(AUDIT, [
      leaderMethod(`${SERVICE}/Schedule`, 'SCHEDULE_EVENT', schedule),
      leaderMethod(`${SERVICE}/Import`, 'SCHEDULE_EVENT', importEvent),
      replicaMethod(`${SERVICE}/GetStatus`, 'GET_LAST_TOKEN', getStatus),
      leaderMethod(`${SERVICE}/SetMode`, 'ARM_SCHEDULED_EVENTS', setMode),
      leaderMethod(`${SERVICE}/ArmCopy`, 'ARM_COPY', armCopy),
      withReadHooks(
        options.interception,
        READ.scheduledEvent,
        flowControlledMethod(`${SERVICE}/List`, 'LIST_EVENTS', flow, list)
      )
    ])
  }
}
