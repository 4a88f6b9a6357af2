import type {
  Command,
  CommandProviderInbound,
  CommandProviderOutbound
} from '../../wire/generated/command.js'
import { ProcessingKey } from '../../wire/generated/common.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { DispatchOptions, HandleOptions, Handler, Registration } from '../api.js'
import { retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import type { HeldMemory } from '../channel.js'
import { checkInteger, checkName, checkOptions } from '../check.js'
import { HandlerError, hasCode, MyelinError, OutcomeUnknownError, reasonOf } from '../errors.js'
import { toEnvelope, toReceived, toReply, toValue } from '../messages.js'
import { inCommand } from '../middleware/causation.js'
import { handling, sending } from '../middleware/chain.js'
import type { Message, Reply } from '../types.js'
import { HandlerRegistry } from './handler-registry.js'
import type { HandlerStream } from './handler-stream.js'
import { errorIn, type Response, toErrorResponse, toFailure, toPayload, toResponse } from './replies.js'

type Out = NonNullable<CommandProviderOutbound['request']>
type In = NonNullable<CommandProviderInbound['request']>

/** The server's codes for a command that may have reached its handler. */
const INCONCLUSIVE_CODES = [
  'AXONIQ-0001',
  'AXONIQ-1500',
  'AXONIQ-3001',
  'AXONIQ-4001',
  'AXONIQ-4002',
  'AXONIQ-9500',
  'AXONIQ-10003'
]

/** Implements `Commands`, which documents the methods. */
export class CommandsClient {
  readonly #registry: HandlerRegistry<Out, In>

  constructor(private readonly session: Session) {
    const { clientId, name: componentName } = session.options
    this.#registry = new HandlerRegistry<Out, In>(session, {
      rpc: rpcs.CommandService.OpenStream,
      subscription: ($case, command, messageId) => ({
        $case,
        value: { messageId, command, clientId, componentName, loadFactor: 100 }
      }),
      serve: stream => message => {
        if (message.$case === 'command') stream.run(this.#receive(stream, message.value))
      }
    })
  }

  async dispatch(message: Message, options: DispatchOptions = {}): Promise<Reply> {
    const { session } = this
    return session.track(sending(session, 'command', [message], ([sent]) => this.#dispatch(sent!, options)))
  }

  #dispatch(message: Message, options: DispatchOptions): Promise<Reply> {
    const { clientId, name: componentName } = this.session.options
    const envelope = toEnvelope(this.session, 'command', message)
    const {
      routingKey = envelope.messageIdentifier,
      priority = 0,
      signal
    } = checkOptions(options, 'routingKey', 'priority')
    const processingInstructions = [
      { key: ProcessingKey.ROUTING_KEY, value: toValue('routingKey', checkName('routingKey', routingKey)) },
      {
        key: ProcessingKey.PRIORITY,
        value: toValue('priority', checkInteger('priority', priority, -(2 ** 31), 2 ** 31 - 1))
      }
    ]
    const command = Object.assign(envelope, {
      name: message.type,
      processingInstructions,
      clientId,
      componentName
    })
    return this.#send(command, signal)
  }

  async handle(type: string, handler: Handler, options: HandleOptions = {}): Promise<Registration> {
    const { close } = await this.#registry.register(type, handler, options)
    return { close }
  }

  async #send(command: Command, signal: AbortSignal | undefined): Promise<Reply> {
    const { session } = this
    // Only opening the call is retried, because nothing has been sent until then.
    const call = await retrying(new TimedRetry(session, signal), () =>
      session.open(rpcs.CommandService.Dispatch, signal)
    )
    await this.#registry.ready(command.name, signal)
    const isSent = call.isOpen
    try {
      call.write(command)
      const response = await call.response()
      const error = errorIn(response)
      if (error !== undefined) throw error
      return toReply(response)
    } catch (cause) {
      if (!isSent || !isInconclusive(cause)) throw cause
      throw new OutcomeUnknownError(
        `The command ${command.name} may or may not have been executed. Check before you send it again. Cause: ${reasonOf(cause)}`,
        { ids: [command.messageIdentifier], cause }
      )
    }
  }

  async #receive(stream: HandlerStream<Out, In>, command: Command): Promise<void> {
    stream.permits.received()
    const value = await this.#execute(command, stream.bytesOf(command), stream.ended)
    await stream.send({ $case: 'commandResponse', value })
    // A stream that is being drained takes no more commands from its queue, which the server then reroutes.
    if (stream.isActive) stream.permits.processed()
  }

  async #execute(command: Command, bytes: number, signal: AbortSignal): Promise<Response> {
    const { session } = this
    const { messageIdentifier: id, name } = command
    const registered = this.#registry.find(name)
    if (registered === undefined)
      return toErrorResponse(session, id, 'AXONIQ-4000', `No Handler for command: ${name}`)
    let memory: HeldMemory | undefined
    let isStarted = false
    try {
      const { handler, resultType } = registered
      memory = session.hold(bytes)
      isStarted = true
      const result = await inCommand(id, id => {
        const message = Object.assign(toReceived(command, name, memory), { id })
        return handling(session, { kind: 'command', message }, () => handler(message, { signal }))
      })
      return toResponse(session, id, result === undefined ? undefined : toPayload(resultType, result))
    } catch (error) {
      if (!isStarted) return toErrorResponse(session, id, 'AXONIQ-1900', error)
      return toFailure(session, { kind: 'command', id, type: name }, error)
    } finally {
      memory?.close()
    }
  }
}

function isInconclusive(error: unknown): boolean {
  if (error instanceof HandlerError) return error.code === 'AXONIQ-10003'
  return !(error instanceof MyelinError) || hasCode(error, ...INCONCLUSIVE_CODES)
}
