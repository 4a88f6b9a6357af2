import type { Clock, Scheduler, Timer } from '../../kernel/index.js'
import type { Handler, HandlerRegistration, RegistrationRequest } from '../handlers/handler.js'
import type { HandlerObserver, PerContextRouter } from '../handlers/per-context-router.js'
import {
  type ExpectedHandlerJson,
  type HandlerJson,
  type HandlerRemovalJson,
  type LinkRecordWriter,
  RECORD_KINDS
} from './link-records.js'

/** A busy link may never drain completely, so this many steps are taken per interval despite backpressure. */
const CONGESTED_STEPS_MAX = 100
const CONGESTED_INTERVAL_MS = 100

/** A stream that the other node knows. */
interface Advertised {
  /** Identifies the stream in link records. */
  readonly number: number
  /** The names for which the other node has a registration. */
  readonly names: Set<string>
}

/** What the other node has yet to learn about a stream. */
interface Changes {
  readonly names: Set<string>
  hasNewTags: boolean
}

/**
 * Reports local handler streams and their registrations to another node, with backpressure. While the link is congested, it notes what
 * has changed, and sends the current state slowly. A removal is sent at once, because it must precede the messages that are returned as a
 * result. Only what was reported can be removed, so that is bounded too.
 */
export class StreamAdvertiser implements HandlerObserver {
  readonly #advertised = new Map<Handler, Advertised>()
  readonly #streams = new Map<number, Handler>()
  readonly #changed = new Map<Handler, Changes>()
  /** The records that are being sent, in order. Each step of a task sends those of one name. */
  readonly #tasks: Iterator<void>[] = []
  #isSendingChanges = false
  #lastNumber = 0
  #isWithdrawn = false
  #congestedStepsLeft = 0
  #nextInterval: Timer | undefined
  /** Continues to report. Call it when the link has drained. */
  readonly resume: () => void

  constructor(
    readonly output: LinkRecordWriter,
    context: string,
    private readonly deps: { readonly scheduler: Scheduler; readonly clock: Clock },
    private readonly isLeaving: () => boolean
  ) {
    this.resume = deps.scheduler.job(context, () => this.#step())
  }

  /** Reports the current handlers of the routers, followed by `ready`. */
  start(routers: readonly PerContextRouter[]): void {
    this.#run(this.#reportAll(routers))
  }

  find(number: number): Handler | undefined {
    return this.#streams.get(number)
  }

  /** Returns the number of a stream, or 0 if the other node does not know the stream. */
  numberOf(stream: Handler): number {
    return this.#advertised.get(stream)?.number ?? 0
  }

  subscribed(stream: Handler, { name }: HandlerRegistration): void {
    this.#change(stream, ({ names }) => names.add(name))
  }

  unsubscribed(stream: Handler, { name }: Pick<HandlerRegistration, 'name'>): void {
    this.#changed.get(stream)?.names.delete(name)
    const advertised = this.#advertised.get(stream)
    if (advertised?.names.delete(name) !== true) return
    // The removal may overtake the registration of a successor. In that case, the other node must wait for it.
    const isMoving = stream.isMoving || this.isLeaving() || this.#tasks.length > 0
    this.output.sendJson<HandlerRemovalJson>(RECORD_KINDS.removed, advertised.number, { name, isMoving })
  }

  closed(stream: Handler, reason: string): void {
    this.#changed.delete(stream)
    const number = this.numberOf(stream)
    if (number === 0) return
    this.#advertised.delete(stream)
    this.#streams.delete(number)
    if (stream.isLost && stream.kind === 'query') this.output.send(RECORD_KINDS.handlerLost, number)
    this.output.sendText(RECORD_KINDS.handlerClosed, number, reason)
  }

  /** Sends a new `handler` record for each stream of a client, because the client's tags may have changed. */
  describeClient(clientId: string): void {
    for (const stream of this.#advertised.keys()) {
      if (stream.clientId !== clientId) continue
      this.#change(stream, changes => {
        changes.hasNewTags = true
      })
    }
  }

  /** Reports all registrations as removed, followed by `withdrawn`, because this node is about to stop. New ones are no longer reported. */
  withdraw(): void {
    this.#isWithdrawn = true
    this.#run(this.#removeAll())
  }

  /** Stops reporting, because the link has closed. */
  close(): void {
    this.#tasks.length = 0
    this.#nextInterval?.cancel()
  }

  #run(task: Iterator<void>): void {
    this.#tasks.push(task)
    this.resume()
  }

  #step(): boolean {
    const [task] = this.#tasks
    if (task === undefined || (this.output.hasBackpressure && !this.#takeCongestedStep())) return false
    if (task.next().done) this.#tasks.shift()
    return true
  }

  #takeCongestedStep(): boolean {
    this.#nextInterval ??= this.deps.clock.after(CONGESTED_INTERVAL_MS, () => {
      this.#nextInterval = undefined
      this.#congestedStepsLeft = CONGESTED_STEPS_MAX
      this.resume()
    })
    return !this.output.isFullOfRegistrations && this.#congestedStepsLeft-- > 0
  }

  #change(stream: Handler, note: (changes: Changes) => void): void {
    const changes = this.#changed.get(stream) ?? { names: new Set<string>(), hasNewTags: false }
    note(changes)
    this.#changed.set(stream, changes)
    if (this.#isSendingChanges || this.#isWithdrawn) return
    this.#isSendingChanges = true
    this.#run(this.#reportChanges())
  }

  *#reportAll(routers: readonly PerContextRouter[]): Iterator<void> {
    for (const { streams } of routers)
      for (const stream of [...streams])
        for (const { name } of [...stream.registrations]) yield this.#report(stream, name)
    // A newly started peer does not know about the handlers that are reconnecting, so it would not hold their messages.
    for (const { kind, awaited } of routers)
      for (const expected of awaited.expected())
        yield this.output.sendJson<ExpectedHandlerJson>(RECORD_KINDS.expected, 0, { kind, ...expected })
    this.output.send(RECORD_KINDS.ready)
  }

  *#reportChanges(): Iterator<void> {
    // A stream that changes again moves to the end of the map, where this loop visits it again.
    for (const [stream, { names, hasNewTags }] of this.#changed) {
      if (this.#isWithdrawn) return
      this.#changed.delete(stream)
      if (hasNewTags) yield this.#describe(stream, this.numberOf(stream))
      for (const name of names) yield this.#report(stream, name)
    }
    this.#isSendingChanges = false
  }

  *#removeAll(): Iterator<void> {
    for (const [stream, { names }] of this.#advertised)
      for (const name of names) yield this.unsubscribed(stream, { name })
    this.output.send(RECORD_KINDS.withdrawn)
  }

  /** Sends the current registration of a name, if it still exists. */
  #report(stream: Handler, name: string): void {
    if (this.#isWithdrawn || !stream.handles(name)) return
    const { number, names } = this.#advertised.get(stream) ?? this.#introduce(stream)
    names.add(name)
    for (const request of stream.requestsOf(name))
      this.output.sendJson<RegistrationRequest>(RECORD_KINDS.added, number, request)
  }

  #introduce(stream: Handler): Advertised {
    const advertised = { number: ++this.#lastNumber, names: new Set<string>() }
    this.#advertised.set(stream, advertised)
    this.#streams.set(advertised.number, stream)
    this.#describe(stream, advertised.number)
    return advertised
  }

  #describe({ kind, clientId, streamId, componentName, caller, tags }: Handler, number: number): void {
    const description: HandlerJson = {
      kind,
      clientId,
      streamId,
      componentName,
      caller,
      tags: Object.fromEntries(tags)
    }
    this.output.sendJson(RECORD_KINDS.handler, number, description)
  }
}
