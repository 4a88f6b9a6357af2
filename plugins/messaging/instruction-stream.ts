import type { Logger } from '../../src/kernel/index.js'
import { InstructionAck } from '../../src/wire/generated/common.js'
import type { StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import { decodeMessage, scanEnvelope } from '../../src/wire/index.js'
import { InstructionAcks } from './instruction-acks.js'
import { KeptInstructions } from './kept-instructions.js'
import { MessageFaults } from './message-faults.js'

/** The object in `src/messaging` that handles one stream of a client. */
export interface InstructedStream {
  readonly clientId: string
  resume(): void
  /** The connection is lost. */
  close(reason: string): void
  /** Closes, and ends the call. */
  terminate(reason: string): void
}

/** Numbers of fields in the messages of one kind of stream. */
export interface InstructionFields {
  readonly ack: number
  readonly instructionId: number
  /** `ack` in the messages that the server sends. */
  readonly outboundAck: number
}

export interface InstructionStreamOptions {
  readonly call: StreamCall
  readonly stream: InstructedStream
  readonly fields: InstructionFields
  readonly nodeName: string
  readonly log: Logger
  /** Kind of client in log lines, for example `command handler`. */
  readonly sender: string
  /** Processes the member `field` of the `oneof`. False: this server does not know the field. */
  readonly process: (field: number, request: Buffer, kept: KeptInstructions) => boolean
}

/** The common part of command, query and platform streams: receives instructions and acknowledges them. */
export class InstructionStream implements StreamListener {
  readonly #acks: InstructionAcks
  readonly #kept: KeptInstructions
  readonly #faults: MessageFaults

  constructor(private readonly options: InstructionStreamOptions) {
    const { call, fields, nodeName, log, sender } = options
    this.#acks = new InstructionAcks(call, fields.outboundAck, nodeName)
    this.#kept = new KeptInstructions(call)
    this.#faults = new MessageFaults(log, `a message of a ${sender} could not be processed`)
  }

  /** An error in one message affects only that message: the stream stays open. */
  onMessage(message: Buffer): void {
    let id = ''
    try {
      const { field, start, end, instructionId } = scanEnvelope(message, this.options.fields.instructionId)
      id = instructionId
      this.#receive(field, message.subarray(start, end), id)
    } catch (error) {
      this.#faults.report(error, this.options.call.context, this.options.stream.clientId)
      this.#acks.failed(id, error)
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

  /** Processes an instruction first, then acknowledges it: after the ack of a registration, clients expect to receive messages. */
  #receive(field: number, request: Buffer, instructionId: string): void {
    if (field === this.options.fields.ack) this.#logAck(decodeMessage(InstructionAck, request))
    if (this.options.process(field, request, this.#kept)) this.#acks.received(instructionId)
    else this.#acks.unsupported(instructionId)
  }

  #logAck({ instructionId, error }: InstructionAck): void {
    const { log, sender, stream } = this.options
    if (error?.errorCode !== 'AXONIQ-1002') return
    log.warn({ clientId: stream.clientId, instructionId }, `a ${sender} does not know an instruction`)
  }
}
