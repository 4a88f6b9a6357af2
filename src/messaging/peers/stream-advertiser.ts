import type { Handler, HandlerRegistration, RegistrationRequest } from '../handlers/handler.js'
import type { HandlerObserver } from '../handlers/per-context-router.js'
import type { LinkRecordWriter } from './link-record-writer.js'
import { type HandlerJson, type HandlerRemovalJson, RECORD_KINDS } from './link-records.js'

/** Reports local handler streams and their registrations to another node. Each stream gets a number that identifies it in link records. */
export class StreamAdvertiser implements HandlerObserver {
  readonly #numbers = new Map<Handler, number>()
  readonly #streams = new Map<number, Handler>()
  #lastNumber = 0
  #isWithdrawn = false

  constructor(
    readonly output: LinkRecordWriter,
    private readonly isLeaving: () => boolean
  ) {}

  find(number: number): Handler | undefined {
    return this.#streams.get(number)
  }

  /** Returns the number of a stream, or 0 if the other node does not know the stream. */
  numberOf(stream: Handler): number {
    return this.#numbers.get(stream) ?? 0
  }

  subscribed(stream: Handler, { name, loadFactor = 0, resultName = '' }: RegistrationRequest): void {
    if (this.#isWithdrawn) return
    if (!this.#numbers.has(stream)) this.#introduce(stream)
    const request = stream.kind === 'command' ? { name, loadFactor } : { name, resultName }
    this.output.sendJson<RegistrationRequest>(RECORD_KINDS.added, this.numberOf(stream), request)
  }

  unsubscribed(stream: Handler, { name }: HandlerRegistration): void {
    const number = this.numberOf(stream)
    if (number === 0 || this.#isWithdrawn) return
    const isMoving = stream.isMoving || this.isLeaving()
    this.output.sendJson<HandlerRemovalJson>(RECORD_KINDS.removed, number, { name, isMoving })
  }

  closed(stream: Handler, reason: string): void {
    const number = this.numberOf(stream)
    if (number === 0) return
    this.#numbers.delete(stream)
    this.#streams.delete(number)
    this.output.sendText(RECORD_KINDS.handlerClosed, number, reason)
  }

  /** Sends a new `handler` record for each stream of a client, because the client's tags may have changed. */
  describeClient(clientId: string): void {
    for (const [stream, number] of this.#numbers)
      if (stream.clientId === clientId) this.#describe(stream, number)
  }

  /** Reports all registrations as removed and stops reporting new registrations, because this node is about to stop. */
  withdraw(): void {
    for (const stream of this.#numbers.keys()) {
      for (const registration of stream.registrations) this.unsubscribed(stream, registration)
    }
    this.#isWithdrawn = true
  }

  #introduce(stream: Handler): void {
    const number = ++this.#lastNumber
    this.#numbers.set(stream, number)
    this.#streams.set(number, stream)
    this.#describe(stream, number)
  }

  #describe({ kind, clientId, streamId, componentName, tags }: Handler, number: number): void {
    const description: HandlerJson = {
      kind,
      clientId,
      streamId,
      componentName,
      tags: Object.fromEntries(tags)
    }
    this.output.sendJson(RECORD_KINDS.handler, number, description)
  }
}
