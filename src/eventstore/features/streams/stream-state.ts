import type { CommittedEntry } from '../../../consensus/index.js'
import { yieldToEventLoop } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState, StateServices } from '../../core/feature.js'
import { bucketForContext } from '../../core/state/keys.js'
import { HEAD, rememberOptions } from './explicit-options.js'
import { changeParked, parkEvent, type Skip } from './parked-events.js'
import { DELETED_TEXT, ERASED_TEXT } from './retained-text.js'
import { invalidRequestError, unknownStreamError } from './stream-errors.js'
import {
  OWNER_FEATURE_VERSION,
  resetStream,
  resizeStream,
  type SegmentProgress,
  STALL_FEATURE_VERSION,
  type StreamDefinition,
  type StreamRecord,
  withErrorsReplaced,
  withPause,
  withProgress
} from './stream-record.js'
import { unionOf, withoutType } from './type-filter.js'

/** The log entry kind for persistent streams. Its body is a `StreamChange` as JSON. */
export const StreamEntry = { change: 40 } as const

/** The state store key kinds for streams. Suffix: stream id. Value: JSON. Positions change constantly, so they have their own key. */
export const StreamKeyKind = { record: 0x74, positions: 0x75 } as const

/** Other contexts are served while one is being opened, so records are loaded a few at a time. */
const RECORDS_PER_PAGE = 16

/** A change to a persistent stream. Stored as JSON in log entries. */
export type StreamChange = { readonly id: string } & (
  | {
      readonly kind: 'create'
      readonly definition: StreamDefinition
      readonly segments: number
      readonly position: number
      /** The proposer's limit on the number of streams, so that replicas with different settings reach the same result. */
      readonly streamsMax: number
    }
  | { readonly kind: 'update'; readonly name: string; readonly segments: number }
  | { readonly kind: 'reset'; readonly position: number; readonly isHead?: boolean }
  | {
      readonly kind: 'progress'
      readonly progress: readonly SegmentProgress[]
      readonly abandonedSinceMs?: number
    }
  | ({ readonly kind: 'skip' } & Skip)
  | { readonly kind: 'retry' | 'discard'; readonly token: number }
  | { readonly kind: 'pause'; readonly isPaused: boolean }
  | { readonly kind: 'assign'; readonly owner: string }
  | { readonly kind: 'keepOrder' }
  | { readonly kind: 'addTypes'; readonly filter: string }
  | { readonly kind: 'removeType'; readonly type: string }
  | ({ readonly kind: 'split'; readonly segments: number } & Pick<StreamDefinition, 'policy' | 'parameters'>)
  | { readonly kind: 'delete' }
)

/** Holds a context's persistent streams in memory. The checkpoint value is the newest generation number, if there has been one. */
export class StreamState implements FeatureState<number | undefined> {
  readonly records = new Map<string, StreamRecord>()
  /** Called from `apply` after any change of a stream other than progress. */
  onChanged: ((id: string) => void) | undefined
  /** Called after an erasure has removed the stored error texts. */
  onErased: (() => void) | undefined

  private constructor(
    readonly context: StateServices,
    private generation: number
  ) {}

  static async open(context: StateServices, generation = 0): Promise<StreamState> {
    const state = new StreamState(context, generation)
    if (generation === 0) return state
    for (let gte: Buffer | undefined = Buffer.alloc(0); gte !== undefined;) gte = await state.#loadPage(gte)
    return state
  }

  /** Loads some records, starting at the id `gte`. Returns where the next page starts, or undefined after the last page. */
  async #loadPage(gte: Buffer): Promise<Buffer | undefined> {
    const { overlay, options } = this.context
    const range = { gte, limit: RECORDS_PER_PAGE }
    const records = await overlay.range(this.#bucket('record'), range)
    const positions = await overlay.range(this.#bucket('positions'), range)
    for (const [i, { value }] of records.entries()) {
      const record: StreamRecord = {
        ...JSON.parse(`${value}`),
        positions: JSON.parse(`${positions[i]!.value}`)
      }
      this.records.set(record.id, record)
    }
    if (records.length < RECORDS_PER_PAGE) return undefined
    await yieldToEventLoop(options.clock)
    return Buffer.concat([records.at(-1)!.suffix, Buffer.of(0)])
  }

  prepare(): undefined {}

  /** Applies a change. Returns false for a `create` of an existing stream, and for a `delete` or `progress` of an unknown stream. */
  apply({ storedAtMs }: EntryHeader, entry: CommittedEntry): boolean | ServerError {
    const change: StreamChange = JSON.parse(entryBody(entry.data).toString())
    const before = this.records.get(change.id)
    if (change.kind === 'create') return before === undefined && this.#create(change)
    if (before === undefined)
      return change.kind === 'delete' || change.kind === 'progress'
        ? false
        : unknownStreamError(this.context.options.name, change.id)
    if (change.kind === 'delete') this.#delete(change.id)
    else {
      const changed = this.#changed(before, change, storedAtMs)
      if (changed instanceof ServerError) return changed
      this.#put(changed, before)
    }
    if (change.kind !== 'progress') this.onChanged?.(change.id)
    return true
  }

  save(): number | undefined {
    return this.generation === 0 ? undefined : this.generation
  }

  /** Removes all error texts, because any of them may quote the erased content. */
  contentErased(): void {
    this.#replaceErrors(Number.POSITIVE_INFINITY, ERASED_TEXT)
    this.onErased?.()
  }

  eventsDeleted(): void {
    this.#replaceErrors(this.context.segments.firstToken, DELETED_TEXT)
  }

  #replaceErrors(beforeToken: number, text: string): void {
    // Earlier feature versions keep the texts, and a replay must reach the same state.
    if (this.context.featureVersion < STALL_FEATURE_VERSION) return
    for (const record of this.records.values()) {
      const changed = withErrorsReplaced(record, beforeToken, text)
      if (changed !== record) this.#put(changed, record)
    }
  }

  #create(change: Extract<StreamChange, { kind: 'create' }>): true | ServerError {
    const { id, definition, segments, position, streamsMax } = change
    if (this.records.size >= streamsMax)
      return new ServerError(
        'AXONIQ-2311',
        `Context ${this.context.options.name} may have at most ${streamsMax} persistent streams. Raise myelin.streams.streams-max, or delete a stream that is no longer used`
      )
    const positions = Array<number>(segments).fill(position)
    this.#put({ id, definition, generation: ++this.generation, positions, earlier: [], errors: {} })
    this.onChanged?.(id)
    return true
  }

  #changed(
    record: StreamRecord,
    change: Exclude<StreamChange, { kind: 'create' | 'delete' }>,
    nowMs: number
  ): StreamRecord | ServerError {
    if (change.kind === 'progress') {
      const { progress, abandonedSinceMs } = change
      return withProgress(abandonedSinceMs === undefined ? record : { ...record, abandonedSinceMs }, progress)
    }
    if (change.kind === 'skip') {
      const hasShares = this.context.featureVersion >= OWNER_FEATURE_VERSION
      return parkEvent(record, change, { nowMs, records: [...this.records.values()], hasShares })
    }
    if (change.kind === 'assign')
      return { ...record, definition: { ...record.definition, owner: change.owner, ownerSetBy: 'manager' } }
    if (change.kind === 'keepOrder')
      return { ...record, definition: { ...record.definition, keepsOrder: true } }
    if (change.kind === 'addTypes')
      return this.#refilter(record, unionOf(record.definition.filter, change.filter))
    if (change.kind === 'removeType')
      return this.#refilter(record, withoutType(record.definition.filter, change.type))
    if (change.kind === 'pause') return withPause(record, change.isPaused, nowMs)
    if (change.kind === 'split') return this.#split(this.#remember(record), change)
    if (change.kind === 'reset') {
      const lastToken = this.context.segments.nextToken - 1
      const remembered = this.#remember(record, change.isHead ? HEAD : change.position + 1)
      return resetStream(remembered, { position: change.position, generation: ++this.generation, lastToken })
    }
    if (change.kind !== 'update') return changeParked(record, change)
    const { name, segments } = change
    const named = name === '' ? record : { ...record, definition: { ...record.definition, name } }
    return segments === 0 || segments === record.positions.length
      ? named
      : resizeStream(this.#remember(named), segments, ++this.generation)
  }

  #remember(record: StreamRecord, ...starts: number[]): StreamRecord {
    return this.context.featureVersion < STALL_FEATURE_VERSION ? record : rememberOptions(record, starts)
  }

  /** Like a resize, this ends all leases, and the new generation skips what the old one has handled. */
  #refilter(record: StreamRecord, filter: string | undefined): StreamRecord {
    if (filter === undefined || filter === record.definition.filter) return record
    const definition = { ...record.definition, filter }
    return resizeStream({ ...record, definition }, record.positions.length, ++this.generation)
  }

  #split(record: StreamRecord, { segments, policy, parameters }: Extract<StreamChange, { kind: 'split' }>) {
    if (record.definition.isProjection)
      return invalidRequestError('The stream is a projection. Set its policy in a new version of it')
    if (record.positions.length > 1)
      return invalidRequestError(
        'Only a stream with one segment can change its sequencing policy. Resize it to 1 first'
      )
    if (record.parked?.some(({ keyHash }) => keyHash !== undefined))
      return invalidRequestError(
        'The stream has parked events, whose order depends on its sequencing policy. Retry or discard them first'
      )
    // The positions of several segments mean nothing under another policy, and would make the stream skip unhandled events.
    const earlier = record.earlier.filter(({ positions }) => positions.length === 1)
    const definition = { ...record.definition, policy, parameters }
    return resizeStream({ ...record, definition, earlier }, segments, ++this.generation)
  }

  #put(record: StreamRecord, before?: StreamRecord): void {
    // Replicas must store the same bytes, but the order in which the optional members were added depends on when each was restarted.
    const { positions, stalls, parked, abandonedSinceMs, isPaused, discarded, ...required } = record
    const rest = { ...required, stalls, parked, abandonedSinceMs, isPaused, discarded }
    const write = (key: keyof typeof StreamKeyKind, value: object) =>
      this.context.overlay.put(this.#bucket(key), Buffer.from(record.id), Buffer.from(JSON.stringify(value)))
    // Without undefined members, the record equals the one that a restart loads.
    const defined = Object.entries(rest).filter(([, value]) => value !== undefined)
    this.records.set(record.id, { ...required, ...Object.fromEntries(defined), positions })
    write('positions', positions)
    if (Object.entries(rest).some(([field, value]) => value !== before?.[field as keyof StreamRecord]))
      write('record', rest)
  }

  #delete(id: string): void {
    this.records.delete(id)
    for (const key of ['record', 'positions'] as const)
      this.context.overlay.delete(this.#bucket(key), Buffer.from(id))
  }

  #bucket(key: keyof typeof StreamKeyKind): Buffer {
    return bucketForContext(StreamKeyKind[key], this.context.keySpace)
  }
}
