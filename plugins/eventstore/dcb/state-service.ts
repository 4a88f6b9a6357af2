import { hash } from 'node:crypto'
import {
  type ContextStore,
  dcbFeature,
  type EventStore,
  estimateQueryMemoryBytes,
  GENERATION_FIELD,
  readGeneration,
  receiptFeature
} from '../../../src/eventstore/index.js'
import { yieldToEventLoop } from '../../../src/kernel/index.js'
import { LoadStatesResponse } from '../../../src/wire/generated/states.js'
import { type GrpcService, type ServerCall, unaryMethod } from '../../../src/wire/grpc/index.js'
import {
  credentialOf,
  encodeInt64Fields,
  encodeMessage,
  LastFields,
  READ,
  shallowSchema,
  validateMessage,
  wrapMessage
} from '../../../src/wire/index.js'
import type { Messages } from '../flow-controlled-stream.js'
import { type EventServiceOptions, flowControlledMethod, withReadHooks } from '../methods.js'
import { SourceField, sequencedIn, withGeneration } from './dcb-event-service.js'
import type { StateCache, StateSnapshot } from './state-cache.js'

/** Protobuf tags of states.proto. */
const IDEMPOTENCY_KEY_TAG = 18
const SNAPSHOT_KEY_TAG = 26
const SaveTag = { state: 10, generation: 18, marker: 24, data: 34 } as const
/** The number of the field `LoadStatesResponse.receipt`. */
const RECEIPT_FIELD = 4
const SAVE_REQUEST = shallowSchema('myelin.SaveStateSnapshotRequest')
/** Room for everything in `StateSnapshots` but the data. */
const ENVELOPE_BYTES = 8192
/** Snapshots up to this total fit into the memory of an ordinary batch. */
const SMALL_BYTES_MAX = 256 * 1024
/** Each search has a time slice of its own, so many short ones would never pause. */
const STATES_PER_TURN = 8
const EMPTY = Buffer.alloc(0)
const NONE: StateSnapshot = { marker: 0, data: EMPTY }

/** Creates the gRPC service `myelin.States` (ADR 64). */
export function stateService(
  eventStore: EventStore,
  options: EventServiceOptions,
  cache: StateCache
): GrpcService {
  const bytesMax = Math.floor(Math.min(options.messageBytesMax / 2, cache.bytesMax / 4))

  async function* load(store: ContextStore, request: Buffer, call: ServerCall): AsyncGenerator<Messages> {
    const { reads, generations } = store.feature(dcbFeature)
    const states = reads.decodeStates(request)
    const keys = states.map(({ query }) => (hasSnapshots(query) ? keyOf(call, query) : undefined))
    const known = readGeneration(request)
    const head = await reads.head()
    const generation = known === undefined ? '' : await generations.issue(known)
    const marker = withGeneration(encodeInt64Fields([head], SourceField.marker), GENERATION_FIELD, generation)
    // An empty batch asks for the memory of a large one.
    if (snapshotBytes(store, call, keys) > SMALL_BYTES_MAX) yield []
    const { batch, markers } = findSnapshots(store, call, keys, head)
    yield batch
    for (const [i, { criteria }] of states.entries()) {
      yield* reads.source({ from: markers[i]!, criteria }, sequencedIn(SourceField.event), head, call)
      yield [marker]
      if ((i + 1) % STATES_PER_TURN === 0) await yieldToEventLoop(options.clock)
    }
    const fields = new LastFields(request)
    if (fields.has(IDEMPOTENCY_KEY_TAG))
      yield [await findReceipt(store, call, fields.text(IDEMPOTENCY_KEY_TAG))]
  }

  function snapshotBytes(
    store: ContextStore,
    call: ServerCall,
    keys: readonly (string | undefined)[]
  ): number {
    const { snapshots } = cache.open(store, call.rights.identity.id)
    return keys.reduce((sum, key = '') => sum + (snapshots?.peek(key)?.data.length ?? 0), 0)
  }

  /** Only the returned batch refers to the data, so that a slow reader retains none of it. */
  function findSnapshots(
    store: ContextStore,
    call: ServerCall,
    keys: readonly (string | undefined)[],
    head: number
  ) {
    const { id: generation, snapshots } = cache.open(store, call.rights.identity.id)
    let bytesLeft = options.messageBytesMax - ENVELOPE_BYTES
    const found = keys.map(key => {
      const snapshot = key === undefined ? undefined : snapshots?.get(key)
      if (snapshot === undefined || snapshot.marker > head || snapshot.data.length > bytesLeft) return NONE
      bytesLeft -= snapshot.data.length
      return snapshot
    })
    const value = { data: found.map(({ data }) => data), generation, bytesMax }
    return {
      batch: [encodeMessage(LoadStatesResponse, { result: { $case: 'snapshots', value } })],
      markers: found.map(({ marker }) => marker)
    }
  }

  function save(request: Buffer, call: ServerCall): Buffer {
    validateMessage(request, SAVE_REQUEST)
    const store = eventStore.get(call.context)
    const fields = new LastFields(request)
    const [marker, data] = [fields.int64(SaveTag.marker), fields.bytes(SaveTag.data)]
    const key = keyOf(call, fields.bytes(SaveTag.state))
    if (data.length > 0 && data.length <= bytesMax && marker <= store.lastToken() + 1)
      cache.save(
        store,
        fields.text(SaveTag.generation),
        { caller: call.rights.identity.id, key },
        { marker, data }
      )
    return EMPTY
  }

  const flow = { ...options, heldBytes: estimateQueryMemoryBytes }
  const loading = flowControlledMethod('/myelin.States/Load', 'LIST_EVENTS', flow, (request, call) => {
    const store = eventStore.get(call.context)
    return store.stats.aggregateReads.measureStream(load(store, request, call))
  })
  return {
    methods: [
      // The hooks see only the events. A snapshot was built from events that have passed them.
      withReadHooks(options.interception, READ.sequencedEvent, { ...loading, route: 'sameStore' }),
      // A reader may save, because that affects only its own reads.
      unaryMethod('/myelin.States/SaveSnapshot', save, { route: 'sameStore', operation: 'LIST_EVENTS' })
    ]
  }
}

/** Needs no read barrier of its own: the receipt of any event below the head has been applied with that event. */
async function findReceipt(store: ContextStore, { rights }: ServerCall, key: string): Promise<Buffer> {
  const found = await store.feature(receiptFeature).findApplied(rights.identity.id, key)
  return wrapMessage(RECEIPT_FIELD, encodeInt64Fields(found ? [found.firstToken, found.count, 1] : []))
}

function hasSnapshots(query: Buffer): boolean {
  return new LastFields(query).bytes(SNAPSHOT_KEY_TAG).length > 0
}

/**
 * Returns the cache key of a `StateQuery`, which is only hashed and so needs no validation. The key includes the caller and its roles,
 * because hooks may show callers different data, and one caller must not mislead another. It includes the token too, so that
 * what a thief has saved ends with the token that was stolen.
 */
function keyOf({ rights }: ServerCall, query: Buffer): string {
  const caller = JSON.stringify([rights.identity.id, credentialOf(rights.identity), rights.roles])
  return hash('sha256', Buffer.concat([Buffer.from(caller), query]), 'base64')
}
