import {
  aggregateFeature,
  checkDeliverableSize,
  type EventStore,
  tooManyEventsError
} from '../../src/eventstore/index.js'
import type { GrpcService, ServerCall } from '../../src/wire/grpc/index.js'
import {
  admit,
  LastFields,
  readRepeated,
  shallowSchema,
  validateMessageWithLists,
  WRITTEN
} from '../../src/wire/index.js'
import { type EventServiceOptions, leaderMethod } from './methods.js'

const REQUEST = shallowSchema('myelin.AppendAtRequest')
const FIRST_TOKEN_TAG = 8
const EVENT_FIELD = 2
/** Estimated memory of an event's buffer objects, and of its entries in the scan of the transaction. */
const EVENT_OBJECTS_BYTES = 1024
/** The events are copied into the scan and a log entry, and in a DCB context into their stored form and a second entry. */
const COPIES = 4

/** Creates the gRPC service `myelin.EventImport` (ADR 48). */
export function importService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  const { interception, limits, messageBytesMax } = options

  async function appendAt(request: Buffer, call: ServerCall): Promise<Buffer> {
    const store = eventStore.get(call.context)
    validateMessageWithLists(request, REQUEST, {
      entriesMax: limits.eventsMax,
      error: () => tooManyEventsError(limits.eventsMax)
    })
    const firstToken = new LastFields(request).int64(FIRST_TOKEN_TAG)
    const received = readRepeated(request, EVENT_FIELD)
    // Separate from the call's memory, because a commit continues if the client cancels.
    const memory = call.memory.fork()
    try {
      admit(memory, COPIES * request.length + EVENT_OBJECTS_BYTES * received.length)
      await interception.write(call, WRITTEN.event, received, (events, key) => {
        for (const event of events) checkDeliverableSize('classicEvent', event, messageBytesMax)
        return store.stats.appends.measure(
          () => store.feature(aggregateFeature).appendAt(firstToken, events, call, key),
          () => events.length
        )
      })
      return Buffer.alloc(0)
    } finally {
      memory.close()
    }
  }

  return { methods: [leaderMethod('/myelin.EventImport/AppendAt', 'APPEND_EVENT', appendAt)] }
}
