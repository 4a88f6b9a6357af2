import {
  Command,
  CommandProviderInbound,
  CommandProviderOutbound,
  CommandResponse
} from '../../../src/wire/generated/command.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { BytesClient, type Credentials } from '../../support/bytes-client.js'
import { EventClient } from '../../support/event-client.js'

const service = '/io.axoniq.axonserver.grpc.command.CommandService'

/** A well-behaved client. Its latencies show whether an attack affects other clients. */
export class WellBehavedClient {
  readonly events: EventClient
  readonly #commands: BytesClient
  readonly #handler: ReturnType<BytesClient['duplex']>
  readonly #name = `good-${process.pid}-${Math.random()}`
  #sequence = 0
  #commandNumber = 0

  private constructor(address: string, entry: Credentials) {
    this.events = new EventClient(address, 'default', entry.token, entry.channel)
    this.#commands = new BytesClient(address, undefined, entry)
    this.#handler = this.#commands.duplex(`${service}/OpenStream`)
  }

  static async connect(address: string, entry: Credentials = {}): Promise<WellBehavedClient> {
    const client = new WellBehavedClient(address, entry)
    await client.#handle()
    return client
  }

  /** Appends an event and returns the latency in milliseconds. */
  async append(): Promise<number> {
    const startMs = performance.now()
    await this.events.append(this.#name, this.#sequence++, 1)
    return performance.now() - startMs
  }

  /** Sends a command to this client's own handler and returns the latency in milliseconds. Throws if the command fails. */
  async command(): Promise<number> {
    const startMs = performance.now()
    const command = commandBytes(`${this.#name}/${this.#commandNumber++}`, this.#name)
    const response = decodeMessage(
      CommandResponse,
      await this.#commands.unary(`${service}/Dispatch`, command)
    )
    if (response.errorCode !== '') throw new Error(`${response.errorCode} ${response.errorMessage?.message}`)
    return performance.now() - startMs
  }

  /** Appends an event, sends a command and reads the last token. Throws if any of them fails. */
  async check(): Promise<void> {
    await this.append()
    await this.command()
    const last = await this.events.lastToken()
    if (!(last >= 0)) throw new Error(`The last token is ${last}`)
  }

  close(): void {
    this.#handler.on('error', () => {})
    this.#handler.cancel()
    this.events.close()
    this.#commands.close()
  }

  #handle(): Promise<void> {
    return new Promise((resolve, reject) => {
      const send = (request: NonNullable<CommandProviderOutbound['request']>, instructionId = '') =>
        this.#handler.write(encodeMessage(CommandProviderOutbound, { request, instructionId }))
      this.#handler.on('error', reject)
      this.#handler.on('data', (bytes: Buffer) => {
        const { request } = decodeMessage(CommandProviderInbound, bytes)
        if (request?.$case === 'ack') resolve()
        if (request?.$case !== 'command') return
        send({ $case: 'commandResponse', value: responseTo(request.value.messageIdentifier) })
      })
      send({ $case: 'flowControl', value: { clientId: this.#name, permits: 1_000_000 } })
      send({ $case: 'subscribe', value: subscription(this.#name, this.#name) }, 'ready')
    })
  }
}

export function subscription(command: string, clientId: string) {
  return { messageId: '', command, componentName: 'hostile', clientId, loadFactor: 100 }
}

export function commandBytes(messageIdentifier: string, name: string, payloadBytes = 10): Buffer {
  return encodeMessage(Command, {
    messageIdentifier,
    name,
    timestamp: Date.now(),
    payload: { type: 'T', revision: '', data: Buffer.alloc(payloadBytes) },
    metaData: {},
    processingInstructions: [],
    clientId: 'caller',
    componentName: 'hostile'
  })
}

function responseTo(requestIdentifier: string): CommandResponse {
  return {
    messageIdentifier: `${requestIdentifier}/answer`,
    requestIdentifier,
    errorCode: '',
    errorMessage: undefined,
    payload: undefined,
    metaData: {},
    processingInstructions: []
  }
}
