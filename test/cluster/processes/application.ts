import { CommandResponse } from '../../../src/wire/generated/command.js'
import { ClientIdentification, PlatformInfo } from '../../../src/wire/generated/control.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { commandResponse } from '../../messaging/fixtures.js'
import { GrpcClient, until } from '../../plugins/messaging/grpc-fixture.js'

export interface ApplicationOptions {
  readonly clientId: string
  /** Ports of the nodes that the client asks where to connect, in order. */
  readonly ports: readonly number[]
  /** Names of the commands that the client handles. */
  readonly commands?: readonly string[]
}

interface Connection {
  readonly port: number
  readonly client: GrpcClient
  readonly platform: ReturnType<GrpcClient['platformStream']>
  readonly handlers: ReturnType<GrpcClient['commandStream']>
}

/**
 * A client that connects to whichever node it is directed to, as the Java connector does. On a reconnect request it unsubscribes, finishes
 * its in-flight commands, and reconnects.
 */
export class Application {
  /** Ids of the commands that this client has received. */
  readonly handled: string[] = []
  readonly errors: string[] = []
  #connection: Promise<Connection>
  #sending = 0
  /** Number of received commands that have not been responded to yet. */
  #working = 0
  #isClosed = false

  constructor(private readonly options: ApplicationOptions) {
    this.#connection = this.#connect()
  }

  /** Returns the port of the node that the client is connected to. */
  async port(): Promise<number> {
    return (await this.#connection).port
  }

  /** Sends a command and returns the error code, or an empty string if the command was handled. */
  async send(command: Buffer): Promise<string> {
    const { client } = await this.#connection
    this.#sending++
    try {
      const response = await client.unary('command.CommandService/Dispatch', command).answer
      return decodeMessage(CommandResponse, response).errorCode
    } catch (error) {
      return String(error)
    } finally {
      this.#sending--
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const connection = await this.#connection.catch(() => undefined)
    connection?.client.close()
  }

  async #connect(): Promise<Connection> {
    for (let attempt = 0; !this.#isClosed; attempt++) {
      const port = this.options.ports[attempt % this.options.ports.length]!
      try {
        return await this.#connectThrough(port)
      } catch (error) {
        this.errors.push(`${port}: ${error}`)
        await new Promise(resolve => setTimeout(resolve, 100))
      }
    }
    throw new Error('closed')
  }

  async #connectThrough(port: number): Promise<Connection> {
    const { clientId, commands = [] } = this.options
    const value: ClientIdentification = { clientId, componentName: clientId, tags: {}, version: '4.6' }
    const asked = new GrpcClient(port, 'default')
    const request = encodeMessage(ClientIdentification, value)
    const reply = await asked
      .unary('control.PlatformService/GetPlatformServer', request)
      .answer.finally(() => asked.close())
    const chosen = decodeMessage(PlatformInfo, reply).primary!.grpcPort
    const client = new GrpcClient(chosen, 'default')
    const platform = client.platformStream()
    platform.send({ $case: 'register', value })
    const handlers = client.commandStream()
    const connection = { port: chosen, client, platform, handlers }
    handlers.call.on('data', () => this.#handle(connection))
    for (const command of commands) {
      const subscription = { messageId: command, command, clientId, componentName: clientId, loadFactor: 100 }
      handlers.send({ $case: 'subscribe', value: subscription }, command)
    }
    if (commands.length > 0) {
      await until(() => handlers.received.length >= commands.length || handlers.status !== undefined)
      if (handlers.status !== undefined)
        throw new Error(`failed to register handlers on port ${chosen}: ${handlers.status.details}`)
      handlers.send({ $case: 'flowControl', value: { clientId, permits: 1_000_000 } })
    }
    let isLeaving = false
    const leave = () => {
      if (isLeaving || this.#isClosed) return
      isLeaving = true
      this.#connection = this.#leave(connection).then(() => this.#connect())
      this.#connection.catch(() => {})
    }
    platform.call.on('data', () => {
      if (platform.received.at(-1)?.request?.$case === 'requestReconnect') leave()
    })
    platform.call.on('status', leave)
    return connection
  }

  async #leave({ client, platform, handlers }: Connection): Promise<void> {
    const { clientId, commands = [] } = this.options
    const acks = handlers.received.filter(({ request }) => request?.$case === 'ack').length
    for (const command of commands) {
      const subscription = { messageId: command, command, clientId, componentName: clientId, loadFactor: 0 }
      handlers.send({ $case: 'unsubscribe', value: subscription }, `no ${command}`)
    }
    const isOver = () => platform.status !== undefined
    const hasAcks = () =>
      handlers.received.filter(({ request }) => request?.$case === 'ack').length >= acks + commands.length
    await until(() => isOver() || (hasAcks() && this.#sending + this.#working === 0))
    handlers.call.end()
    platform.call.end()
    client.close()
  }

  #handle({ handlers }: Connection): void {
    const request = handlers.received.at(-1)?.request
    if (request?.$case !== 'command') return
    const { messageIdentifier } = request.value
    this.handled.push(messageIdentifier)
    this.#working++
    setTimeout(() => {
      this.#working--
      const value = decodeMessage(CommandResponse, commandResponse(messageIdentifier))
      handlers.send({ $case: 'commandResponse', value })
    }, Math.random() * 20)
  }
}
