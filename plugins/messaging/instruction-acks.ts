import { InstructionAck } from '../../src/wire/generated/common.js'
import type { StreamCall } from '../../src/wire/grpc/index.js'
import { encodeMessage, ServerError, wrapMessage } from '../../src/wire/index.js'

/** The server stops reading from a client when this many acks are waiting for the client to read them. */
const UNREAD_ACKS_MAX = 1000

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

  received(instructionId: string): void {
    this.#send(instructionId)
  }

  unsupported(instructionId: string): void {
    const details = ['This server does not support the instruction. The client may be newer than the server.']
    this.#send(instructionId, { errorCode: 'AXONIQ-1002', message: 'Unsupported instruction', details })
  }

  /** Acknowledges an instruction with an error, so that the client does not rely on a failed registration. */
  failed(instructionId: string, reason: unknown): void {
    const errorCode = reason instanceof ServerError ? reason.code : 'AXONIQ-0001'
    const message = reason instanceof Error ? reason.message : String(reason)
    this.#send(instructionId, { errorCode, message, details: [] })
  }

  /** Resumes reading, if it was paused, after the transport has drained. */
  resume(): void {
    if (!this.#hasBackpressure) return
    if (this.#unread >= UNREAD_ACKS_MAX) this.call.resume()
    this.#hasBackpressure = false
    this.#unread = 0
  }

  #send(instructionId: string, failure?: { errorCode: string; message: string; details: string[] }): void {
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
