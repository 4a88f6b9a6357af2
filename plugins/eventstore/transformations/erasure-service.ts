import {
  asClassicEvent,
  type ContextStore,
  checkDeliverableSize,
  digestOf,
  type EventStore,
  isTagged,
  keyedSnapshotFeature,
  scheduleFeature,
  snapshotFeature,
  stagedEnvelope,
  transformationFeature,
  withDcbEvent
} from '../../../src/eventstore/index.js'
import { yieldToEventLoop } from '../../../src/kernel/index.js'
import { ListCopiesRequest, ReadEventsRequest, StoredItem } from '../../../src/wire/generated/erasure.js'
import {
  type AuditTable,
  type GrpcService,
  type ServerCall,
  withAudit
} from '../../../src/wire/grpc/index.js'
import {
  encodeMessage,
  messageSchema,
  READ,
  readEventContent,
  requestDecoder,
  ServerError,
  toDcbEvent,
  validateMessage
} from '../../../src/wire/index.js'
import { type EventServiceOptions, flowControlledMethod, leaderMethod, withReadHooks } from '../methods.js'

const decodeReadEventsRequest = requestDecoder('myelin.ReadEventsRequest', ReadEventsRequest)
const decodeListCopiesRequest = requestDecoder('myelin.ListCopiesRequest', ListCopiesRequest)
const decodeStoredItem = requestDecoder('myelin.StoredItem', StoredItem)

const SERVICE = '/myelin.Erasure'
const EMPTY = Buffer.alloc(0)
const DEFAULTS = { isTagged: false, token: 0, scheduleToken: '', keyHash: EMPTY, scheduleDigest: '', tag: [] }
const HASH_BYTES = 32
const SLICE_MS = 2

/** The key of a schedule or a snapshot may be the subject of the erasure, so no record names it. */
const AUDIT: AuditTable = {
  ReadEvents: false,
  ListCopies: false,
  UpdateScheduledEvent: true,
  DeleteDcbSnapshots: true
}

/** Creates the gRPC service `myelin.Erasure` (erasure.proto). */
export function erasureService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  const { clock, interception, messageBytesMax } = options
  const reading = (
    name: string,
    read: (store: ContextStore, request: Buffer, call: ServerCall) => AsyncIterable<Buffer[]>
  ) =>
    withReadHooks(
      interception,
      READ.storedItem,
      flowControlledMethod(
        `${SERVICE}/${name}`,
        'APPLY_TRANSFORMATION',
        { ...options, snapshotsIn: 'everyBatch' },
        async function* (request, call) {
          call.rights.forOperation('LIST_EVENTS').check(call.context)
          const store = eventStore.get(call.context)
          await store.caughtUp()
          let resumedMs = clock.monotonicMs()
          for await (const batch of read(store, request, call)) {
            if (batch.length > 0) yield batch
            // Cached items arrive without a turn of the event loop.
            if (clock.monotonicMs() - resumedMs < SLICE_MS) continue
            await yieldToEventLoop(clock)
            resumedMs = clock.monotonicMs()
          }
        }
      )
    )
  const writing = (name: string, write: (item: StoredItem, call: ServerCall) => Promise<unknown>) =>
    leaderMethod(`${SERVICE}/${name}`, 'APPLY_TRANSFORMATION', (request, call) =>
      write(decodeStoredItem(request), call).then(() => EMPTY)
    )

  async function updateScheduledEvent(
    { content, scheduleToken, scheduleDigest }: StoredItem,
    call: ServerCall
  ) {
    if (content?.$case !== 'event') throw new ServerError('AXONIQ-0001', 'The request has no event')
    validateMessage(content.value, messageSchema('event.Event'))
    checkDeliverableSize('classicEvent', content.value, messageBytesMax)
    const schedules = eventStore.get(call.context).feature(scheduleFeature)
    const gone = new ServerError('AXONIQ-2610', 'The event has been published, cancelled or rescheduled')
    await eventStore.get(call.context).caughtUp()
    const stored = (await schedules.get(scheduleToken))?.event
    if (stored === undefined) throw gone
    const digest = scheduleDigest || digestOf(stored)
    const event = isTagged(stored)
      ? withDcbEvent(stored, toDcbEvent(content.value, { keepsEmptyVersion: true }))
      : content.value
    // The event was accepted long ago, so a plugin should not refuse its masks as if they were new data.
    const { context, rights, memory } = call
    const isFound = await interception.write(
      { context, rights, memory, isRepeated: true },
      stagedEnvelope('scheduled', event),
      [event],
      ([edited], key) => schedules.update(scheduleToken, edited!, key, digest)
    )
    if (!isFound) throw gone
  }

  async function deleteDcbSnapshots({ keyHash }: StoredItem, call: ServerCall) {
    if (keyHash.length !== HASH_BYTES) throw new ServerError('AXONIQ-0001', 'The request has no key hash')
    return eventStore.get(call.context).feature(keyedSnapshotFeature).deleteAll(keyHash)
  }

  return {
    methods: withAudit(AUDIT, [
      reading('ReadEvents', readEvents),
      reading('ListCopies', listCopies),
      writing('UpdateScheduledEvent', updateScheduledEvent),
      writing('DeleteDcbSnapshots', deleteDcbSnapshots)
    ])
  }
}

async function* readEvents(store: ContextStore, request: Buffer): AsyncGenerator<Buffer[]> {
  const read = async (token: number) => {
    const stored = await store.feature(transformationFeature).eventAt(token)
    return stored === undefined ? [] : [encodeEvent(stored, { token })]
  }
  for (const { token } of decodeReadEventsRequest(request).token) yield read(token)
}

/** Yields the scheduled events, and then the snapshots. It empties each array that it reads, so as to retain nothing while it is suspended. */
async function* listCopies(store: ContextStore, request: Buffer, call: ServerCall): AsyncGenerator<Buffer[]> {
  const { withSnapshots, withDcbSnapshots } = decodeListCopiesRequest(request)
  for await (const found of store.feature(scheduleFeature).list('', ''))
    yield found.splice(0).map(({ token, event }) => {
      const tag = isTagged(event) ? [...readEventContent(event).tags] : []
      return encodeEvent(event, { scheduleToken: token, scheduleDigest: digestOf(event), tag })
    })
  if (withSnapshots)
    for await (const found of store.feature(snapshotFeature).all(call.memory))
      yield found.splice(0).map(value => encodeItem({ $case: 'snapshot', value }))
  if (withDcbSnapshots)
    for await (const found of store.feature(keyedSnapshotFeature).all())
      yield found
        .splice(0)
        .map(({ keyHash, snapshot }) => encodeItem({ $case: 'dcbSnapshot', value: snapshot }, { keyHash }))
}

function encodeEvent(stored: Buffer, fields: Partial<StoredItem>): Buffer {
  const value = asClassicEvent(stored, fields.token ?? 0)
  return encodeItem({ $case: 'event', value }, { ...fields, isTagged: isTagged(stored) })
}

function encodeItem(content: StoredItem['content'], fields: Partial<StoredItem> = {}): Buffer {
  return encodeMessage(StoredItem, { ...DEFAULTS, ...fields, content })
}
