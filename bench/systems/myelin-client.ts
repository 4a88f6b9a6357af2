import { Connection } from '../grpc/connection.js'
import { FieldCursor, field, integerField, message } from '../grpc/protobuf.js'
import { ENTITY, EVENT_TYPE, keyOf, MESSAGE_ID, METADATA, PAYLOAD, TENANT, Template } from './sample-event.js'
import {
  BATCH_EVENTS,
  type Batch,
  type Client,
  type ConnectOptions,
  contextOf,
  expectCount
} from './system.js'

// The field numbers are those of proto/dcb.proto, proto/event.proto and proto/command.proto.
const DCB = '/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore'
const CLASSIC = '/io.axoniq.axonserver.grpc.event.EventStore'
const COMMANDS = '/io.axoniq.axonserver.grpc.command.CommandService'
export const PATHS = {
  append: `${DCB}/Append`,
  source: `${DCB}/Source`,
  stream: `${DCB}/Stream`,
  appendEvent: `${CLASSIC}/AppendEvent`,
  listAggregateEvents: `${CLASSIC}/ListAggregateEvents`,
  listEvents: `${CLASSIC}/ListEvents`,
  dispatch: `${COMMANDS}/Dispatch`,
  openStream: `${COMMANDS}/OpenStream`
}
/** The flow-control permits that a consumer starts with. It replenishes half of them at a time. */
const PERMITS = 10_000
const NOW_MS = Date.now()
const cursor = new FieldCursor()

const ENTITY_TAG = field(2, field(1, 'account'), field(2, ENTITY))
export const CRITERION = field(2, field(1, ENTITY_TAG))
export const TAGGED_EVENT = field(
  2,
  field(
    1,
    field(1, MESSAGE_ID),
    integerField(2, NOW_MS),
    field(3, EVENT_TYPE),
    field(4, '1'),
    field(5, PAYLOAD),
    ...Object.entries(METADATA).map(([key, value]) => field(6, field(1, key), field(2, value)))
  ),
  ENTITY_TAG,
  field(2, field(1, 'tenant'), field(2, TENANT))
)
const DCB_CREATE = new Template(message(field(1, CRITERION), TAGGED_EVENT))
const DCB_EVENT = new Template(message(TAGGED_EVENT))
const DCB_BATCH = new Template(message(...Array<Buffer>(BATCH_EVENTS).fill(TAGGED_EVENT)))
const DCB_CRITERION = new Template(message(CRITERION))

const payloadField = (number: number, type: string) =>
  field(number, field(1, type), field(2, '1'), field(3, PAYLOAD))
const metadataFields = (number: number) =>
  Object.entries(METADATA).map(([key, value]) => field(number, field(1, key), field(2, field(1, value))))
/** An event for each sequence number, created on first use. */
const classicEvents: Template[] = []
const AGGREGATE_REQUEST = new Template(message(field(1, ENTITY), integerField(3, 1)))

const COMMAND_NAME = 'com.acme.accounts.Transfer'
const COMMAND = new Template(
  message(
    field(1, MESSAGE_ID),
    field(2, COMMAND_NAME, ENTITY),
    integerField(3, NOW_MS),
    payloadField(4, COMMAND_NAME),
    ...metadataFields(5),
    field(7, 'bench'),
    field(8, 'bench')
  )
)
/** Ends with the id of the request, which the handler overwrites. */
const COMMAND_RESPONSE = new Template(
  field(
    4,
    field(1, MESSAGE_ID),
    field(4, field(1, 'java.lang.String'), field(3, 'done')),
    field(7, ' '.repeat(MESSAGE_ID.length))
  )
)
let handlers = 0

export async function connectToMyelin(
  port: number,
  options: ConnectOptions & { readonly authority?: string | undefined; readonly token?: string | undefined }
): Promise<DcbClient | ClassicClient> {
  const { authority, token } = options
  const metadata = {
    'axoniq-context': contextOf(options),
    ...(token !== undefined && { 'axoniq-access-token': token })
  }
  const connection = await Connection.open(port, { authority, metadata })
  return options.classic ? new ClassicClient(connection) : new DcbClient(connection)
}

/** The operations that both kinds of context support. */
abstract class MessagingClient {
  constructor(readonly connection: Connection) {}

  async command(type: number): Promise<void> {
    const request = COMMAND.fill(type)
    // The id is the first field, and its first bytes differ between any two commands in flight.
    const id = request.readDoubleLE(2)
    let responses = 0
    let errorCode = ''
    await this.connection.call(PATHS.dispatch, request, (bytes, from, to) => {
      if (cursor.reset(bytes, from, to).find(2)) errorCode = bytes.toString('utf8', cursor.from, cursor.to)
      if (cursor.reset(bytes, from, to).find(7) && bytes.readDoubleLE(cursor.from) === id) responses++
    })
    if (errorCode !== '') throw new Error(`a command failed with ${errorCode}`)
    expectCount('responses to a command', responses, 1)
  }

  handleCommands(type: number): Promise<void> {
    const { connection } = this
    const clientId = `handler-${handlers++}`
    const permits = (count: number) => field(3, field(2, clientId), integerField(3, count))
    let handled = 0
    return new Promise((resolve, reject) => {
      const call = connection.start(PATHS.openStream, (bytes, from, to) => {
        // The only other message is the acknowledgement of the subscription.
        if (!cursor.reset(bytes, from, to).find(2)) return resolve()
        cursor.enter().find(1)
        const response = COMMAND_RESPONSE.fill()
        for (let i = 1; i <= MESSAGE_ID.length; i++) response[response.length - i] = bytes[cursor.to - i]!
        connection.send(call, response)
        if (++handled % (PERMITS / 2) === 0) connection.send(call, permits(PERMITS / 2))
      })
      call.done.catch(reject)
      const subscription = [
        field(2, COMMAND_NAME, keyOf(type)),
        field(3, 'bench'),
        field(4, clientId),
        integerField(5, 100)
      ]
      connection.send(call, message(field(1, field(1, clientId), ...subscription), field(6, clientId)))
      connection.send(call, permits(PERMITS))
    })
  }

  close(): void {
    this.connection.close()
  }
}

/** A client of a DCB context, in which an entity is a tag. */
export class DcbClient extends MessagingClient implements Client {
  append(entity: number, _sequence: number, marker: number): Promise<void> {
    const request =
      marker === 0
        ? DCB_CREATE.fill(entity)
        : message(field(1, integerField(1, marker), DCB_CRITERION.fill(entity)), DCB_EVENT.fill(entity))
    return this.connection.call(PATHS.append, request)
  }

  appendBatch({ firstEntity, entities }: Batch): Promise<void> {
    return this.connection.call(PATHS.append, DCB_BATCH.fill(firstEntity, entities))
  }

  async source(entity: number, events: number): Promise<number> {
    let received = 0
    let marker = 0
    await this.connection.call(PATHS.source, DCB_CRITERION.fill(entity), (bytes, from, to) => {
      if (cursor.reset(bytes, from, to).find(2)) marker = cursor.value
      else received++
    })
    expectCount('events from a source', received, events)
    return marker
  }

  async replay(events: number): Promise<void> {
    let received = 0
    const call = this.connection.start(PATHS.stream, () => {
      if (++received === events) this.connection.cancel(call)
    })
    this.connection.send(call, message(), true)
    await call.done
    expectCount('events from a replay', Math.min(received, events), events)
  }
}

/** A client of a classic context, in which an entity is an aggregate. */
export class ClassicClient extends MessagingClient implements Client {
  append(entity: number, sequence: number): Promise<void> {
    return this.connection.call(PATHS.appendEvent, classicEvent(entity, sequence))
  }

  appendBatch({ firstEntity, entities, firstSequence }: Batch): Promise<void> {
    const call = this.connection.start(PATHS.appendEvent)
    for (let i = 0; i < BATCH_EVENTS; i++) {
      const event = classicEvent(firstEntity + (i % entities), firstSequence + Math.floor(i / entities))
      this.connection.send(call, event, i === BATCH_EVENTS - 1)
    }
    return call.done
  }

  async source(entity: number, events: number): Promise<number> {
    let received = 0
    await this.connection.call(PATHS.listAggregateEvents, AGGREGATE_REQUEST.fill(entity), () => received++)
    expectCount('events of an aggregate', received, events)
    return received
  }

  async replay(events: number): Promise<void> {
    const { connection } = this
    const permits = (count: number) => message(integerField(2, count), field(3, 'bench'), field(5, 'bench'))
    let received = 0
    const call = connection.start(PATHS.listEvents, () => {
      if (++received === events) connection.cancel(call)
      else if (received % (PERMITS / 2) === 0) connection.send(call, permits(PERMITS / 2))
    })
    connection.send(call, permits(PERMITS))
    await call.done
    expectCount('events from a replay', Math.min(received, events), events)
  }
}

function classicEvent(entity: number, sequence: number): Buffer {
  classicEvents[sequence] ??= new Template(classicEventFields(sequence))
  return classicEvents[sequence].fill(entity)
}

/** Returns an `Event` of event.proto with the placeholders of a `Template`. */
export function classicEventFields(sequence: number): Buffer {
  return message(
    field(1, MESSAGE_ID),
    field(2, ENTITY),
    sequence === 0 ? '' : integerField(3, sequence),
    field(4, 'Account'),
    integerField(5, NOW_MS),
    payloadField(6, EVENT_TYPE),
    ...metadataFields(7)
  )
}
