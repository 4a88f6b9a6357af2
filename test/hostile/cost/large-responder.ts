import { once } from 'node:events'
import { CommandProviderInbound, CommandProviderOutbound } from '../../../src/wire/generated/command.js'
import { PlatformOutboundInstruction } from '../../../src/wire/generated/control.js'
import { QueryProviderInbound, QueryProviderOutbound } from '../../../src/wire/generated/query.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import type { BytesClient } from '../../support/bytes-client.js'
import { MIB } from './attack.js'

type Stream = ReturnType<BytesClient['duplex']>

const payload = { type: 'T', revision: '', data: Buffer.alloc(MIB, 'x') }
const response = {
  messageIdentifier: 'response',
  errorCode: '',
  errorMessage: undefined,
  payload,
  metaData: {},
  processingInstructions: []
}

/**
 * The attacker's own application: an event processor with many segments, and handlers that respond with 1 MiB to the command `place`, the
 * query `find` and the subscription query `watch`. Once they have sent `bytesLeft`, they are stuck. A consistency rule
 * makes the query `held` wait for the processor, which never advances. The command `once` is like `place`, but has an idempotency rule.
 */
export class LargeResponder {
  readonly #streams: Stream[] = []

  private constructor(
    private readonly client: BytesClient,
    private readonly encode: (method: string, json: string) => Buffer,
    private bytesLeft: number
  ) {}

  static async connect(
    client: BytesClient,
    encode: (method: string, json: string) => Buffer,
    bytesMax: number
  ): Promise<LargeResponder> {
    const responder = new LargeResponder(client, encode, bytesMax)
    await Promise.all([responder.#reportProcessor(), responder.#handleCommands(), responder.#handleQueries()])
    return responder
  }

  get isStuck(): boolean {
    return this.bytesLeft <= 0
  }

  close(): void {
    this.bytesLeft = 0
    for (const stream of this.#streams) stream.cancel()
    this.client.close()
  }

  async registerClients(count: number): Promise<void> {
    const register = (i: number) => ({
      clientId: `${i}`.padEnd(1000, 'c'),
      componentName: `${i}`.padEnd(1000, 'a')
    })
    await Promise.all(
      Array.from({ length: count }, (_, i) =>
        this.#open('control.PlatformService/OpenStream', [{ instructionId: '1', register: register(i) }])
      )
    )
  }

  async #reportProcessor(): Promise<void> {
    const segmentStatus = Array.from({ length: 256 }, (_, segmentId) => ({
      segmentId,
      onePartOf: 256,
      errorState: 'x'.repeat(1000)
    }))
    const method = 'control.PlatformService/OpenStream'
    const stream = await this.#open(method, [
      { register: { clientId: 'one', componentName: 'shop' } },
      {
        instructionId: '1',
        eventProcessorInfo: {
          processorName: 'view',
          tokenStoreIdentifier: 'store',
          isStreamingProcessor: true,
          running: true,
          segmentStatus
        }
      }
    ])
    // Otherwise, each attack that instructs the processor would wait for the node's timeout.
    stream.on('data', (bytes: Buffer) => {
      const { instructionId } = decodeMessage(PlatformOutboundInstruction, bytes)
      if (instructionId === '' || this.isStuck) return
      for (const kind of ['ack', 'result'])
        stream.write(this.encode(method, JSON.stringify({ [kind]: { instructionId, success: true } })))
    })
  }

  async #handleCommands(): Promise<void> {
    const stream = await this.#subscribe('command.CommandService/OpenStream', [
      { command: 'place' },
      { command: 'once' }
    ])
    stream.on('data', (bytes: Buffer) => {
      const { request } = decodeMessage(CommandProviderInbound, bytes)
      if (request?.$case !== 'command' || !this.#spend()) return
      const value = { ...response, requestIdentifier: request.value.messageIdentifier }
      stream.write(
        encodeMessage(CommandProviderOutbound, {
          request: { $case: 'commandResponse', value },
          instructionId: ''
        })
      )
    })
  }

  async #handleQueries(): Promise<void> {
    const stream = await this.#subscribe('query.QueryService/OpenStream', [
      { query: 'find' },
      { query: 'watch' },
      { query: 'held' }
    ])
    const send = (request: QueryProviderOutbound['request']) =>
      stream.write(encodeMessage(QueryProviderOutbound, { request, instructionId: '' }))
    stream.on('data', (bytes: Buffer) => {
      const { request } = decodeMessage(QueryProviderInbound, bytes)
      if (request?.$case === 'query' && this.#spend()) {
        const requestId = request.value.messageIdentifier
        send({ $case: 'queryResponse', value: { ...response, requestIdentifier: requestId } })
        send({ $case: 'queryComplete', value: { messageId: '', requestId } })
      }
      const subscription = request?.$case === 'subscriptionQueryRequest' ? request.value.request : undefined
      if (subscription?.$case !== 'subscribe' || !this.#spend()) return
      const { subscriptionIdentifier } = subscription.value
      const update = { $case: 'update', value: { ...response, clientId: '', componentName: '' } } as const
      send({
        $case: 'subscriptionQueryResponse',
        value: { messageIdentifier: '', subscriptionIdentifier, response: update }
      })
    })
  }

  #spend(): boolean {
    this.bytesLeft -= payload.data.length
    return this.bytesLeft > 0
  }

  #subscribe(method: string, subscriptions: readonly object[]): Promise<Stream> {
    return this.#open(method, [
      { flowControl: { clientId: 'one', permits: 1_000_000 } },
      ...subscriptions.map(name => ({
        subscribe: { ...name, clientId: 'one', componentName: 'shop' },
        instructionId: '1'
      }))
    ])
  }

  /** Opens a stream, sends the messages, and waits for the first acknowledgement. */
  async #open(method: string, messages: readonly object[]): Promise<Stream> {
    const stream = this.client.duplex(`/io.axoniq.axonserver.grpc.${method}`).on('error', () => {})
    this.#streams.push(stream)
    for (const message of messages) stream.write(this.encode(method, JSON.stringify(message)))
    await once(stream, 'data')
    return stream
  }
}
