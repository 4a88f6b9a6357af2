import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net'
import { Client, type ClientDuplexStream, credentials, Metadata, type ServiceError } from '@grpc/grpc-js'
import type { Test } from 'tap'
import { commandService } from '../../../plugins/messaging/command-service.js'
import { logConnections } from '../../../plugins/messaging/connection-log.js'
import { platformService } from '../../../plugins/messaging/platform-service.js'
import { processorAdminService } from '../../../plugins/messaging/processor-admin-service.js'
import { type Logger, silentLogger, systemClock } from '../../../src/kernel/index.js'
import { Messaging, type MessagingOptions } from '../../../src/messaging/index.js'
import { CommandProviderInbound, CommandProviderOutbound } from '../../../src/wire/generated/command.js'
import {
  PlatformInboundInstruction,
  PlatformOutboundInstruction
} from '../../../src/wire/generated/control.js'
import type { GrpcService } from '../../../src/wire/grpc/index.js'
import { unknownContextError } from '../../../src/wire/grpc/index.js'
import { type Codec, decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { defaultOptions, testNode } from '../../messaging/fixtures.js'
import { NO_INTERCEPTION } from '../../support/interception.js'
import { unhurriedScheduler } from '../../support/scheduler.js'
import { openPort } from '../grpc/fixture.js'

export const packagePath = '/io.axoniq.axonserver.grpc'
const deadlineMs = 5000

/** A logger that records its lines. */
export class RecordingLogger implements Logger {
  readonly lines: string[] = []
  readonly trace = () => {}
  readonly debug = () => {}
  readonly info = this.#keep('info')
  readonly warn = this.#keep('warn')
  readonly error = this.#keep('error')

  child(): Logger {
    return this
  }

  #keep(level: string) {
    return (fields: object | string, message?: string) => {
      this.lines.push(`${level} ${typeof fields === 'string' ? fields : message}`)
    }
  }
}

/** Starts messaging on a real gRPC port, which is closed when the test ends. */
export async function startServer(
  t: Test,
  changes: Partial<MessagingOptions> = {},
  otherServices: readonly GrpcService[] = []
) {
  let ids = 0
  const log = new RecordingLogger()
  const messaging = new Messaging(
    { ...defaultOptions, heartbeat: { ...defaultOptions.heartbeat, enabled: false }, ...changes },
    {
      clock: systemClock,
      scheduler: unhurriedScheduler(),
      log: silentLogger,
      random: Math.random,
      randomId: () => `id-${++ids}`,
      node: testNode
    }
  )
  logConnections(messaging, log)
  const contexts = new Set(['default', 'other'])
  const services = [
    commandService(
      messaging.commands,
      {
        nodeName: messaging.node.name,
        log,
        scheduler: messaging.scheduler
      },
      NO_INTERCEPTION
    ),
    platformService(messaging, log),
    processorAdminService(messaging),
    ...otherServices
  ]
  const server = await openPort(
    services.flatMap(({ methods }) => methods),
    { gate: { refusal: context => (contexts.has(context) ? undefined : unknownContextError(context)) } }
  )
  const clients: GrpcClient[] = []
  t.teardown(async () => {
    for (const client of clients) client.close()
    messaging.stop()
    await server.close()
  })
  const connect = (context = 'default') => {
    const client = new GrpcClient(server.port, context)
    clients.push(client)
    return client
  }
  /** Connects a client whose connection can be cut to simulate a network failure. */
  const connectByWire = async (context = 'default') => {
    const sockets = new Set<Socket>()
    const proxy = createServer(near => {
      const far = createConnection(server.port, '127.0.0.1')
      for (const socket of [near, far]) sockets.add(socket.on('error', () => {}))
      near.pipe(far).pipe(near)
    })
    await new Promise<void>(resolve => proxy.listen(0, '127.0.0.1', resolve))
    const client = new GrpcClient((proxy.address() as AddressInfo).port, context)
    const cut = () => {
      client.close()
      proxy.close()
      for (const socket of sockets) socket.destroy()
    }
    t.teardown(cut)
    return { client, cut }
  }
  return { messaging, log, connect, connectByWire }
}

/** One client connection. */
export class GrpcClient {
  readonly #client: Client
  readonly #metadata = new Metadata()

  constructor(port: number, context: string) {
    this.#client = new Client(`127.0.0.1:${port}`, credentials.createInsecure(), {
      'grpc.use_local_subchannel_pool': 1
    })
    this.#metadata.set('AxonIQ-Context', context)
  }

  /** Closes the connection, breaking all its calls. */
  close(): void {
    this.#client.close()
  }

  unary(path: string, request: Buffer): { answer: Promise<Buffer>; cancel(): void } {
    let cancel = () => {}
    const answer = new Promise<Buffer>((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        `${packagePath}.${path}`,
        bytes,
        bytes,
        request,
        this.#metadata,
        (error: ServiceError | null, response?: Buffer) =>
          error === null ? resolve(response!) : reject(error)
      )
      cancel = () => call.cancel()
    })
    return { answer, cancel }
  }

  async list(path: string, request: Buffer): Promise<Buffer[]> {
    const call = this.#client.makeServerStreamRequest(
      `${packagePath}.${path}`,
      bytes,
      bytes,
      request,
      this.#metadata
    )
    const messages: Buffer[] = []
    for await (const message of call) messages.push(message as Buffer)
    return messages
  }

  commandStream(): HandlerCall<CommandProviderOutbound, CommandProviderInbound> {
    return this.#open('command.CommandService/OpenStream', CommandProviderOutbound, CommandProviderInbound)
  }

  platformStream(): HandlerCall<PlatformInboundInstruction, PlatformOutboundInstruction> {
    return this.#open(
      'control.PlatformService/OpenStream',
      PlatformInboundInstruction,
      PlatformOutboundInstruction
    )
  }

  #open<Out extends object, In>(path: string, out: Codec<Out>, inbound: Codec<In>): HandlerCall<Out, In> {
    const call = this.#client.makeBidiStreamRequest(`${packagePath}.${path}`, bytes, bytes, this.#metadata)
    return new HandlerCall(call, out, inbound)
  }
}

/** A client's end of a bidirectional stream. */
export class HandlerCall<Out extends object, In> {
  readonly received: In[] = []
  /** The final status: undefined while the call is open, code 0 after a normal end. */
  status: { code: number; details: string; errorCode: string | undefined } | undefined

  constructor(
    readonly call: ClientDuplexStream<Buffer, Buffer>,
    private readonly out: Codec<Out>,
    inbound: Codec<In>
  ) {
    call.on('data', (message: Buffer) => this.received.push(decodeMessage(inbound, message)))
    call.on('error', () => {})
    call.on('status', ({ code, details, metadata }) => {
      this.status = { code, details, errorCode: metadata?.get('axoniq-errorcode')[0]?.toString() }
    })
  }

  send(request: (Out & { request: unknown })['request'], instructionId = ''): void {
    this.call.write(encodeMessage(this.out, { request, instructionId } as unknown as Out))
  }

  sendBytes(message: Buffer): void {
    this.call.write(message)
  }

  /** Waits until `count` messages have arrived, and resolves with all received messages. */
  async receive(count: number): Promise<In[]> {
    await until(
      () => this.received.length >= count,
      () => `${this.received.length} of ${count} messages`
    )
    return this.received
  }

  async ended(): Promise<NonNullable<typeof this.status>> {
    await until(
      () => this.status !== undefined,
      () => 'the stream did not end'
    )
    return this.status!
  }
}

export async function until(
  isTrue: () => boolean | Promise<boolean>,
  problem: () => string = () => 'the condition does not hold'
): Promise<void> {
  const startMs = performance.now()
  while (!(await isTrue())) {
    if (performance.now() - startMs > deadlineMs) throw new Error(`${problem()} after ${deadlineMs} ms`)
    await new Promise(resolve => setTimeout(resolve, 2))
  }
}

function bytes(message: Buffer): Buffer {
  return message
}
