import { crc32 } from 'node:zlib'
import { type Reservation, unlimitedReservation } from '../../../kernel/index.js'
import type { EventRun } from '../../../storage/index.js'
import {
  canIdentifyAggregate,
  FieldReader,
  MapEntries,
  TaggedTag,
  typedMapLookup
} from '../../../wire/index.js'
import {
  asClassicEvent,
  isTagged,
  readStoredType,
  withoutFormatByte
} from '../../core/append/stored-event.js'
import { invalidRequestError, quoteTruncated } from './stream-errors.js'
import type {
  EventSelector,
  PayloadPath,
  SelectedRun,
  Selection,
  SelectionRequest,
  SelectionResult
} from './stream-options.js'
import type { StreamDefinition } from './stream-record.js'
import { typesOf } from './type-filter.js'

/** Sentinel hash for an event that the filter excludes. */
export const NO_SEGMENT = -1
/**
 * Sentinel hash for an event whose sequence key could not be read in time. The event goes to every segment. Guessing a segment could lose
 * the event, because a later attempt may read the key and choose a different segment.
 */
export const ALL_SEGMENTS = -2

const CACHED_RUNS_MAX = 64
const CACHED_BYTES_MAX = 36 * 1024

/** Consecutive events of a stream. */
export interface FeedRun extends EventRun {
  /** Set if the `partitionTask` has read them. Each event is then an `Event` of event.proto, or empty if the filter excludes it. */
  readonly hashes?: readonly number[] | undefined
}

type Requester = Omit<SelectionRequest, 'selection'>

/** Applies a stream's filter and sequencing policy to events. The resulting hash of each event determines its segment. */
export class EventPartitioner {
  /** Called for each event whose filter or path evaluation exceeded its limits. Such an event is still delivered. */
  onUndecided: ((token: number) => void) | undefined
  readonly #policy: SequencingPolicy
  readonly #selection: Selection
  /** Set if the filter only lists types. */
  readonly #types: ReadonlySet<string> | undefined
  /** Undefined unless the stream has another kind of filter, or payload paths. */
  readonly #selector: EventSelector | undefined
  /** Caches recent results. Segments often read the same events shortly after each other, and need not evaluate them again. */
  readonly #cache: { readonly firstToken: number; readonly hashes: readonly number[] }[] = []
  /** The size of the cache. It is charged to the first client that has read events. */
  #memory: Reservation | undefined
  #isClosed = false

  /** Throws AXONIQ-2311 if the definition is invalid or this node does not support it. */
  constructor({ policy, parameters, filter }: StreamDefinition, selector: EventSelector | undefined) {
    this.#policy = createSequencingPolicy(policy, parameters)
    this.#selection = { filter, paths: this.#policy.paths }
    this.#types = typesOf(filter)
    if ((filter.trim() === '' || this.#types !== undefined) && this.#policy.paths.length === 0) return
    if (selector === undefined)
      throw invalidRequestError(
        'PropertySequencingPolicy, and filters other than a list of types, require the "search" plugin. Add it to myelin.plugins on every node'
      )
    this.#selector = selector
  }

  /** Whether events have to wait for an evaluator process. */
  get needsEvaluator(): boolean {
    return this.#selector !== undefined
  }

  /** Whether the sequence key of an event may come from its tags. */
  get usesTags(): boolean {
    return this.#policy.hashOfTags !== undefined
  }

  /** Returns the hash that an event would have with the tags of a `TaggedEvent`. `hash` is the one that it has. */
  rehash(stored: Buffer, token: number, hash: number, tags: Buffer): number {
    const { hashOfTags, paths } = this.#policy
    // A key from the payload takes precedence over the tags.
    if (hashOfTags === undefined || (paths.length > 0 && hash !== this.#hashOf(stored, token, true)))
      return hash
    return hashOfTags(tags)
  }

  /** Rejects with AXONIQ-2511 if the filter or a path cannot be parsed. */
  async check(requester: Requester): Promise<void> {
    await this.#selector?.check({ ...requester, selection: this.#selection })
  }

  /**
   * Calls `read` for the events from `fromToken` on, and returns them with the sequence key hashes of a prefix. The prefix has at least one
   * event, unless there are none.
   */
  async hashEvents(
    fromToken: number,
    read: () => Promise<FeedRun>,
    requester: Requester
  ): Promise<{ run: EventRun; hashes: readonly number[] }> {
    if (this.#selector === undefined || this.#cached(fromToken, 1) !== undefined) {
      const run = await read()
      const hashes = run.hashes ?? this.#cached(run.firstToken, run.events.length)
      if (hashes !== undefined) return { run, hashes }
      if (this.#selector === undefined)
        return this.#hashRun({ run, results: run.events.map(() => true) }, requester)
    }
    return this.#hashRun(
      await this.#selector.select({ ...requester, selection: this.#selection }, read),
      requester
    )
  }

  /** Releases the cache. */
  close(): void {
    this.#isClosed = true
    this.#cache.length = 0
    this.#memory?.close()
  }

  #cached(token: number, countMax: number): readonly number[] | undefined {
    for (const { firstToken, hashes } of this.#cache) {
      const offset = token - firstToken
      if (offset >= 0 && offset < hashes.length) return hashes.slice(offset, offset + countMax)
    }
    return undefined
  }

  #hashRun(
    { run, results }: SelectedRun,
    { memory }: Requester
  ): { run: EventRun; hashes: readonly number[] } {
    const { firstToken, events } = run
    const hashes = results.map((result, i) => this.#hashOf(events[i]!, firstToken + i, result))
    if (this.#isClosed) return { run, hashes }
    this.#memory ??= memory?.fork() ?? unlimitedReservation()
    if (this.#memory.tryCharge(cachedBytesOf(hashes))) this.#cache.push({ firstToken, hashes })
    while (this.#cache.length > CACHED_RUNS_MAX || this.#memory.amount > CACHED_BYTES_MAX)
      this.#memory.release(cachedBytesOf(this.#cache.shift()!.hashes))
    return { run, hashes }
  }

  #hashOf(stored: Buffer, token: number, result: SelectionResult | 'undecided'): number {
    if (result === false) return NO_SEGMENT
    if (typeof result === 'number') return result
    if (result === 'undecided') {
      this.onUndecided?.(token)
      if (this.#policy.paths.length > 0) return ALL_SEGMENTS
    }
    if (!isListed(this.#types, stored)) return NO_SEGMENT
    return this.#policy.hashOf(asClassicEvent(stored, token), token, stored)
  }
}

/** Returns whether the stored event in `[start, end)` has one of the types, or there is no such list. */
export function isListed(
  types: ReadonlySet<string> | undefined,
  bytes: Buffer,
  start = 0,
  end = bytes.length
): boolean {
  return types === undefined || types.has(readStoredType(bytes, start, end))
}

/** Returns the hash of one event's sequence key, or undefined if the event is gone or has no key. `read` returns the events from there on. */
export async function readKeyHash(
  definition: StreamDefinition,
  selector: EventSelector | undefined,
  token: number,
  read: () => Promise<EventRun>,
  requester: Requester
): Promise<number | undefined> {
  const partitioner = new EventPartitioner({ ...definition, filter: '' }, selector)
  // It is used once, and needs no cache.
  partitioner.close()
  const readOne = async () => {
    const run = await read()
    return { ...run, events: run.events.slice(0, 1) }
  }
  const { run, hashes } = await partitioner.hashEvents(token, readOne, requester)
  return run.firstToken === token && hashes[0]! >= 0 ? hashes[0] : undefined
}

function cachedBytesOf(hashes: readonly number[]): number {
  return 96 + 8 * hashes.length
}

/** Returns the CRC-32 of an `Event`'s sequence key. Stored positions depend on the result, so it must never change. */
type HashFunction = (event: Buffer, token: number, stored: Buffer) => number

/** Determines which events must be handled in order: those with the same sequence key. */
export interface SequencingPolicy {
  readonly paths: readonly PayloadPath[]
  /** The fallback hash function. It is used if none of the `paths` finds a value in the event. */
  readonly hashOf: HashFunction
  /** Set if `hashOf` depends only on the event's tags. It takes a `TaggedEvent`. */
  readonly hashOfTags?: (tagged: Buffer) => number
}

export const BY_PROPERTY = 'PropertySequencingPolicy'
export const BY_TAG = 'TagSequencingPolicy'
export const BY_AGGREGATE = 'SequentialPerAggregatePolicy'
/** Fields of `Event` in event.proto. The first three constants are protobuf tags, and the last is a field number. */
export const IDENTIFIER_TAG = 10
const AGGREGATE_TAG = 18
const AGGREGATE_TYPE_TAG = 34
const META_DATA_FIELD = 7

type PolicyFactory = (parameters: readonly string[]) => Omit<SequencingPolicy, 'paths'>

const POLICIES = new Map<string, PolicyFactory>([
  [BY_AGGREGATE, () => ({ hashOf: byAggregate })],
  [BY_TAG, byTag],
  ['MetaDataSequencingPolicy', keys => ({ hashOf: byMetaData(keys) })],
  ['MetadataSequencingPolicy', keys => ({ hashOf: byMetaData(keys) })],
  ['SequentialPolicy', () => ({ hashOf: () => 0 })],
  ['FullConcurrencyPolicy', () => ({ hashOf: byEvent })]
])

/** Creates the named policy, by default SequentialPerAggregatePolicy. Throws AXONIQ-2311 for an unknown name or invalid parameters. */
export function createSequencingPolicy(name: string, parameters: readonly string[]): SequencingPolicy {
  if (name === BY_PROPERTY) return byProperty(parameters)
  return { paths: [], ...policyNamed(name)(parameters) }
}

function policyNamed(name: string): PolicyFactory {
  const policy = POLICIES.get(name || BY_AGGREGATE)
  if (policy !== undefined) return policy
  throw invalidRequestError(
    `Unknown sequencing policy ${quoteTruncated(name)}. Use one of ${[...POLICIES.keys(), BY_PROPERTY].join(', ')}`
  )
}

/** Parameters come in groups of four. Only the last group's fallback policy is used, and any remaining values are its parameters. */
function byProperty(parameters: readonly string[]): SequencingPolicy {
  const paths: PayloadPath[] = []
  for (let next = 4; ; next += 4) {
    const [formatName = '', payloadType, path, fallback = ''] = parameters.slice(next - 4, next)
    const format = formatOf(formatName)
    if (format === undefined || !payloadType || !path)
      throw invalidRequestError(
        `${BY_PROPERTY} requires groups of four parameters: JSON or XML, a payload type, a JSONPath or XPath, and a fallback policy for all other events`
      )
    paths.push({ format, payloadType, path })
    if (fallback === BY_PROPERTY) continue
    const policy = policyNamed(fallback)
    if (formatOf(parameters[next] ?? '') === undefined) return { paths, ...policy(parameters.slice(next)) }
  }
}

function formatOf(formatName: string): PayloadPath['format'] | undefined {
  return (['JSON', 'XML'] as const).find(format => format === formatName.toUpperCase())
}

/** The sequence key has one line per metadata key. It is built from the event's entries, because a policy may list thousands of keys. */
function byMetaData(parameters: readonly string[]): HashFunction {
  if (parameters.length === 0)
    throw invalidRequestError('MetaDataSequencingPolicy requires at least one metadata key as a parameter')
  const lines = new Map([...new Set(parameters)].map((key, line) => [key, line]))
  const entriesOf = typedMapLookup(META_DATA_FIELD, [...lines.keys()])
  return event => {
    const entries = [...entriesOf(event)]
      .map(([key, value]) => ({ line: lines.get(key)!, value }))
      .sort((a, b) => a.line - b.line)
    let text = ''
    let lastLine = 0
    for (const { line, value } of entries) {
      text += '\n'.repeat(line - lastLine) + (value ?? '')
      lastLine = line
    }
    return crc32(text + '\n'.repeat(lines.size - 1 - lastLine))
  }
}

/** The sequence key is the value of the first listed tag that the event has. An aggregate counts as a tag. Other events share one key. */
function byTag(keys: readonly string[]): ReturnType<PolicyFactory> {
  if (keys.length === 0 || keys.includes(''))
    throw invalidRequestError(`${BY_TAG} requires at least one tag key as a parameter, and none may be empty`)
  const ranks = new Map([...new Set(keys)].map((key, rank) => [key, rank]))
  const lengths = new Set(keys.map(key => Buffer.byteLength(key)))
  const hashOfTags = (tagged: Buffer) => {
    let best: { rank: number; value: Buffer } | undefined
    for (const tags = new MapEntries(tagged, TaggedTag.tag); tags.next();) {
      const { keyStart, keyEnd } = tags
      const rank = lengths.has(keyEnd - keyStart)
        ? ranks.get(tagged.toString('utf8', keyStart, keyEnd))
        : undefined
      if (rank === undefined || !canIdentifyAggregate(tagged, tags)) continue
      const value = tagged.subarray(tags.valueStart, tags.valueEnd)
      if (best === undefined || (rank - best.rank || value.compare(best.value)) < 0) best = { rank, value }
    }
    return best === undefined ? 0 : crc32(best.value)
  }
  const hashOf: HashFunction = (event, _, stored) =>
    isTagged(stored) ? hashOfTags(withoutFormatByte(stored)) : hashOfAggregate(event, ranks)
  return { hashOf, hashOfTags }
}

/** Returns the hash of an event's aggregate id if the aggregate has one of these types, and otherwise 0. */
function hashOfAggregate(event: Buffer, types: ReadonlyMap<string, unknown>): number {
  const reader = new FieldReader(event)
  let type = ''
  let id: Buffer | undefined
  for (let tag = reader.next(); tag !== 0; tag = reader.next()) {
    if (tag === AGGREGATE_TYPE_TAG) type = reader.recurringString(false)
    else if (tag === AGGREGATE_TAG) id = reader.view()
    else reader.skip(tag)
  }
  return id !== undefined && types.has(type) ? crc32(id) : 0
}

function byAggregate(event: Buffer, token: number): number {
  return hashOfField(event, AGGREGATE_TAG) ?? byEvent(event, token)
}

function byEvent(event: Buffer, token: number): number {
  return hashOfField(event, IDENTIFIER_TAG) ?? crc32(String(token))
}

function hashOfField(event: Buffer, tag: number): number | undefined {
  const reader = new FieldReader(event)
  const value = reader.find(tag) ? reader.view() : undefined
  return value?.length ? crc32(value) : undefined
}
