import { randomUUID } from 'node:crypto'
import type { ServiceError } from '@grpc/grpc-js'
import {
  Command,
  CommandProviderInbound,
  CommandProviderOutbound,
  CommandResponse
} from '../../../src/wire/generated/command.js'
import {
  ClientIdentification,
  PlatformInboundInstruction,
  PlatformInfo,
  PlatformOutboundInstruction
} from '../../../src/wire/generated/control.js'
import {
  QueryProviderInbound,
  QueryProviderOutbound,
  QueryRequest,
  QueryResponse
} from '../../../src/wire/generated/query.js'
import { type Codec, decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { testEvent } from '../../support/event-client.js'

const services = '/io.axoniq.axonserver.grpc'
const empty = { payload: undefined, metaData: {}, processingInstructions: [] }
const retryMs = 100
/** As in the Java connector, an old connection is closed after this time, together with any calls that are still open. */
const closeMs = 5_000

/** The stream of a command handler or query handler. */
interface Handler {
  readonly registered: Promise<void>
  /** Unsubscribes the handler, and ends the stream once the server has acknowledged the request. */
  leave(): void
}

interface Connection {
  readonly node: string
  readonly calls: BytesClient
}

/**
 * A client that connects to whichever node the cluster directs it to. It appends events, and sends and handles commands and queries, all in
 * one context.
 */
export class RoamingClient {
  /** Names of the nodes that the client has connected to, in order. */
  readonly nodes: string[] = []
  readonly errors: string[] = []
  done = 0
  #connection: Connection | undefined
  #isOver = false
  #isResting = false
  #sequence = 0
  #worked: Promise<void> | undefined
  #isHandling: Promise<unknown> | undefined

  constructor(
    private readonly id: string,
    private readonly context: string,
    /** Addresses of all nodes. */
    private readonly servers: readonly string[],
    private readonly tags: Readonly<Record<string, string>> = {}
  ) {}

  /** Connects to the node that the cluster chooses, and registers the handlers there. */
  async connect(): Promise<void> {
    await this.#connect()
    await this.#isHandling
  }

  start(): void {
    this.#worked = this.#work()
  }

  /** Stops sending, and stays connected. */
  async rest(): Promise<void> {
    this.#isResting = true
    await this.#worked
  }

  async stop(): Promise<void> {
    this.#isOver = true
    await this.#worked
    this.#connection?.calls.close()
  }

  /** Asks the nodes in turn where to connect, until one responds. */
  async #connect(): Promise<void> {
    const identification = {
      clientId: this.id,
      componentName: this.context,
      tags: { ...this.tags },
      version: '4.6'
    }
    for (let attempt = Math.floor(Math.random() * this.servers.length); !this.#isOver; attempt++) {
      const asked = new BytesClient(this.servers[attempt % this.servers.length]!, this.context)
      try {
        const request = encodeMessage(ClientIdentification, identification)
        const response = await asked.unary(`${services}.control.PlatformService/GetPlatformServer`, request)
        const { primary } = decodeMessage(PlatformInfo, response)
        this.#open(primary!.nodeName, `${primary!.hostName}:${primary!.grpcPort}`, identification)
        return
      } catch {
        await new Promise(resolve => setTimeout(resolve, retryMs))
      } finally {
        asked.close()
      }
    }
  }

  #open(node: string, address: string, identification: ClientIdentification): void {
    const calls = new BytesClient(address, this.context)
    const platform = calls.duplex(`${services}.control.PlatformService/OpenStream`)
    const handlers = [this.#handleCommands(calls), this.#handleQueries(calls)]
    this.#isHandling = Promise.all(handlers.map(({ registered }) => registered))
    const connection = { node, calls }
    this.#connection = connection
    this.nodes.push(node)
    const leave = () => {
      if (this.#connection !== connection || this.#isOver) return
      this.#connection = undefined
      for (const handler of handlers) handler.leave()
      platform.end()
      setTimeout(() => calls.close(), closeMs).unref()
      void this.#connect()
    }
    platform.on('error', leave).on('end', leave)
    platform.on('data', (bytes: Buffer) => {
      if (decodeMessage(PlatformOutboundInstruction, bytes).request?.$case === 'requestReconnect') leave()
    })
    const request = { $case: 'register' as const, value: identification }
    platform.write(encodeMessage(PlatformInboundInstruction, { request, instructionId: '' }))
  }

  #handleCommands(calls: BytesClient): Handler {
    const stream = calls.duplex(`${services}.command.CommandService/OpenStream`)
    const send = (request: CommandProviderOutbound['request'], instructionId = '') =>
      stream.write(encodeMessage(CommandProviderOutbound, { request, instructionId }))
    let acked = () => {}
    const registered = new Promise<void>(resolve => {
      acked = resolve
    })
    stream.on('error', () => {})
    stream.on('data', (bytes: Buffer) => {
      const { request } = decodeMessage(CommandProviderInbound, bytes)
      if (request?.$case === 'ack') request.value.instructionId === 'first' ? acked() : stream.end()
      if (request?.$case !== 'command') return
      send({ $case: 'commandResponse', value: responseTo(request.value.messageIdentifier) })
    })
    const echo = { ...this.#who(), messageId: '', command: 'echo', loadFactor: 100 }
    send({ $case: 'flowControl', value: { clientId: this.id, permits: 1_000_000 } })
    send({ $case: 'subscribe', value: echo }, 'first')
    return { registered, leave: () => send({ $case: 'unsubscribe', value: echo }, 'last') }
  }

  #handleQueries(calls: BytesClient): Handler {
    const stream = calls.duplex(`${services}.query.QueryService/OpenStream`)
    const send = (request: QueryProviderOutbound['request'], instructionId = '') =>
      stream.write(encodeMessage(QueryProviderOutbound, { request, instructionId }))
    let acked = () => {}
    const registered = new Promise<void>(resolve => {
      acked = resolve
    })
    stream.on('error', () => {})
    stream.on('data', (bytes: Buffer) => {
      const { request } = decodeMessage(QueryProviderInbound, bytes)
      if (request?.$case === 'ack') request.value.instructionId === 'first' ? acked() : stream.end()
      if (request?.$case !== 'query') return
      const requestId = request.value.messageIdentifier
      send({ $case: 'queryResponse', value: responseTo(requestId) })
      send({ $case: 'queryComplete', value: { messageId: randomUUID(), requestId } })
    })
    const ask = { ...this.#who(), messageId: '', query: 'ask', resultName: 'text' }
    send({ $case: 'flowControl', value: { clientId: this.id, permits: 1_000_000 } })
    send({ $case: 'subscribe', value: ask }, 'first')
    return { registered, leave: () => send({ $case: 'unsubscribe', value: ask }, 'last') }
  }

  async #work(): Promise<void> {
    while (!this.#isOver && !this.#isResting) {
      await this.#try('command', calls => this.#command(calls))
      await this.#try('query', calls => this.#query(calls))
      await this.#try('append', calls => this.#append(calls))
      await new Promise(resolve => setTimeout(resolve, retryMs))
    }
  }

  async #try(kind: string, call: (calls: BytesClient) => Promise<string>): Promise<void> {
    if (this.#connection === undefined) return
    const error = await call(this.#connection.calls).catch(
      (error: ServiceError) => `${error.code} ${error.details}`
    )
    if (error === '') this.done++
    else this.errors.push(`${kind}: ${error}`)
  }

  async #command(calls: BytesClient): Promise<string> {
    const command = { ...empty, ...this.#head(), name: 'echo' }
    const path = `${services}.command.CommandService/Dispatch`
    return errorIn(CommandResponse, await calls.unary(path, encodeMessage(Command, command)))
  }

  async #query(calls: BytesClient): Promise<string> {
    const query = { ...empty, ...this.#head(), query: 'ask', responseType: undefined }
    const path = `${services}.query.QueryService/Query`
    const responses: Buffer[] = await calls.serverStream(path, encodeMessage(QueryRequest, query)).toArray()
    return responses.length === 0 ? 'no response' : errorIn(QueryResponse, responses[0]!)
  }

  async #append(calls: BytesClient): Promise<string> {
    const path = `${services}.event.EventStore/AppendEvent`
    await new Promise<void>((resolve, reject) => {
      const call = calls.clientStream(path, error => {
        // The sequence number is taken, so the previous append, whose outcome was unknown, was stored after all.
        if (error?.message.includes('AXONIQ-2000')) this.#sequence++
        return error === null ? resolve() : reject(error)
      })
      call.on('error', () => {})
      call.end(testEvent(this.id, this.#sequence))
    })
    this.#sequence++
    return ''
  }

  #head() {
    return { ...this.#who(), messageIdentifier: randomUUID(), timestamp: Date.now() }
  }

  #who() {
    return { clientId: this.id, componentName: this.context }
  }
}

function responseTo(requestIdentifier: string) {
  return {
    ...empty,
    messageIdentifier: randomUUID(),
    errorCode: '',
    errorMessage: undefined,
    requestIdentifier
  }
}

function errorIn<T extends CommandResponse | QueryResponse>(codec: Codec<T>, response: Buffer): string {
  const { errorCode, errorMessage } = decodeMessage(codec, response)
  return errorCode === '' ? '' : `${errorCode} ${errorMessage?.message}`
}
