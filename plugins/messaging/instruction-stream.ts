import { type Logger, retainableSlice, type Scheduler } from '../../src/kernel/index.js'
import { checkName, peekName } from '../../src/messaging/index.js'
import { InstructionAck } from '../../src/wire/generated/common.js'
import type { OversizeReader, StreamCall, StreamListener } from '../../src/wire/grpc/index.js'
import {
  admit,
  decodeMessage,
  encodeMessage,
  MalformedMessageError,
  MessageOutline,
  type MessageSchema,
  overloadError,
  ServerError,
  scanEnvelope,
  validateMessage,
  wrapMessage
} from '../../src/wire/index.js'

/** Maximum number of warnings logged per stream. Without this limit, a client could fill the disk by sending invalid messages. */
const WARNINGS_MAX = 10
/** Estimated memory of a stream whose call has ended, and that is waiting to be closed. */
const CLOSING_STREAM_BYTES = 6 * 1024
/** A message of this size may always wait, so that a client at its memory limit can still unsubscribe and grant permits. */
const TOLERATED_BYTES = 16 * 1024

/** The server-side state of a client's stream. It is implemented in `src/messaging`. */
export interface ClientStream {
  readonly clientId: string
  resume(): void
  /** Cleans up after the connection has been lost. */
  close(reason: string): void
  /** Closes the stream and ends the call, with `error` if one is given. */
  terminate(reason: string, error?: unknown): void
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
  readonly scheduler: Scheduler
  /** Returns whether the `oneof` member with the number `field` is cheap and on the path of a message, so that it bypasses the scheduler. */
  readonly isUrgent: (field: number) => boolean
  /** The kind of client, for log messages; for example `command handler`. */
  readonly sender: string
  /** Processes the `oneof` member with the number `field`. Returns false if the field is unknown. */
  readonly process: (field: number, request: Buffer) => boolean
  /** Called instead of `process` for a message that is invalid. */
  readonly refuse?: (message: Buffer, error: unknown) => void
}

/** The server stops reading from a client when this many acks are waiting for the client to read them. */
const UNREAD_ACKS_MAX = 1000

/** Receives and acknowledges the instructions on a command, query or platform stream. */
export class InstructionStream implements StreamListener {
  readonly #acks: InstructionAcks
  /** The work that waits for the scheduler, in order. The call is paused meanwhile, so this holds little more than one message. */
  readonly #backlog: (() => void)[] = []
  #isBacklogged = false
  /** Number of reasons for which the call is paused. */
  #pauses = 0
  #clientErrors = 0

  constructor(private readonly options: InstructionStreamOptions) {
    const { call, fields, nodeName } = options
    const flow = {
      write: (ack: Buffer) => call.write(ack),
      pause: () => this.#pause(),
      resume: () => this.#resume()
    }
    this.#acks = new InstructionAcks(flow, fields.outboundAck, nodeName)
  }

  /**
   * Processes one message. An error affects only that message, and the stream stays open. The exception is a large message that would have
   * to wait, and for which the client has no memory left: it throws AXONIQ-1900, which ends the call.
   */
  onMessage(message: Buffer): void {
    const { schema, fields, isUrgent } = this.options
    let envelope: ReturnType<typeof scanEnvelope>
    try {
      validateMessage(message, schema)
      envelope = scanEnvelope(message, fields.instructionId)
      checkName('instruction id', envelope.instructionId)
    } catch (error) {
      this.#refuse(this.#retain(message), error)
      return
    }
    const { field, start, end, instructionId } = envelope
    const request = message.subarray(start, end)
    if (this.#backlog.length === 0 && isUrgent(field)) this.#receive(field, request, instructionId)
    else this.#receiveInTurn(field, this.#retain(request), instructionId)
  }

  /** Treats a message that is too large like an invalid one, so that one large result does not fail the handler's other requests. */
  onOversize(error: Error): OversizeReader {
    const { memory } = this.options.call
    admit(memory, MessageOutline.BYTES_MAX)
    const outline = new MessageOutline()
    return {
      push: chunk => outline.push(chunk),
      end: () => {
        memory.release(MessageOutline.BYTES_MAX)
        this.#refuseOversize(outline.finish(), error)
      }
    }
  }

  onHalfClose(): void {
    this.#schedule(() => this.options.stream.terminate('closed by the client'))
  }

  /** Closing is sliced too, because one lost connection can end thousands of streams. */
  onCancel(): void {
    // The call's own reservation ends now. Without another, a client could open streams faster than they are closed.
    this.#schedule(() => this.options.stream.close('connection lost'), CLOSING_STREAM_BYTES)
  }

  onDrain(): void {
    this.#acks.resume()
    this.options.stream.resume()
  }

  /** Returns bytes that may wait for the scheduler. Throws AXONIQ-1900 if the client has no memory for them. */
  #retain(bytes: Buffer): Buffer {
    const { memory } = this.options.call
    if (bytes.length > TOLERATED_BYTES && !memory.fits(bytes.length))
      throw overloadError(memory, bytes.length)
    return retainableSlice(bytes)
  }

  #receiveInTurn(field: number, request: Buffer, instructionId: string): void {
    this.#schedule(() => this.#receive(field, request, instructionId), request.length)
  }

  #refuseOversize(outline: Buffer | undefined, error: Error): void {
    if (outline !== undefined) this.#refuse(outline, new ServerError('AXONIQ-2001', error.message))
    else this.#schedule(() => this.options.stream.terminate('the client sent an unreadable message', error))
  }

  #refuse(message: Buffer, error: unknown): void {
    this.#schedule(() => {
      this.#fail(peekName(message, this.options.fields.instructionId), error)
      this.options.refuse?.(message, error)
    }, message.length)
  }

  /**
   * Runs `task` after the earlier tasks of this stream, and stops reading from the client while any are waiting. `heldBytes` are charged until
   * the task runs, even if the call ends before.
   */
  #schedule(task: () => void, heldBytes = 0): void {
    const memory = this.options.call.memory.fork()
    memory.charge(heldBytes)
    this.#backlog.push(() => {
      memory.close()
      task()
    })
    if (this.#backlog.length === 1) this.#runNext()
    if (this.#backlog.length === 0 || this.#isBacklogged) return
    this.#isBacklogged = true
    this.#pause()
  }

  #runNext(): void {
    this.options.scheduler.run(this.options.call.memory.owner, () => {
      try {
        this.#backlog[0]!()
      } catch (error) {
        this.#logError(error)
      }
      this.#backlog.shift()
      if (this.#backlog.length > 0) this.#runNext()
      else if (this.#isBacklogged) {
        this.#isBacklogged = false
        this.#resume()
      }
    })
  }

  #pause(): void {
    if (this.#pauses++ === 0) this.options.call.pause()
  }

  #resume(): void {
    if (--this.#pauses === 0) this.options.call.resume()
  }

  /** Acknowledges an instruction only after processing it, because clients expect messages once a registration is acknowledged. */
  #receive(field: number, request: Buffer, instructionId: string): void {
    try {
      if (field === this.options.fields.ack) this.#logAck(decodeMessage(InstructionAck, request))
      if (this.options.process(field, request)) this.#acks.send(instructionId)
      else this.#acks.unsupported(instructionId)
    } catch (error) {
      this.#fail(instructionId, error)
    }
  }

  #fail(instructionId: string, error: unknown): void {
    this.#logError(error)
    this.#acks.failed(instructionId, error)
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
    if (error?.errorCode !== 'AXONIQ-1002' || ++this.#clientErrors > WARNINGS_MAX) return
    log.warn(
      { clientId: stream.clientId, instructionId: instructionId.slice(0, 100) },
      `a ${sender} rejected an instruction as unsupported`
    )
  }
}

/** Acknowledges the instructions on one stream as received, failed or unsupported. Instructions without an id are not acknowledged. */
export class InstructionAcks {
  #unread = 0
  #hasBackpressure = false

  constructor(
    private readonly call: Pick<StreamCall, 'write' | 'pause' | 'resume'>,
    /** The number of the `ack` field in messages to the client. */
    private readonly ackField: number,
    private readonly nodeName: string
  ) {}

  unsupported(instructionId: string): void {
    const details = ['This server does not support the instruction. The client may be newer than the server.']
    this.send(instructionId, { errorCode: 'AXONIQ-1002', message: 'Unsupported instruction', details })
  }

  /** Acknowledges an instruction with an error, so that the client does not rely on a failed registration. */
  failed(instructionId: string, reason: unknown): void {
    const errorCode = reason instanceof ServerError ? reason.code : 'AXONIQ-0001'
    const message = reason instanceof Error ? reason.message : String(reason)
    this.send(instructionId, { errorCode, message, details: [] })
  }

  /** Resumes reading, if it was paused, after the transport has drained. */
  resume(): void {
    if (!this.#hasBackpressure) return
    if (this.#unread >= UNREAD_ACKS_MAX) this.call.resume()
    this.#hasBackpressure = false
    this.#unread = 0
  }

  /** Acknowledges an instruction as processed, unless `failure` is given. */
  send(instructionId: string, failure?: { errorCode: string; message: string; details: string[] }): void {
    if (instructionId === '') return
    const error = failure && { ...failure, location: this.nodeName }
    const ack = { instructionId, success: error === undefined, error }
    if (!this.call.write(wrapMessage(this.ackField, encodeMessage(InstructionAck, ack))))
      this.#hasBackpressure = true
    if (!this.#hasBackpressure) return
    this.#unread++
    if (this.#unread === UNREAD_ACKS_MAX) this.call.pause()
  }
}
