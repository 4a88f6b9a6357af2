import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client, type ClientDuplexStream, credentials, Metadata, type ServiceError } from '@grpc/grpc-js'
import type { Test } from 'tap'
import { eventService } from '../../../plugins/eventstore/event-service.js'
import { schedulerService } from '../../../plugins/eventstore/schedules/scheduler-service.js'
import type { GrpcPort } from '../../../plugins/grpc/grpc-port.js'
import type { EventStoreOptions } from '../../../src/eventstore/index.js'
import type { SharedResource } from '../../../src/kernel/index.js'
import { MemoryKeyValueStore, NodeFileSystem } from '../../../src/storage/index.js'
import {
  EventWithToken,
  GetAggregateEventsRequest,
  GetAggregateSnapshotsRequest,
  GetEventsRequest,
  GetTokenAtRequest,
  ReadHighestSequenceNrRequest,
  ReadHighestSequenceNrResponse,
  TrackingToken
} from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { StoreFixture } from '../../eventstore/store-fixture.js'
import { MIB, smallAdmission } from '../../support/admission.js'
import { NO_INTERCEPTION } from '../../support/interception.js'
import { defaults, openPort } from '../grpc/fixture.js'

export const EVENT_STORE = '/io.axoniq.axonserver.grpc.event.EventStore'
export const SCHEDULER = '/io.axoniq.axonserver.grpc.event.EventScheduler'
export const STALL_TIMEOUT_MS = 30_000
export const MESSAGE_BYTES_MAX = defaults.messageBytesMax

export interface Service {
  readonly node: StoreFixture
  readonly server: GrpcPort
  readonly memory: SharedResource
  readonly client: TestClient
}

export interface ServiceOptions {
  readonly event?: Partial<EventStoreOptions>
  readonly memoryBytesMax?: number
}

/** Serves the plugin's services through the real gRPC server, using a temporary directory. */
export async function serveEvents(t: Test, options: ServiceOptions = {}): Promise<Service> {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-events-'))
  const node = await StoreFixture.open({
    fs: new NodeFileSystem(),
    store: new MemoryKeyValueStore(),
    directory,
    ...(options.event === undefined ? {} : { event: options.event })
  })
  const admission = smallAdmission(options.memoryBytesMax ?? 512 * MIB)
  const services = [
    eventService(node.eventStore, {
      interception: NO_INTERCEPTION,
      clock: node.clock,
      stallTimeoutMs: STALL_TIMEOUT_MS,
      limits: node.store.limits,
      messageBytesMax: MESSAGE_BYTES_MAX
    }),
    schedulerService(node.eventStore, { interception: NO_INTERCEPTION, messageBytesMax: MESSAGE_BYTES_MAX })
  ]
  const server = await openPort(
    services.flatMap(({ methods }) => methods),
    { admission, gate: node.router }
  )
  const client = new TestClient(server.port)
  t.teardown(async () => {
    client.close()
    await server.close()
    await node.eventStore.close()
    rmSync(directory, { recursive: true, force: true })
  })
  return { node, server, memory: admission.memory, client }
}

export interface Failure {
  readonly status: number
  readonly errorCode: string | undefined
  readonly text: string
}

const bytes = (message: Buffer) => message

/** Sends and receives raw messages, so that tests can inspect the bytes. */
export class TestClient {
  readonly raw: Client

  constructor(port: number) {
    this.raw = new Client(`127.0.0.1:${port}`, credentials.createInsecure())
  }

  close(): void {
    this.raw.close()
  }

  /** Calls AppendEvent: sends all events, then half-closes. */
  append(events: readonly Buffer[], context = 'default'): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const call = this.openAppend(context, (error, reply) =>
        error === null ? resolve(reply!) : reject(error)
      )
      for (const event of events) call.write(event)
      call.end()
    })
  }

  openAppend(context: string, done: (error: ServiceError | null, reply?: Buffer) => void) {
    const call = this.raw.makeClientStreamRequest<Buffer, Buffer>(
      `${EVENT_STORE}/AppendEvent`,
      bytes,
      bytes,
      inContext(context),
      done
    )
    call.on('error', () => {})
    return call
  }

  unary(path: string, request: Buffer, context = 'default'): Promise<Buffer> {
    return new Promise((resolve, reject) =>
      this.raw.makeUnaryRequest(path, bytes, bytes, request, inContext(context), (error, reply) =>
        error === null ? resolve(reply!) : reject(error)
      )
    )
  }

  openList(method: string, request: Buffer, context = 'default') {
    const path = `${EVENT_STORE}/${method}`
    return this.raw.makeServerStreamRequest<Buffer, Buffer>(path, bytes, bytes, request, inContext(context))
  }

  /** Collects all messages of a server stream, or rejects with its error. */
  list(method: string, request: Buffer, context = 'default'): Promise<Buffer[]> {
    const call = this.openList(method, request, context)
    const messages: Buffer[] = []
    return new Promise((resolve, reject) => {
      call.on('data', (message: Buffer) => messages.push(message))
      call.on('error', reject)
      call.on('end', () => resolve(messages))
    })
  }

  aggregate(request: Partial<GetAggregateEventsRequest>, context = 'default'): Promise<Buffer[]> {
    return this.list('ListAggregateEvents', aggregateRequest(request), context)
  }

  snapshots(request: Partial<GetAggregateSnapshotsRequest>): Promise<Buffer[]> {
    return this.list(
      'ListAggregateSnapshots',
      encodeMessage(GetAggregateSnapshotsRequest, {
        aggregateId: 'a',
        initialSequence: 0,
        maxSequence: 0,
        maxResults: 0,
        ...request
      })
    )
  }

  track(context = 'default'): ListEventsClient {
    return new ListEventsClient(
      this.raw.makeBidiStreamRequest<Buffer, Buffer>(
        `${EVENT_STORE}/ListEvents`,
        bytes,
        bytes,
        inContext(context)
      )
    )
  }

  async token(method: 'GetFirstToken' | 'GetLastToken', context = 'default'): Promise<number> {
    return tokenOf(await this.unary(`${EVENT_STORE}/${method}`, Buffer.alloc(0), context))
  }

  async tokenAt(instant: number): Promise<number> {
    const request = encodeMessage(GetTokenAtRequest, { instant })
    return tokenOf(await this.unary(`${EVENT_STORE}/GetTokenAt`, request))
  }

  async highest(aggregateId: string, context = 'default'): Promise<number> {
    const request = encodeMessage(ReadHighestSequenceNrRequest, { aggregateId, fromSequenceNr: 0 })
    const reply = await this.unary(`${EVENT_STORE}/ReadHighestSequenceNr`, request, context)
    return decodeMessage(ReadHighestSequenceNrResponse, reply).toSequenceNr
  }
}

/** One ListEvents call. */
export class ListEventsClient {
  readonly received: { readonly token: number; readonly bytes: Buffer }[] = []
  readonly ended: Promise<Failure>

  constructor(readonly call: ClientDuplexStream<Buffer, Buffer>) {
    call.on('data', (message: Buffer) =>
      this.received.push({ token: decodeMessage(EventWithToken, message).token, bytes: message })
    )
    this.ended = new Promise(resolve => {
      call.on('error', (error: ServiceError) => resolve(failure(error)))
      call.on('end', () => resolve({ status: 0, errorCode: undefined, text: '' }))
    })
  }

  get tokens(): number[] {
    return this.received.map(({ token }) => token)
  }

  send(request: Partial<GetEventsRequest>): void {
    this.call.write(
      encodeMessage(GetEventsRequest, {
        trackingToken: 0,
        numberOfPermits: 0,
        clientId: 'test',
        componentName: 'test',
        processor: 'test',
        blacklist: [],
        forceReadFromLeader: false,
        ...request
      })
    )
  }
}

export function aggregateRequest(request: Partial<GetAggregateEventsRequest>): Buffer {
  return encodeMessage(GetAggregateEventsRequest, {
    aggregateId: 'a',
    initialSequence: 0,
    allowSnapshots: false,
    maxSequence: 0,
    minToken: 0,
    ...request
  })
}

export function failure(error: ServiceError): Failure {
  const [code] = error.metadata.get('AxonIQ-ErrorCode')
  return { status: error.code, errorCode: code?.toString(), text: error.details }
}

/** Returns the error that a call fails with. */
export async function failureOf(call: Promise<unknown>): Promise<Failure> {
  try {
    await call
  } catch (error) {
    return failure(error as ServiceError)
  }
  throw new Error('the call did not fail')
}

function tokenOf(reply: Buffer): number {
  return decodeMessage(TrackingToken, reply).token
}

function inContext(context: string): Metadata {
  const metadata = new Metadata()
  metadata.set('AxonIQ-Context', context)
  return metadata
}
