import { token } from '../../../kernel/index.js'
import type {
  InitializationProperties,
  ResetStreamConfiguration
} from '../../../wire/generated/persistent-streams.js'
import { ServerError } from '../../../wire/index.js'
import { encodeEntry } from '../../core/entry.js'
import { defineFeature, type LeaderWork, type StoreCore } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { Consumer, ConsumerSink } from './delivery/consumer.js'
import { Deliveries } from './delivery/deliveries.js'
import { EventHashes } from './event-hashes.js'
import { invalidRequest } from './stream-errors.js'
import type { StreamOptions } from './stream-options.js'
import type { StreamDefinition } from './stream-record.js'
import {
  STREAM_FEATURE_VERSION,
  type StreamChange,
  StreamEntry,
  StreamKey,
  StreamState
} from './stream-state.js'
import { type StreamStatus, streamStatuses } from './stream-status.js'
import type { PersistentStream } from './stream-summary.js'

/** The Java connector sends this initial position for "only events from now on". */
const HEAD = -99
const NAME_LENGTH_MAX = 500
const DEFINITION_LENGTH_MAX = 32_768

/** The operations of PersistentStreamService. Bad input fails with AXONIQ-2311, and a filter or path that cannot be read with AXONIQ-2511. */
export class StreamCalls {
  readonly #deliveries: Deliveries

  constructor(
    private readonly store: Pick<
      StoreCore,
      | 'name'
      | 'options'
      | 'streamsEnded'
      | 'header'
      | 'propose'
      | 'caughtUp'
      | 'requireFeatureVersion'
      | 'firstToken'
      | 'lastToken'
      | 'tokenAt'
    >,
    private readonly state: LiveState<StreamState>,
    readonly options: StreamOptions
  ) {
    this.#deliveries = new Deliveries(store, state, options, change => this.propose(change))
  }

  /** Whether this node delivers the streams of the context. */
  get isLeader(): boolean {
    return this.#deliveries.isLeader
  }

  /** The number of streams that this node is delivering, or whose progress it still has to store. */
  get activeCount(): number {
    return this.#deliveries.size
  }

  /** Counters since the context was opened on this node. */
  get stats(): Readonly<Deliveries['counts']> {
    return this.#deliveries.counts
  }

  /** Starts to accept clients. The core calls this when the node becomes the leader. */
  lead(): LeaderWork {
    return this.#deliveries.lead()
  }

  /** Adds a client to a stream. Call `ready` first. Throws if the stream is unknown or has too many clients, or if this node does not lead. */
  join(id: string, clientId: string, sink: ConsumerSink): Consumer {
    return this.#deliveries.join(id, clientId, sink)
  }

  /** Takes all segments from the clients, because the node stops. Resolves when they have let go. */
  withdraw(): Promise<void> {
    return this.#deliveries.withdraw()
  }

  /** Stores the progress that clients have reported on all streams. Never rejects. */
  flush(): Promise<void> {
    return this.#deliveries.flush()
  }

  /** Resolves when this node knows all streams. Rejects while a member runs a version without them. */
  async ready(): Promise<void> {
    await this.store.caughtUp()
    await this.store.requireFeatureVersion(STREAM_FEATURE_VERSION, 'Persistent streams')
  }

  /** False: the stream exists, and stays as it is. */
  async create(id: string, properties: InitializationProperties): Promise<boolean> {
    const { segments, initialPosition, sequencingPolicy, filter, streamName } = properties
    const definition = {
      name: streamName || id,
      policy: sequencingPolicy?.policyName ?? '',
      parameters: sequencingPolicy?.parameter ?? [],
      filter
    }
    await this.ready()
    const existing = this.state.current.records.get(id)
    if (existing !== undefined) {
      this.#compare(id, existing.definition, definition)
      return false
    }
    // Events that arrive while the filter is checked belong to the stream.
    const position = initialPosition === HEAD ? this.store.lastToken() : before(initialPosition)
    checkName('id', id)
    this.#checkSegments(segments)
    checkDefinition(definition)
    await new EventHashes(definition, this.options.selector).check()
    return this.#administer({
      kind: 'create',
      id,
      definition,
      segments,
      position,
      streamsMax: this.options.streamsMax
    })
  }

  /** An empty name and 0 segments mean "unchanged". */
  async update(id: string, { name, segments }: { name: string; segments: number }): Promise<void> {
    if (name !== '') checkName('name', name)
    if (segments !== 0) this.#checkSegments(segments)
    await this.ready()
    await this.#deliveries.of(id)?.progress.flush()
    await this.#administer({ kind: 'update', id, name, segments })
  }

  async reset(id: string, target: ResetStreamConfiguration['type']): Promise<void> {
    if (target === undefined) throw invalidRequest('A reset needs a target: head, tail, a time or a position')
    await this.ready()
    let position = -1
    if (target.$case === 'head') position = this.store.lastToken()
    else if (target.$case === 'position') position = before(target.value)
    else if (target.$case === 'datetime') position = before(await this.store.tokenAt(target.value))
    await this.#administer({ kind: 'reset', id, position })
  }

  /** An unknown stream is no error. */
  async delete(id: string): Promise<void> {
    await this.ready()
    await this.#administer({ kind: 'delete', id })
  }

  /** Stores the acknowledgements that have arrived, so that the answer shows them. */
  async list(): Promise<StreamStatus[]> {
    await this.ready()
    await this.flush()
    return this.statuses()
  }

  /** What this node knows now, by id. Only the leader knows the clients. */
  statuses(): StreamStatus[] {
    return streamStatuses(this.store, this.state.current, this.#deliveries)
  }

  async propose(change: StreamChange): Promise<boolean> {
    const { store } = this
    const result = await store.propose(
      encodeEntry(store.header(StreamEntry.change), Buffer.from(JSON.stringify(change)))
    )
    if (result instanceof ServerError) throw result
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
        segments: positions?.length,
        position: positions && Math.min(...positions)
      },
      'a persistent stream was changed'
    )
    return true
  }

  #checkSegments(segments: number): void {
    const { segmentsMax } = this.options
    if (segments < 1 || segments > segmentsMax)
      throw invalidRequest(
        `A persistent stream has 1 to ${segmentsMax} segments (myelin.streams.segments-max), but ${segments} were asked for`
      )
  }

  #compare(id: string, stored: StreamDefinition, asked: StreamDefinition): void {
    if (rulesOf(stored) === rulesOf(asked)) return
    this.store.options.log.warn(
      { context: this.store.name, stream: id },
      'a client asks for another filter or sequencing policy than its persistent stream has. The stream stays as it is: to change it, delete it or use another id'
    )
  }
}

/** The position of a segment whose next event has this token. */
function before(token: number): number {
  return Math.max(token, 0) - 1
}

function rulesOf({ policy, parameters, filter }: StreamDefinition): string {
  return JSON.stringify([policy, parameters, filter])
}

function checkDefinition(definition: StreamDefinition): void {
  checkName('name', definition.name)
  if (rulesOf(definition).length > DEFINITION_LENGTH_MAX)
    throw invalidRequest(
      `The filter and the sequencing policy of a persistent stream may have at most ${DEFINITION_LENGTH_MAX} characters together`
    )
}

function checkName(what: 'id' | 'name', text: string): void {
  if (text === '' || text.length > NAME_LENGTH_MAX)
    throw invalidRequest(
      `The ${what} of a persistent stream has 1 to ${NAME_LENGTH_MAX} characters, but this one has ${text.length}`
    )
}

/** Persistent streams: event streams whose progress the server stores. A checkpoint saves the newest generation. */
export const streamFeature = defineFeature({
  name: 'streams',
  entryKinds: StreamEntry,
  keyKinds: StreamKey,
  featureVersion: STREAM_FEATURE_VERSION,
  open: (context, generation: number | undefined) => StreamState.open(context, generation),
  serve: (store, state, needs: { readonly options: StreamOptions }) =>
    new StreamCalls(store, state, needs.options),
  lead: ({ api }) => api.lead()
})

/** Summarizes the streams of the contexts that this node leads, for the dashboard. */
export const StreamStatistics = token<() => PersistentStream[]>('eventstore/StreamStatistics@1')
