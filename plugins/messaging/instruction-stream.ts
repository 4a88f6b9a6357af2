import type { Logger } from '../../src/kernel/index.js'
import { checkName, peekName } from '../../src/messaging/index.js'
import { InstructionAck } from '../../src/wire/generated/common.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  MalformedMessageError,
  type MessageSchema,
  ServerError,
  scanEnvelope,
  validateMessage
} from '../../src/wire/index.js'
import { InstructionAcks } from './instruction-acks.js'
import { RegistrationMemoryTracker } from './registration-memory-tracker.js'

/** Maximum number of warnings logged per stream. Without this limit, a client could fill the disk by sending invalid messages. */
const WARNINGS_MAX = 10

/** The server-side state of a client's stream. It is implemented in `src/messaging`. */
export interface ClientStream {
  readonly clientId: string
  resume(): void
  /** Cleans up after the connection has been lost. */
  close(reason: string): void
  /** Closes the stream and ends the call. */
  terminate(reason: string): void
}

/** The protobuf field numbers of one kind of stream. */
export interface InstructionFieldNumbers {
  readonly ack: number
  readonly instructionId: number
  /** The `ack` field in messages from the server. */
  readonly outboundAck: number
}

export interface InstructionStreamOptions {
  readonly call: StreamCall
  readonly stream: ClientStream
  /** The schema of the messages that the client sends. */
  readonly schema: MessageSchema
  readonly fields: InstructionFieldNumbers
  readonly nodeName: string
  readonly log: Logger
  /** The kind of client, for log messages; for example `command handler`. */
  readonly sender: string
  /** Processes the `oneof` member with the number `field`. Returns false if the field is unknown. */
  readonly process: (field: number, request: Buffer, retained: RegistrationMemoryTracker) => boolean
  /** Called instead of `process` for a message that is invalid. */
  readonly refuse?: (message: Buffer, error: unknown) => void
}

/** Receives and acknowledges the instructions on a command, query or platform stream. */
export class InstructionStream implements StreamListener {
  readonly #acks: InstructionAcks
  readonly #retained: RegistrationMemoryTracker
  #clientErrors = 0

  constructor(private readonly options: InstructionStreamOptions) {
    const { call, fields, nodeName } = options
    this.#acks = new InstructionAcks(call, fields.outboundAck, nodeName)
    this.#retained = new RegistrationMemoryTracker(call)
  }

  /** Processes one message. An error affects only that message, and the stream stays open. */
  onMessage(message: Buffer): void {
    const { schema, fields, refuse } = this.options
    let isValid = false
    try {
      validateMessage(message, schema)
      const { field, start, end, instructionId } = scanEnvelope(message, fields.instructionId)
      checkName('instruction id', instructionId)
      isValid = true
      this.#receive(field, message.subarray(start, end), instructionId)
    } catch (error) {
      this.#logError(error)
      this.#acks.failed(peekName(message, fields.instructionId), error)
      if (!isValid) refuse?.(message, error)
    }
  }

  onHalfClose(): void {
    this.options.stream.terminate('closed by the client')
  }

  onCancel(): void {
    this.options.stream.close('connection lost')
  }

  onDrain(): void {
    this.#acks.resume()
    this.options.stream.resume()
  }

  /** Acknowledges an instruction only after processing it, because clients expect messages once a registration is acknowledged. */
  #receive(field: number, request: Buffer, instructionId: string): void {
    if (field === this.options.fields.ack) this.#logAck(decodeMessage(InstructionAck, request))
    if (this.options.process(field, request, this.#retained)) this.#acks.received(instructionId)
    else this.#acks.unsupported(instructionId)
  }

  #logError(error: unknown): void {
    const { call, log, sender, stream } = this.options
    const fields = { context: call.context, clientId: stream.clientId }
    const text = `failed to process a message from a ${sender}`
    if (error instanceof MalformedMessageError || error instanceof ServerError) {
      this.#clientErrors++
      if (this.#clientErrors <= WARNINGS_MAX) log.warn({ reason: error.message, ...fields }, text)
      if (this.#clientErrors === WARNINGS_MAX)
        log.warn(fields, 'suppressing further message errors on this stream')
    } else log.error({ error, ...fields }, text)
  }

  #logAck({ instructionId, error }: InstructionAck): void {
    const { log, sender, stream } = this.options
    if (error?.errorCode !== 'AXONIQ-1002') return
    log.warn(
      { clientId: stream.clientId, instructionId },
      `a ${sender} rejected an instruction as unsupported`
    )
  }
}
