/** Finds the events to erase. Nothing here changes anything. */

import { responsesOf } from '../../../src/cli/commands/admin/grpc-connection.js'
import type { Progress } from '../../../src/cli/progress.js'
import { type Client, MyelinError, rpcs } from '../../../src/client/index.js'
import type { QueryValue } from '../../../src/wire/generated/event.js'
import { BLANK_TYPE } from './masking.js'

const { GetFirstToken, GetTokenAt, QueryEvents } = rpcs.EventStore
/** The number of tokens that one search covers. */
const WINDOW_TOKENS = 10_000
const SAMPLE_EVENTS = 10
const IS_BLANK = `payloadType = "${BLANK_TYPE}" and payloadData = "" and length(metaData) = length("{}")`
const COLUMNS = `token, eventIdentifier, aggregateIdentifier, aggregateSequenceNumber, payloadType, payloadRevision, transformable, ${IS_BLANK} as isBlank`

/** Whose data is erased: the value of `--tag` with its key, or that of `--aggregate`. */
export interface Subject {
  readonly key: string | undefined
  readonly id: string
}

/** A matching event, without its content. */
export interface Match {
  readonly token: number
  readonly eventIdentifier: string
  readonly aggregateIdentifier: string
  readonly aggregateSequenceNumber: number
  readonly payloadType: string
  readonly payloadRevision: string
  /** False if it cannot be erased in the requested way. */
  readonly transformable: boolean
  /** Whether it has been erased before. */
  readonly isBlank: boolean
}

/** The matching events. It holds little more than one number per event, so that millions fit. */
export class Selection {
  /** The events to erase, in ascending order. */
  readonly tokens: number[] = []
  readonly sample: Match[] = []
  readonly countsByVersion = new Map<string, { type: string; revision: string; count: number }>()
  /** The lowest matching sequence number of each aggregate. Snapshots from there on may hold what is erased. */
  readonly aggregates = new Map<string, number>()
  readonly erasedTokens: number[] = []
  /** The events that cannot be erased. */
  readonly skippedTokens: number[] = []

  get allTokens(): number[] {
    return [...this.tokens, ...this.erasedTokens, ...this.skippedTokens].sort((a, b) => a - b)
  }

  add(match: Match): void {
    const { aggregateIdentifier, payloadType: type, payloadRevision: revision } = match
    if (!match.transformable) {
      this.skippedTokens.push(match.token)
      return
    }
    if (aggregateIdentifier !== '' && !this.aggregates.has(aggregateIdentifier))
      this.aggregates.set(aggregateIdentifier, match.aggregateSequenceNumber)
    if (match.isBlank) {
      this.erasedTokens.push(match.token)
      return
    }
    this.tokens.push(match.token)
    const key = JSON.stringify([type, revision])
    this.countsByVersion.set(key, { type, revision, count: (this.countsByVersion.get(key)?.count ?? 0) + 1 })
    if (this.sample.length < SAMPLE_EVENTS) this.sample.push(match)
  }
}

/** Throws unless `query` consists of conditions. A stage such as `limit` would apply to each window, and a time window would move. */
export async function checkConditions(query: string): Promise<void> {
  const { compileSelection } = await import('../search/language/index.js')
  compileSelection({ filter: query, paths: [] })
}

/**
 * Searches a context one window of tokens at a time. A search silently keeps only its newest rows, and ends without an error at its time
 * limit. Here the row limit is the size of the window, so no row is dropped, and a search that does not report its completion fails.
 */
export class Scanner {
  #windowTokens = WINDOW_TOKENS

  private constructor(
    private readonly client: Client,
    private readonly progress: Progress,
    /** The token of the oldest event that retention has not deleted. */
    readonly firstToken: number,
    /** The head when the scanner was created. Its searches cover at least the events before it. */
    private readonly initialHead: number,
    /** Set if the events before it have been searched already. */
    private readonly resumeToken?: number
  ) {}

  static async open(client: Client, progress: Progress): Promise<Scanner> {
    const [first] = await responsesOf(client.call(GetFirstToken, [{}]))
    return new Scanner(client, progress, Math.max(0, first!.token), await client.events.head())
  }

  /** Returns a scanner of the events that have been appended since this one was created, such as scheduled events that fell due. */
  async resume(): Promise<Scanner> {
    const { client, progress, firstToken, initialHead } = this
    return new Scanner(client, progress, firstToken, await client.events.head(), initialHead)
  }

  /** Selects the stored events that meet the conditions. */
  async selectMatching(conditions: string, adjust = (match: Match) => match): Promise<Selection> {
    const selection = new Selection()
    const head = await this.client.events.head()
    for (let from = this.resumeToken ?? this.firstToken; from < head;) {
      const { matches, end } = await this.#search(from, head, conditions)
      for (const match of matches) selection.add(adjust(match))
      from = end
    }
    return selection
  }

  /** Returns the tokens of the first events with a tag, from the tag index. */
  async findTagged(key: string, value: string, countMax = Number.POSITIVE_INFINITY): Promise<number[]> {
    const tokens: number[] = []
    for await (const { position } of this.client.events.source([{ tags: { [key]: value } }], {
      from: this.resumeToken ?? this.firstToken
    })) {
      this.progress.update(tokens.push(position))
      if (tokens.length === countMax) break
    }
    return tokens
  }

  /**
   * Selects an aggregate's events. Reading an aggregate does not reveal tokens, so they are searched for. The timestamp of the next missing
   * event tells where to continue, so that most of a large context is skipped.
   */
  async selectAggregate(id: string): Promise<Selection> {
    const missing = this.resumeToken === undefined ? await this.#readAggregate(id) : undefined
    const selection = new Selection()
    const head = await this.client.events.head()
    // The line break prevents a trailing backslash in the id from escaping the closing quote.
    const quoted = `"${id.replaceAll('"', '\\"')}"\n`
    // In a DCB context, a tag of any key can make an event part of the aggregate.
    const conditions = `aggregateIdentifier = ${quoted} or contains(concat(tags, ",") + ",", "=" + ${quoted} + ",")`
    // An event of another aggregate belongs to this one only through a tag.
    const adjust = (match: Match) =>
      match.aggregateIdentifier === id ? match : { ...match, transformable: false }
    if (missing === undefined) return this.selectMatching(conditions, adjust)
    for (let from = this.firstToken; missing.size > 0;) {
      const [instant] = missing.values()
      const [at] = await responsesOf(this.client.call(GetTokenAt, [{ instant: instant! }]))
      from = Math.max(from, at!.token)
      if (from >= head)
        throw new Error(
          `${missing.size} events of aggregate ${id} were not found by a search, so nothing was changed. Select them with conditions instead`
        )
      const { matches, end } = await this.#search(from, head, conditions)
      for (const match of matches) {
        const { aggregateIdentifier, aggregateSequenceNumber, eventIdentifier, token } = match
        const isOwn = aggregateIdentifier === id
        if (!missing.delete(`${isOwn ? aggregateSequenceNumber : token} ${eventIdentifier}`)) continue
        selection.add(adjust(match))
      }
      from = end
    }
    return selection
  }

  /** Returns the timestamps of an aggregate's events by sequence number and identifier, or undefined if retention has deleted some. */
  async #readAggregate(id: string): Promise<Map<string, number> | undefined> {
    const timestamps = new Map<string, number>()
    try {
      for await (const event of this.client.events.aggregate(id))
        timestamps.set(`${event.aggregate.sequence} ${event.id}`, event.timestamp)
    } catch (error) {
      if (this.firstToken > 0 && error instanceof MyelinError && error.code === 'AXONIQ-9000')
        return undefined
      throw error
    }
    return timestamps
  }

  /** Searches the window that starts at `from`. Returns its matches in order, and the token after it. */
  async #search(from: number, head: number, conditions: string): Promise<{ matches: Match[]; end: number }> {
    this.progress.update(from - this.firstToken, head - this.firstToken)
    const size = this.#windowTokens
    const end = Math.min(head, from + size)
    // Before the conditions, `limit` also keeps the server from reading by aggregate, which would report sequence numbers as tokens.
    const query = `token >= ${from} and token < ${end} | limit(${size}) | ${conditions}\n| select(${COLUMNS})`
    const matches: Match[] = []
    try {
      for await (const { data } of this.client.call(QueryEvents, [{ query, numberOfPermits: size + 2 }])) {
        if (data?.$case === 'filesCompleted')
          return { matches: matches.sort((a, b) => a.token - b.token), end }
        // A row without values removes an event that did not match.
        if (data?.$case === 'row' && 'token' in data.value.values) matches.push(toMatch(data.value.values))
      }
    } catch (error) {
      if (size === 1 || !(error as Error).message.includes('myelin.search.rows-max')) throw error
      this.#windowTokens = Math.floor(size / 2)
      return this.#search(from, head, conditions)
    }
    throw new Error(
      `The search of tokens ${from} to ${end - 1} did not finish, so nothing was changed. Simplify the conditions, or raise axoniq.axonserver.query.timeout`
    )
  }
}

function toMatch(values: Record<string, QueryValue>): Match {
  return Object.fromEntries(
    Object.entries(values).map(([name, { data }]) => [name, data?.value])
  ) as unknown as Match
}
