import { CommandHandlerStream } from '../command/command-handler-stream.js'
import type { QueryHandlerStream } from '../query/query-handler-stream.js'
import { type HandlerText, RECORD_KINDS, type RegistrationText, type RemovalText } from './link-records.js'
import type { RecordOutput } from './record-output.js'

type Stream = CommandHandlerStream | QueryHandlerStream

/** Reports the handler streams of this node, and their registrations, to another node. Each stream gets a number there. */
export class OfferedStreams {
  readonly #numbers = new Map<Stream, number>()
  readonly #streams = new Map<number, Stream>()
  #last = 0
  #isWithdrawn = false

  constructor(
    readonly output: RecordOutput,
    private readonly isLeaving: () => boolean
  ) {}

  find(number: number): Stream | undefined {
    return this.#streams.get(number)
  }

  /** 0 if the other node does not know the stream. */
  numberOf(stream: Stream): number {
    return this.#numbers.get(stream) ?? 0
  }

  added(stream: Stream, registration: RegistrationText): void {
    if (this.#isWithdrawn) return
    if (!this.#numbers.has(stream)) this.#introduce(stream)
    this.output.sendJson<RegistrationText>(RECORD_KINDS.added, this.numberOf(stream), registration)
  }

  removed(stream: Stream, name: string): void {
    const number = this.numberOf(stream)
    if (number === 0 || this.#isWithdrawn) return
    const isMoving = stream.isMoving || this.isLeaving()
    this.output.sendJson<RemovalText>(RECORD_KINDS.removed, number, { name, isMoving })
  }

  closed(stream: Stream, reason: string): void {
    const number = this.numberOf(stream)
    if (number === 0) return
    this.#numbers.delete(stream)
    this.#streams.delete(number)
    this.output.sendText(RECORD_KINDS.gone, number, reason)
  }

  /** The tags of a client may have changed. */
  describeClient(clientId: string): void {
    for (const [stream, number] of this.#numbers)
      if (stream.clientId === clientId) this.#describe(stream, number)
  }

  /** Reports no more registrations, because this node is about to stop. All removals have been reported before. */
  withdraw(): void {
    this.#isWithdrawn = true
  }

  #introduce(stream: Stream): void {
    const number = ++this.#last
    this.#numbers.set(stream, number)
    this.#streams.set(number, stream)
    this.#describe(stream, number)
  }

  #describe(stream: Stream, number: number): void {
    const { clientId, streamId, componentName, tags } = stream
    this.output.sendJson<HandlerText>(RECORD_KINDS.handler, number, {
      kind: stream instanceof CommandHandlerStream ? 'command' : 'query',
      clientId,
      streamId,
      componentName,
      tags: Object.fromEntries(tags)
    })
  }
}
