import {
  asClassicEvent,
  asDcbEvent,
  type ContextStore,
  dcbFeature,
  type EventStore,
  isTagged,
  passCost,
  pluginFeature,
  STORED_EVENT,
  STORED_FORMAT,
  scheduleFeature,
  snapshotFeature,
  takeStoredEvents
} from '../../src/eventstore/index.js'
import { EncryptedFields, ExportRequest } from '../../src/wire/generated/event-export.js'
import type { GrpcService, MessageBatch, ServerCall } from '../../src/wire/grpc/index.js'
import { encodeMessage, FieldWriter, READ, requestDecoder } from '../../src/wire/index.js'
import { type EventServiceOptions, flowControlledMethod, withReadHooks } from './methods.js'

const decodeExportRequest = requestDecoder('myelin.ExportRequest', ExportRequest)

const SERVICE = '/myelin.EventExport'
/** Protobuf tags of `ExportedEvent`. */
const ExportedTag = { token: 8, event: 18, dcbEvent: 26, tag: 34, encryptedPath: 42 } as const
/** Tags that were added later can make a batch of stored events grow many times over, so it is cut at this size. */
const BATCH_BYTES_MAX = 512 * 1024
/** Capacity for the token, and for the tag of an aggregate. */
const ADDED_BYTES = 96

/** Creates the gRPC service `myelin.EventExport` (ADR 71). */
export function exportService(eventStore: EventStore, options: EventServiceOptions): GrpcService {
  return {
    methods: [
      withReadHooks(
        options.interception,
        READ.exportedEvent,
        flowControlledMethod(`${SERVICE}/Read`, 'LIST_EVENTS', options, (request, call) =>
          read(eventStore.get(call.context), decodeExportRequest(request), call)
        )
      ),
      flowControlledMethod(
        `${SERVICE}/ListEncryptedFields`,
        'LIST_SNAPSHOTS',
        { ...options, snapshotsIn: 'everyBatch' },
        (_request, call) => listEncryptedFields(eventStore.get(call.context), call)
      )
    ]
  }
}

async function* read(
  store: ContextStore,
  { fromToken, toToken, withTags }: ExportRequest,
  call: ServerCall
): AsyncGenerator<Buffer[]> {
  const { reads, tags } = store.feature(dcbFeature)
  if (withTags) call.rights.forOperation('GET_TAGS').check(call.context)
  const end = Math.min(toToken, withTags ? await reads.head() : (await store.currentLastToken()) + 1)
  const slicer = store.createTimeSlicer(call)
  let from = Math.max(0, fromToken)

  /** Encodes the first events of a batch, and advances `from` past them. */
  async function encode(batch: MessageBatch): Promise<Buffer[]> {
    const { contentGeneration } = store
    const pathsOf = await loadEncryptedPaths(store)
    const messages: Buffer[] = []
    let [next, bytes] = [from, 0]
    for (const { token, event } of takeStoredEvents(batch)) {
      const currentTags = withTags ? await tags.current(token, event) : []
      const message = encodeEvent(token, event, currentTags, pathsOf?.(STORED_EVENT(event).message!))
      messages.push(message)
      next = token + 1
      bytes += message.length
      if (slicer.spend(passCost(1, message.length))) await slicer.yield()
      if (bytes >= BATCH_BYTES_MAX) break
    }
    // An erasure may have completed meanwhile.
    if (store.contentGeneration !== contentGeneration) return []
    from = next
    return messages
  }

  // The rest of a batch is read again, because nobody would be charged for it while the client is slow.
  for (let isCut = true; isCut;) {
    isCut = false
    for await (const batch of reads.source({ from, criteria: [] }, STORED_FORMAT, end, call)) {
      const { count } = batch
      const messages = await encode(batch)
      isCut = messages.length < count
      yield messages
      if (isCut) break
    }
  }
}

/** Encodes an `ExportedEvent`. Each of `tags` is an encoded `Tag`. */
function encodeEvent(token: number, stored: Buffer, tags: Buffer[], paths: string[] = []): Buffer {
  const writer = new FieldWriter(stored.length + ADDED_BYTES)
  writer.head(ExportedTag.token, token)
  if (isTagged(stored)) writer.field(ExportedTag.dcbEvent, asDcbEvent(stored))
  else writer.field(ExportedTag.event, asClassicEvent(stored, token))
  for (const tag of tags) writer.field(ExportedTag.tag, tag)
  for (const path of paths) writer.field(ExportedTag.encryptedPath, Buffer.from(path))
  return writer.finish()
}

/** Responds even for items without encrypted fields, so that the client can tell a long scan from a stalled one. */
async function* listEncryptedFields(store: ContextStore, call: ServerCall): AsyncGenerator<Buffer[]> {
  await store.caughtUp()
  const pathsOf = await loadEncryptedPaths(store)
  if (pathsOf === undefined) return
  const slicer = store.createTimeSlicer(call)
  const describe = async (stored: Buffer) => {
    if (slicer.spend(passCost(1, stored.length))) await slicer.yield()
    const message = STORED_EVENT(stored).message!
    return [encodeMessage(EncryptedFields, { type: message.payload.type, path: pathsOf(message) })]
  }
  for await (const found of store.feature(scheduleFeature).list('', undefined))
    while (found.length > 0) yield describe(found.pop()!.event)
  for await (const found of store.feature(snapshotFeature).all(call.memory)) yield describe(found.pop()!)
}

/** Returns undefined if the context lacks the plugin `encryption`. Nothing is decrypted then, so the node need not load a JSON parser. */
async function loadEncryptedPaths(store: ContextStore) {
  if (!store.feature(pluginFeature).plugins.records.some(({ name }) => name === 'encryption'))
    return undefined
  return (await import('./encrypted-paths.js')).encryptedPaths
}
