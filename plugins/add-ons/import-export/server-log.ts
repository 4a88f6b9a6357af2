import { PassThrough } from 'node:stream'
import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import { ConnectionError, rpcs } from '../../../src/client/index.js'
import { escapeLine } from '../../../src/kernel/index.js'
import { SourceEventsRequest } from '../../../src/wire/generated/dcb.js'
import { GetEventsRequest, type Transformation } from '../../../src/wire/generated/event.js'
import { ExportedEvent, ExportRequest } from '../../../src/wire/generated/event-export.js'
import { encodeMessage, FieldReader, readEmbeddedMessage } from '../../../src/wire/index.js'
import { CallError, type Connection, forEachConcurrently, isDenial, isRefusal } from './connection.js'
import {
  BATCH_BYTES_MAX,
  BATCH_EVENTS_MAX,
  EventCursor,
  type EventLog,
  type LogEvent,
  sortTags,
  type Tag,
  type TokenRange
} from './event-log.js'
import { recoverOriginal } from './original-api.js'

const TOKEN_TAG = 8
const EVENT_FIELD = 2
const SOURCE_EVENT_FIELD = 1
const EMPTY: Buffer = Buffer.alloc(0)
const PERMITS_MAX = 5 * BATCH_EVENTS_MAX
const TAG_CALLS_MAX = 32

interface EventStream {
  /** Each is an event with its token. */
  readonly responses: AsyncIterable<Buffer>
  /** Lets the server send further events, because those before token `next` have been read. */
  consumed?(next: number): void
}

/** Reads a context of a server: through `myelin.EventExport` if it has that service, and otherwise through the public protocol. */
export class ServerLog implements EventLog {
  readonly warnings: string[] = []
  /** Whether the server has not told whether this is a DCB context. If it is one, its tags are not read. */
  isKindAssumed = false
  #servesExports: Promise<boolean> | undefined
  #hasAggregateApi: boolean | undefined
  /** The event with token 0, which `recoverOriginal` needs. The value is undefined if it has been deleted. */
  #first: { readonly value: LogEvent | undefined } | undefined

  constructor(
    readonly connection: Connection,
    readonly isDcb: boolean
  ) {}

  /** Opens a context of unknown kind. Reading its description needs an administrative role, so a DCB call is the fallback. */
  static async open(connection: Connection, context: string): Promise<ServerLog> {
    const overview = await connection.probe(() =>
      connection.get(rpcs.ContextAdminService.GetContext, { name: context })
    )
    if (!(overview instanceof CallError)) return new ServerLog(connection, overview.dcbContext)
    const head = await connection.probe(() => connection.get(rpcs.DcbEventStore.GetHead, {}))
    if (!(head instanceof CallError)) return new ServerLog(connection, true)
    // A lack of rights says nothing about the kind, and mistaking a DCB context for a classic one would drop its tags.
    if (isDenial(head)) throw head
    const log = new ServerLog(connection, false)
    log.isKindAssumed = !/^AXONIQ-(1002|2311)$/.test(head.cause.code)
    if (log.isKindAssumed)
      log.warnings.push(
        `Warning: the source is read as a classic context, without tags, because DCB calls fail in ${head.message}. If that is wrong, use a token that may list the contexts.`
      )
    return log
  }

  get name(): string {
    return this.connection.name
  }

  async range(): Promise<TokenRange> {
    const { connection } = this
    const [first, to] = this.isDcb
      ? [
          (await connection.get(rpcs.DcbEventStore.GetTail, {})).sequence,
          (await connection.get(rpcs.DcbEventStore.GetHead, {})).sequence
        ]
      : [
          (await connection.get(rpcs.EventStore.GetFirstToken, {})).token,
          (await connection.get(rpcs.EventStore.GetLastToken, {})).token + 1
        ]
    return { from: Math.max(0, first), to }
  }

  /** Returns the context's transformations, or none if the server does not list them, as many do not. */
  async transformations(): Promise<Transformation[]> {
    return (await this.connection.tryBriefly(rpcs.EventTransformationService.Transformations)) ?? []
  }

  async seek(instantMs: number): Promise<number> {
    return this.isDcb
      ? (await this.connection.get(rpcs.DcbEventStore.GetSequenceAt, { timestamp: instantMs })).sequence
      : (await this.connection.get(rpcs.EventStore.GetTokenAt, { instant: instantMs })).token
  }

  /** Returns whether the server has `myelin.EventExport`, which Axon Server lacks. */
  servesExports(): Promise<boolean> {
    const { connection } = this
    this.#servesExports ??= connection
      .probe(() => connection.list(rpcs.EventExport.Read, {}))
      .then(result => !(result instanceof CallError))
    return this.#servesExports
  }

  /** The public protocol takes a call for the tags of each event. */
  async isCostlyToRead(): Promise<boolean> {
    return this.isDcb && !(await this.servesExports())
  }

  async *read(range: TokenRange): AsyncGenerator<readonly LogEvent[]> {
    if (await this.servesExports()) return yield* this.#readThrough('export', range, this.isDcb)
    if (!this.isDcb) return yield* this.#readThrough('aggregate', range)
    if (range.from >= range.to) return
    const classic = (await this.#servesAggregateApi(range.from))
      ? new EventCursor(this.#readThrough('aggregate', range))
      : undefined
    try {
      if (range.from > 0) this.#first ??= { value: await this.#readFirst() }
      for await (const batch of this.#readThrough('dcb', range)) {
        const tags = await this.#tagsOf(batch)
        const classicViews = await classic?.take(batch.length)
        const events: LogEvent[] = []
        for (const [i, event] of batch.entries()) {
          const tagged = { ...event, tags: tags[i]! }
          events.push(
            classicViews ? recoverOriginal(tagged, classicViews[i]!.bytes, this.#first?.value) : tagged
          )
          if (event.token === 0) this.#first = { value: events[0] }
        }
        yield events
      }
    } finally {
      await classic?.close()
    }
  }

  async *skim(range: TokenRange): AsyncGenerator<readonly LogEvent[]> {
    yield* (await this.servesExports()) ? this.#readThrough('export', range) : this.readAsAggregates(range)
  }

  /** Yields the events as the aggregate API presents them, or none if the context does not serve that API. */
  async *readAsAggregates(range: TokenRange): AsyncGenerator<readonly LogEvent[]> {
    if (range.from < range.to && (!this.isDcb || (await this.#servesAggregateApi(range.from))))
      yield* this.#readThrough('aggregate', range)
  }

  async #readFirst(): Promise<LogEvent | undefined> {
    return (await this.range()).from === 0
      ? (await responsesOf(this.read({ from: 0, to: 1 })))[0]![0]
      : undefined
  }

  /** Returns whether a DCB context presents an existing event through the aggregate API, which the protocol leaves open. */
  async #servesAggregateApi(token: number): Promise<boolean> {
    if (this.#hasAggregateApi !== undefined) return this.#hasAggregateApi
    const result = await this.connection.probe(
      async () =>
        (await this.connection.get(rpcs.EventStore.GetLastToken, {})).token >= token &&
        (await responsesOf(this.#readThrough('aggregate', { from: token, to: token + 1 }))).length > 0
    )
    if (result !== true)
      this.warnings.push(
        `Warning: ${this.name} does not serve its events through the aggregate API${result ? ` (${escapeLine(result.cause.message)})` : ''}, so all are read as DCB events. That suffices unless Axon Framework 4 has written to it.`
      )
    this.#hasAggregateApi = result === true
    return this.#hasAggregateApi
  }

  /** The protocol returns events without their tags, so this takes one call per event. */
  async #tagsOf(events: readonly LogEvent[]): Promise<Tag[][]> {
    const { connection } = this
    const tags: Tag[][] = []
    await connection
      .retrying(signal =>
        forEachConcurrently(events, TAG_CALLS_MAX, async ({ token }, i) => {
          const request = [{ sequence: token }]
          tags[i] ??= sortTags(
            (await responsesOf(connection.client.call(rpcs.DcbEventStore.GetTags, request, { signal })))[0]!
              .tag
          )
        })
      )
      .catch(error => {
        if (!isRefusal(error)) throw error
        throw new Error(
          `Cannot read the tags of ${error.message}. A DCB context cannot be copied without them. The server must support GetTags, and the token must have the role READ_EVENTS`
        )
      })
    return tags
  }

  /** Yields the events in the range as one API presents them. Only `export` can include their tags. */
  #readThrough(
    api: LogEvent['api'] | 'export',
    { from, to }: TokenRange,
    withTags = false
  ): AsyncGenerator<LogEvent[]> {
    const log = this
    let next = from
    return this.connection.resuming(async function* (signal) {
      if (next >= to) return
      let batch: LogEvent[] = []
      let batchBytes = 0
      const call =
        api === 'export'
          ? log.#export({ fromToken: next, toToken: to, withTags }, signal)
          : api === 'aggregate'
            ? log.#listEvents({ from: next, to }, signal)
            : log.#source(next, signal)
      for await (const message of call.responses) {
        const event =
          api === 'export' ? readExportedEvent(message, withTags) : readPositionedEvent(message, api)
        const { token } = event
        if (token !== next + batch.length)
          throw new Error(
            `Expected token ${next + batch.length} from ${log.name}, but got ${token}. If retention is deleting its events, suspend that`
          )
        batch.push(event)
        batchBytes += message.length
        if (token + 1 < to && batch.length < BATCH_EVENTS_MAX && batchBytes < BATCH_BYTES_MAX) continue
        next = token + 1
        call.consumed?.(next)
        yield batch
        if (next === to) return
        batch = []
        batchBytes = 0
      }
      throw new ConnectionError('The server ended the event stream')
    })
  }

  #export(request: ExportRequest, signal: AbortSignal): EventStream {
    const requests = [encodeMessage(ExportRequest, request)]
    return { responses: this.connection.client.call(rpcs.EventExport.Read.path, requests, { signal }) }
  }

  #listEvents({ from, to }: TokenRange, signal: AbortSignal): EventStream {
    const requests = new PassThrough({ objectMode: true })
    const request = { ...GetEventsRequest.decode(EMPTY), trackingToken: from, componentName: 'myelin-cli' }
    let granted = from
    const consumed = (next: number) => {
      const numberOfPermits = Math.min(to, next + PERMITS_MAX) - granted
      granted += numberOfPermits
      if (numberOfPermits > 0)
        requests.write(encodeMessage(GetEventsRequest, { ...request, numberOfPermits }))
    }
    consumed(from)
    return {
      responses: this.connection.client.call(rpcs.EventStore.ListEvents.path, requests, { signal }),
      consumed
    }
  }

  #source(fromSequence: number, signal: AbortSignal): EventStream {
    const request = encodeMessage(SourceEventsRequest, { fromSequence, criterion: [] })
    const call = this.connection.client.call(rpcs.DcbEventStore.Source.path, [request], { signal })
    async function* events() {
      for await (const response of call) {
        const event = readEmbeddedMessage(response, SOURCE_EVENT_FIELD)
        if (event !== undefined) yield event
      }
    }
    return { responses: events() }
  }
}

/** Reads an `EventWithToken` (event.proto) or a `SequencedEvent` (dcb.proto), which have the same fields. */
function readPositionedEvent(message: Buffer, api: LogEvent['api']): LogEvent {
  const reader = new FieldReader(message)
  const token = reader.find(TOKEN_TAG) ? reader.int64() : 0
  return { token, api, bytes: readEmbeddedMessage(message, EVENT_FIELD) ?? EMPTY, tags: undefined }
}

function readExportedEvent(message: Buffer, withTags: boolean): LogEvent {
  const { token, content, tag, encryptedPath } = ExportedEvent.decode(message)
  return {
    token,
    api: content!.$case === 'dcbEvent' ? 'dcb' : 'aggregate',
    bytes: content!.value,
    tags: withTags ? sortTags(tag) : undefined,
    encrypted: encryptedPath.length > 0 ? encryptedPath : undefined
  }
}
