import { isDeepStrictEqual } from 'node:util'
import { shareOf, token } from '../../../kernel/index.js'
import type {
  InitializationProperties,
  ResetStreamConfiguration
} from '../../../wire/generated/persistent-streams.js'
import type {
  ChangeStreamRequest,
  GetProgressResponse,
  SplitStream
} from '../../../wire/generated/stream-control.js'
import { pluginId, ServerError } from '../../../wire/index.js'
import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature, throwIfServerError } from '../../core/feature.js'
import type { ContextPlugins } from '../../core/interceptor-fence.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { DeliveryManager } from './delivery-manager.js'
import { BY_AGGREGATE, BY_PROPERTY, BY_TAG, EventPartitioner, readKeyHash } from './event-partitioner.js'
import { HEAD } from './explicit-options.js'
import { FeedReader } from './feed-reader.js'
import { ParkedQueue } from './parked-queue.js'
import { ProgressMonitor } from './progress-monitor.js'
import type { TagChangeLog } from './retagged-events.js'
import { cutStreams } from './stream-cut.js'
import { invalidRequestError, quoteTruncated } from './stream-errors.js'
import type { SelectionRequest, StreamOptions } from './stream-options.js'
import { checkOwner, ownershipOf, RESERVED_PREFIX, type StreamCaller } from './stream-ownership.js'
import {
  OWNER_FEATURE_VERSION,
  RETRY_FEATURE_VERSION,
  STALL_FEATURE_VERSION,
  type StreamDefinition,
  type StreamRecord
} from './stream-record.js'
import { type StreamChange, StreamEntry, StreamKeyKind, StreamState } from './stream-state.js'
import type {
  ParkedStatus,
  PersistentStreamSummary,
  SegmentStatus,
  StreamProgress
} from './stream-summary.js'
import { unionOf, withoutType } from './type-filter.js'

const NAME_LENGTH_MAX = 500
const DEFINITION_BYTES_MAX = 32_768
const PARAMETERS_MAX = 1000

/** A client that opens or creates a stream. */
export interface StreamClient extends StreamCaller, Pick<SelectionRequest, 'memory'> {
  /** Whom the caller creates the stream for, if not for itself. An empty owner leaves the stream unassigned. */
  readonly owner?: string | undefined
  /** Set if the caller keeps its positions in a database. */
  readonly isProjection?: boolean
  /** Set if the caller adds its types to those of an existing stream. */
  readonly addsTypes?: boolean | undefined
  /** Set if the caller's options are checked. An import, in contrast, starts a stream where the application has left off. */
  readonly isStrict?: boolean
}

export interface StreamDeps {
  readonly options: StreamOptions
  readonly plugins: { readonly plugins: ContextPlugins }
  readonly dcb: { readonly tags: TagChangeLog }
}

/** Implements PersistentStreamService. Invalid input fails with AXONIQ-2311, and an unparsable filter or path with AXONIQ-2511. */
export class StreamApi {
  /** Delivers the streams to their clients while this node is the leader. */
  readonly deliveries: DeliveryManager
  readonly monitor: ProgressMonitor
  readonly options: StreamOptions

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<StreamState>,
    deps: StreamDeps
  ) {
    this.options = deps.options
    this.deliveries = new DeliveryManager(store, state, deps.options, deps.dcb.tags, change =>
      this.propose(change)
    )
    this.monitor = new ProgressMonitor(store, this.deliveries, record =>
      isPaused(record, deps.plugins.plugins)
    )
  }

  /** The replicated state of all streams, without a read barrier. */
  get records(): ReadonlyMap<string, StreamRecord> {
    return this.state.current.records
  }

  /** Resolves once this node has caught up with all stream changes. */
  async ready(): Promise<void> {
    await this.store.caughtUp()
  }

  /** Creates a stream. Returns false, and changes nothing, if it already exists. */
  async create(
    id: string,
    properties: InitializationProperties,
    creator: StreamClient = { caller: '' }
  ): Promise<boolean> {
    const { caller, memory, kind, owner = caller, isStrict, isProjection } = creator
    if (owner !== caller && owner !== '') checkOwnerId(owner)
    const { segments, initialPosition, sequencingPolicy, filter, streamName } = properties
    const initial = { segments, ...(isStrict && { from: initialPosition }) }
    const definition = {
      name: streamName || id,
      policy: sequencingPolicy?.policyName ?? '',
      parameters: sequencingPolicy?.parameter ?? [],
      filter,
      ...(this.store.featureVersion >= STALL_FEATURE_VERSION && { initial }),
      ...ownershipOf(creator, owner),
      ...(isProjection && { isProjection })
    }
    if (isProjection) await this.#requireProjections()
    await this.ready()
    const existing = this.state.current.records.get(id)
    if (existing !== undefined) {
      if (!creator.addsTypes) this.#warnIfDifferent(id, existing.definition, definition)
      return false
    }
    // Read the head first, so that events appended while the filter is being validated are included in the stream.
    const position = initialPosition === HEAD ? this.store.lastToken() : positionBefore(initialPosition)
    checkName('id', id)
    await this.#checkPartitioning(definition, segments, { caller, memory })
    const hasShare = owner === caller && (kind === 'reader' || kind === 'manager')
    const streamsMax = hasShare ? this.#streamsMaxFor(creator) : this.options.streamsMax
    const start = position >= 0 &&
      this.store.featureVersion >= RETRY_FEATURE_VERSION && { startedAfter: position }
    return this.#administer({
      kind: 'create',
      id,
      definition: { ...definition, ...start },
      segments,
      position,
      streamsMax
    })
  }

  /** Adds the types of a filter to those of a stream, from its present positions on. Both filters must be lists of types. */
  async addTypes(id: string, added: string): Promise<void> {
    const { definition } = this.records.get(id) ?? {}
    if (definition === undefined || definition.filter === added) return
    const filter = definition.isProjection ? undefined : unionOf(definition.filter, added)
    if (filter === undefined)
      throw invalidRequestError(
        `The persistent stream ${quoteTruncated(id)} already exists as a projection, or with a filter other than a list of types. Use another name`
      )
    if (filter === definition.filter) return
    checkDefinition({ ...definition, filter })
    await this.store.requireFeatureVersion(RETRY_FEATURE_VERSION, 'Adding a handler to a subscription')
    const progress = this.deliveries.get(id)?.progress
    progress?.reportSkipped()
    await progress?.flush()
    await this.#administer({ kind: 'addTypes', id, filter })
  }

  /** Makes the later events of a parked event's sequence key wait behind it. Does nothing until all nodes support that. */
  async keepOrder(id: string): Promise<void> {
    if (this.store.featureVersion >= RETRY_FEATURE_VERSION && !this.records.get(id)?.definition.keepsOrder)
      await this.propose({ kind: 'keepOrder', id })
  }

  /** Throws AXONIQ-1001 unless the caller may open a stream; see `checkOwner`. */
  checkAccess(id: string, caller: StreamCaller, filter?: string): void {
    checkOwner({ context: this.store.name, id, definition: this.records.get(id)?.definition }, caller, filter)
  }

  /**
   * Returns how many streams the context may have for a caller to create one for itself. A mere reader gets only half of what the others
   * leave free. The limit is checked when the entry is applied, so concurrent requests cannot exceed it.
   */
  #streamsMaxFor({ caller, kind }: StreamCaller): number {
    const { streamsMax } = this.options
    const records = [...this.state.current.records.values()]
    const others = records.filter(({ definition }) => definition.owner !== caller).length
    const share = kind === 'reader' ? Math.ceil((streamsMax - others) / 2) : shareOf(streamsMax, others)
    const allowed = Math.min(streamsMax, others + share)
    if (records.length < allowed || records.length >= streamsMax) return allowed
    throw invalidRequestError(
      `${caller} has used up its share of the ${streamsMax} persistent streams of context ${this.store.name}. Delete a stream or raise myelin.streams.streams-max`
    )
  }

  /** Renames or resizes a stream. An empty name or a segment count of 0 leaves that property unchanged. */
  async update(id: string, { name, segments }: { name: string; segments: number }): Promise<void> {
    if (name !== '') checkName('name', name)
    if (segments !== 0) this.#checkSegments(segments)
    await this.ready()
    const record = this.records.get(id)
    if (record?.positions.length === 1) this.#requirePolicy(record.definition, segments)
    await this.deliveries.get(id)?.progress.flush()
    await this.#administer({ kind: 'update', id, name, segments })
  }

  /** Moves all segments of a stream to the head, the tail, a position or a time. */
  async reset(id: string, target: ResetStreamConfiguration['type']): Promise<void> {
    if (target === undefined)
      throw invalidRequestError('A reset requires a target: head, tail, a time or a position')
    await this.ready()
    let position = -1
    if (target.$case === 'head') position = this.store.lastToken()
    else if (target.$case === 'position') position = positionBefore(target.value)
    else if (target.$case === 'datetime') position = positionBefore(await this.store.tokenAt(target.value))
    await this.#administer({ kind: 'reset', id, position, isHead: target.$case === 'head' })
  }

  /** Parks the event at which a segment is stuck; see `parkEvent`. If its batch has not been narrowed down, interrupts the batch and rejects. */
  async skip(
    id: string,
    segment: number,
    token: number,
    client: StreamClient = { caller: '' }
  ): Promise<void> {
    await this.#prepareControl(id)
    const { definition } = this.records.get(id) ?? {}
    const read = () => new FeedReader(this.deliveries).read(token, undefined)
    const keyHash = definition?.keepsOrder
      ? await readKeyHash(definition, this.options.selector, token, read, {
          context: this.store.name,
          ...client
        })
      : undefined
    const suspect = this.records.get(id)?.stalls?.[segment]?.suspect
    const delivery = this.deliveries.get(id)
    const lease = delivery?.leases.get(segment)
    if (suspect?.token === token && !suspect.isIsolated && lease && !lease.isolation) delivery!.revoke(lease)
    await this.#administer({ kind: 'skip', id, segment, token, parkedMax: this.options.parkedMax, keyHash })
  }

  /** Retries or discards parked events, or pauses or resumes a stream, or changes its policy, types or owner (StreamControl.ChangeStream). */
  async change(
    { streamId: id, change }: ChangeStreamRequest,
    client: StreamClient = { caller: '' }
  ): Promise<void> {
    if (change === undefined)
      throw invalidRequestError('A change is required: retry, discard, paused, split, owner or remove_type')
    if (change.$case === 'owner') return this.#assign(id, change.value)
    if (change.$case === 'removeType') return this.#removeType(id, change.value)
    await this.#prepareControl(id)
    if (change.$case === 'split') await this.#split(id, change.value, client)
    else if (change.$case === 'paused') await this.#administer({ kind: 'pause', id, isPaused: change.value })
    else await this.#administer({ kind: change.$case, id, token: change.value })
  }

  async #removeType(id: string, type: string): Promise<void> {
    await this.store.requireFeatureVersion(RETRY_FEATURE_VERSION, 'Removing a type from a stream')
    await this.#prepareControl(id)
    const definition = this.records.get(id)?.definition
    if (
      definition !== undefined &&
      (definition.isProjection || withoutType(definition.filter, type) === undefined)
    )
      throw invalidRequestError(
        `Nothing was changed. Only a subscription or process with several types can lose one, and ${quoteTruncated(id)} must have the type ${quoteTruncated(type)}; see "myelin streams"`
      )
    await this.#administer({ kind: 'removeType', id, type })
  }

  async #assign(id: string, owner: string): Promise<void> {
    checkOwnerId(owner)
    await this.store.requireFeatureVersion(OWNER_FEATURE_VERSION, 'Assigning a stream')
    await this.ready()
    await this.#administer({ kind: 'assign', id, owner })
    const error = new ServerError(
      'AXONIQ-1001',
      `The persistent stream ${quoteTruncated(id)} now belongs to ${owner}`
    )
    for (const consumer of this.deliveries.get(id)?.consumers ?? [])
      if (consumer.caller !== owner) consumer.end(error)
  }

  async #split(
    id: string,
    { segments, policy: [policy = '', ...parameters] }: SplitStream,
    client: StreamClient
  ) {
    const filter = this.records.get(id)?.definition.filter ?? ''
    await this.#checkPartitioning({ name: id, filter, policy, parameters }, segments, client)
    await this.#administer({ kind: 'split', id, segments, policy, parameters })
  }

  async #prepareControl(id: string): Promise<void> {
    await this.store.requireFeatureVersion(
      STALL_FEATURE_VERSION,
      'Parking, pausing and changing the policy of a stream'
    )
    await this.ready()
    await this.deliveries.get(id)?.progress.flush()
  }

  /** Implements StreamControl.GetProgress. */
  async progress(id: string, marker?: number): Promise<Omit<GetProgressResponse, 'formerNames'>> {
    await this.#requireProjections()
    await this.ready()
    const fromToken = marker === undefined ? 0 : await this.#firstParkedWith(id, marker - 1)
    const record = this.records.get(id)
    const segments = (record ? this.deliveries.positionsOf(record) : []).map((position, segment) => {
      const lease = this.deliveries.get(id)?.leaseOf(record!, segment)
      const markers =
        lease?.committedToken === undefined
          ? { marker: position + 1 }
          : { marker: lease.processedToken + 1, idleFrom: lease.committedToken + 1 }
      return { ...markers, clientId: lease?.consumer.clientId ?? '', error: record!.errors[segment] ?? '' }
    })
    const { isPaused = false, positions = [], discarded = [] } = record ?? {}
    const parked = record ? this.deliveries.parkedOf(record) : []
    const queue = new ParkedQueue({ parked, positions })
    const skipped = [
      ...parked.map(event => ({
        token: event.token,
        isDiscarded: false,
        isWaiting: event.token >= fromToken && queue.isWaiting(event),
        stopsSegment: event.stopsSegment === true,
        error: queue.get(queue.behind(event) ?? event.token)!.error
      })),
      ...discarded.map(token => ({
        token,
        isDiscarded: true,
        isWaiting: false,
        stopsSegment: false,
        error: ''
      }))
    ]
    const schedulesRetries = this.store.featureVersion >= RETRY_FEATURE_VERSION
    return { context: this.store.name, segments, isPaused, skipped, schedulesRetries }
  }

  /**
   * Returns the token of a stream's first parked event that belongs to the same append as another event, or else a token behind that. Reads
   * do not show where an append begins, but its events are stored in the same millisecond.
   */
  async #firstParkedWith(id: string, token: number): Promise<number> {
    const record = this.records.get(id)
    const earlier = (record ? this.deliveries.parkedOf(record) : []).filter(event => event.token <= token)
    if (earlier.length === 0 || token > this.store.lastToken()) return token + 1
    return this.state.read(async ({ context: { segments } }) => {
      const storedAtMs = await segments.storedAt(token)
      let first = token + 1
      for (const event of earlier.toReversed()) {
        if ((await segments.storedAt(event.token)) !== storedAtMs) break
        first = event.token
      }
      return first
    })
  }

  #requireProjections(): Promise<void> {
    return this.store.requireFeatureVersion(STALL_FEATURE_VERSION, 'Projections and their progress')
  }

  /** Throws unless a stream is a projection with this filter and policy, on which the positions in a client's store depend. */
  checkProjection(
    id: string,
    { filter = '', sequencingPolicy }: Partial<InitializationProperties> = {}
  ): void {
    const { policyName: policy = '', parameter: parameters = [] } = sequencingPolicy ?? {}
    const stored = this.records.get(id)?.definition
    if (!stored?.isProjection)
      throw invalidRequestError(
        `The stream ${quoteTruncated(id)} is not a projection. Use another name, or delete the stream if it was imported or created by hand`
      )
    if (!isSameSelection(stored, { name: id, filter, policy, parameters }))
      throw invalidRequestError(
        `The persistent stream ${quoteTruncated(id)} has other event types or another policy than the projection. Raise the projection's version, or delete the stream`
      )
  }

  /** Deletes a stream. An unknown id is ignored. */
  async delete(id: string): Promise<void> {
    await this.ready()
    await this.#administer({ kind: 'delete', id })
  }

  /** Returns the status of all streams, after flushing pending acknowledgements so that the result reflects them. */
  async list(): Promise<Iterable<StreamStatus>> {
    await this.ready()
    await this.deliveries.flush()
    return this.statuses()
  }

  /**
   * Yields the status of all streams, sorted by id, without a read barrier. Only the leader has client information. Each status is read when
   * it is requested, because all of them together can take tens of megabytes. A stream that has been deleted by then is skipped.
   */
  *statuses(): Iterable<StreamStatus> {
    for (const id of [...this.records.keys()].sort()) {
      const record = this.records.get(id)
      if (record !== undefined) yield this.#statusOf(record)
    }
  }

  #statusOf(record: StreamRecord): StreamStatus {
    const { id, definition, positions, errors, stalls } = record
    const delivery = this.deliveries.get(id)
    const segments = this.deliveries.positionsOf(record).map((processed, segment) => {
      const consumer = delivery?.leaseOf(record, segment)?.consumer
      return {
        segment,
        position: positions[segment]!,
        lag: this.monitor.lagAfter(processed),
        clientId: consumer === undefined || consumer.isDisconnected ? '' : consumer.clientId,
        error: errors[segment] ?? '',
        suspect: stalls?.[segment]?.suspect
      }
    })
    const progress = this.monitor.progressOf(record)
    const {
      initial: _initial,
      startedAfter: _startedAfter,
      formerOptions: _former,
      isProjection: _isProjection,
      keepsOrder: _keepsOrder,
      ...shown
    } = definition
    const queue = new ParkedQueue(record)
    const parked = (record.parked ?? []).map(event => {
      const { keyHash: _keyHash, ...status } = event
      const behind = queue.behind(event)
      return behind === undefined ? status : { ...status, behind }
    })
    return { id, ...shown, clients: delivery?.clients ?? 0, segments, progress, parked }
  }

  async propose(change: StreamChange): Promise<boolean> {
    const { store } = this
    const result = await store.propose(
      encodeEntry(store.header(StreamEntry.change), Buffer.from(JSON.stringify(change))),
      // Reading must go on at the storage quota. Only a new stream takes much space, and the limits on streams bound the rest.
      change.kind === 'create' ? 'headroom' : 'exempt'
    )
    throwIfServerError(result)
    return result === true
  }

  async #administer(change: StreamChange): Promise<boolean> {
    const { store } = this
    checkName('id', change.id)
    if (!(await this.propose(change))) return false
    const positions = this.state.current.records.get(change.id)?.positions
    store.options.log.info(
      {
        context: store.name,
        stream: change.id,
        change: change.kind,
        ...('token' in change && { event: change.token }),
        segments: positions?.length,
        position: positions && Math.min(...positions)
      },
      'persistent stream changed'
    )
    return true
  }

  async #checkPartitioning(
    definition: StreamDefinition,
    segments: number,
    client: StreamClient
  ): Promise<void> {
    this.#checkSegments(segments)
    checkDefinition(definition)
    this.#requirePolicy(definition, segments)
    // A parameter can name a fallback policy.
    if ([definition.policy, ...definition.parameters].includes(BY_TAG))
      await this.store.requireFeatureVersion(STALL_FEATURE_VERSION, BY_TAG)
    await new EventPartitioner(definition, this.options.selector).check({
      context: this.store.name,
      ...client
    })
  }

  /** The default policy uses whichever tag sorts first, which separates related events that have different sets of tags. */
  #requirePolicy({ policy }: StreamDefinition, segments: number): void {
    if (policy === '' && segments > 1 && this.store.options.dcb)
      throw invalidRequestError(
        `In a DCB context, a persistent stream with several segments requires a sequencing policy. To keep the events of each order in sequence, for example, subscribe with policy: { tag: 'order' }, or resize with --policy ${BY_TAG},order`
      )
  }

  #checkSegments(segments: number): void {
    const { segmentsMax } = this.options
    if (segments < 1 || segments > segmentsMax)
      throw invalidRequestError(
        `A persistent stream must have 1 to ${segmentsMax} segments (myelin.streams.segments-max), but ${segments} were requested`
      )
  }

  #warnIfDifferent(id: string, stored: StreamDefinition, requested: StreamDefinition): void {
    if (isSameSelection(stored, requested)) return
    this.store.options.log.warn(
      { context: this.store.name, stream: id },
      'a client requested a different filter or sequencing policy for an existing persistent stream. The stream was not changed; use another stream id'
    )
  }
}

/** Returns the position of a segment whose next event has this token. */
function positionBefore(token: number): number {
  return Math.max(token, 0) - 1
}

/** Returns whether a stream is paused, or belongs to a plugin that is. */
function isPaused({ id, definition, isPaused }: StreamRecord, plugins: ContextPlugins): boolean {
  const owns = (name: string) => id === RESERVED_PREFIX + name || definition.owner === pluginId(name)
  return isPaused || plugins.records.some(({ name, isActive }) => !isActive && owns(name))
}

function isSameSelection(a: StreamDefinition, b: StreamDefinition): boolean {
  const isSamePolicy = (a.policy || BY_AGGREGATE) === (b.policy || BY_AGGREGATE)
  return isSamePolicy && a.filter === b.filter && isDeepStrictEqual(a.parameters, b.parameters)
}

function serializeSelection({ policy, parameters, filter }: StreamDefinition): string {
  return JSON.stringify([policy, parameters, filter])
}

function checkDefinition(definition: StreamDefinition): void {
  checkName('name', definition.name)
  // That policy sends an event to all segments if reading its key takes too long.
  if (definition.isProjection && definition.policy === BY_PROPERTY)
    throw invalidRequestError(`A projection cannot use ${BY_PROPERTY}. Use a tag or metadata`)
  if (definition.parameters.length > PARAMETERS_MAX)
    throw invalidRequestError(`A sequencing policy may have at most ${PARAMETERS_MAX} parameters`)
  // Escaping can make the text six times as long, so check it before it is serialized too.
  const { policy, parameters, filter } = definition
  const length = parameters.reduce((sum, parameter) => sum + parameter.length, policy.length + filter.length)
  if (
    length > DEFINITION_BYTES_MAX ||
    Buffer.byteLength(serializeSelection(definition)) > DEFINITION_BYTES_MAX
  )
    throw invalidRequestError(
      `The filter and sequencing policy of a persistent stream may have at most ${DEFINITION_BYTES_MAX} bytes in total`
    )
}

function checkOwnerId(owner: string): void {
  checkName('owner', owner)
  if (!/^[^/]+\/./.test(owner))
    throw invalidRequestError(
      `The owner of a persistent stream must be an identity such as application/NAME, not ${quoteTruncated(owner)}`
    )
}

function checkName(what: 'id' | 'name' | 'owner', text: string): void {
  if (text === '' || text.length > NAME_LENGTH_MAX)
    throw invalidRequestError(
      `The ${what} of a persistent stream must have 1 to ${NAME_LENGTH_MAX} characters, but has ${text.length}`
    )
}

/** Persistent streams are event streams whose progress is stored on the server. The checkpoint value is the newest generation. */
export const streamFeature = defineFeature({
  name: 'streams',
  entryKinds: StreamEntry,
  keyKinds: StreamKeyKind,
  // An error text may quote an event.
  eventKeyKinds: [StreamKeyKind.record],
  featureVersion: OWNER_FEATURE_VERSION,
  open: (context, generation: number | undefined) => StreamState.open(context, generation),
  cut: cutStreams,
  serve: (store, state, deps: StreamDeps) => new StreamApi(store, state, deps),
  lead({ api }) {
    const sampling = api.monitor.lead()
    const delivering = api.deliveries.lead(sampling.wake)
    return {
      stop() {
        sampling.stop()
        delivering.stop()
      }
    }
  }
})

/** Summarizes the streams of the contexts that this node leads, for the dashboard. */
export const StreamStatistics = token<() => PersistentStreamSummary[]>('eventstore/StreamStatistics@1')

/** A persistent stream's definition, client count and per-segment progress. */
export interface StreamStatus extends StreamDefinition {
  readonly id: string
  readonly clients: number
  readonly segments: readonly SegmentStatus[]
  readonly progress: StreamProgress
  readonly parked: readonly ParkedStatus[]
}
