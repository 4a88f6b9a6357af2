import { freePorts } from '../../test/support/free-ports.js'
import { Connection } from '../grpc/connection.js'
import { FieldCursor, field, integerField, message } from '../grpc/protobuf.js'
import { type Peer, PeerProcess, systemOf } from './peer.js'
import { ENTITY, EVENT_TYPE, MESSAGE_ID, METADATA, PAYLOAD, TENANT, Template } from './sample-event.js'
import { BATCH_EVENTS, type Batch, type Client, expectCount } from './system.js'

// The field numbers are those of the package umadb.v1 in UmaDB 0.7.
const APPEND = '/umadb.v1.DCB/Append'
const READ = '/umadb.v1.DCB/Read'
const ENTITY_TAG = field(2, `account=${ENTITY}`)
const QUERY = field(1, field(1, ENTITY_TAG))
const EVENT = field(
  1,
  field(1, EVENT_TYPE),
  ENTITY_TAG,
  field(2, `tenant=${TENANT}`),
  field(3, PAYLOAD),
  field(4, MESSAGE_ID),
  ...Object.entries(METADATA).map(([key, value]) => field(5, field(1, key), field(2, value)))
)
const CREATE = new Template(message(EVENT, field(2, QUERY)))
const ONE_EVENT = new Template(message(EVENT))
const BATCH = new Template(message(...Array<Buffer>(BATCH_EVENTS).fill(EVENT)))
const ONE_QUERY = new Template(message(QUERY))
const cursor = new FieldCursor()

/** UmaDB with its default settings. */
export const UMADB: Peer = {
  name: 'UmaDB',
  programs: ['umadb'],
  installation: 'pip install umadb',
  async start(program) {
    const [port = 0] = await freePorts(1)
    const server = new PeerProcess(port, [program, '--listen', `127.0.0.1:${port}`, '--db-path', 'uma.db'])
    await server.start()
    return Object.assign(systemOf(this.name, [server]), {
      connect: async () => new UmaClient(await Connection.open(port))
    })
  }
}

class UmaClient implements Client {
  constructor(private readonly connection: Connection) {}

  append(entity: number, _sequence: number, marker: number): Promise<void> {
    const request =
      marker === 0
        ? CREATE.fill(entity)
        : message(ONE_EVENT.fill(entity), field(2, ONE_QUERY.fill(entity), integerField(2, marker)))
    return this.connection.call(APPEND, request)
  }

  appendBatch({ firstEntity, entities }: Batch): Promise<void> {
    return this.connection.call(APPEND, BATCH.fill(firstEntity, entities))
  }

  source(entity: number, events: number): Promise<number> {
    return this.#read(ONE_QUERY.fill(entity), events)
  }

  replay(events: number): Promise<number> {
    return this.#read(integerField(4, events), events)
  }

  close(): void {
    this.connection.close()
  }

  /** Resolves with the position of the store's newest event. */
  async #read(request: Buffer, events: number): Promise<number> {
    let received = 0
    let head = 0
    await this.connection.call(READ, request, (bytes, from, to) => {
      for (cursor.reset(bytes, from, to); cursor.find(1);) received++
      if (cursor.reset(bytes, from, to).find(2)) head = cursor.value
    })
    expectCount('events from UmaDB', received, events)
    return head
  }
}
