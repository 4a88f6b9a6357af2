import { BinaryWriter } from '@bufbuild/protobuf/wire'
import {
  type ContextStore,
  checkDeliverableSize,
  type EventStore,
  type KeyedSnapshot,
  keyedSnapshotFeature
} from '../../../src/eventstore/index.js'
import type { GrpcMethod, ServerCall } from '../../../src/wire/grpc/index.js'
import {
  GrpcStatus,
  LastFields,
  type MessageSchema,
  READ,
  ServerError,
  shallowSchema,
  validateMessage,
  WRITTEN
} from '../../../src/wire/index.js'
import {
  type EventServiceOptions,
  flowControlledMethod,
  leaderMethod,
  replicaMethod,
  withReadHooks
} from '../methods.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.dcb.DcbSnapshotStore'
const EMPTY: Buffer = Buffer.alloc(0)
/** The snapshot is validated separately, so that it has the same limits as a snapshot from an interceptor. */
const SCHEMAS = {
  add: shallowSchema('event.dcb.AddSnapshotRequest'),
  delete: shallowSchema('event.dcb.DeleteSnapshotsRequest'),
  list: shallowSchema('event.dcb.ListSnapshotsRequest'),
  last: shallowSchema('event.dcb.GetLastSnapshotRequest')
}

/** Returns the gRPC methods of the DcbSnapshotStore service. */
export function dcbSnapshotMethods(eventStore: EventStore, options: EventServiceOptions): GrpcMethod[] {
  const store = (call: ServerCall): ContextStore => eventStore.get(call.context)
  const { interception } = options
  return [
    leaderMethod(`${SERVICE}/Add`, 'APPEND_SNAPSHOT', async (request, call) => {
      const {
        key,
        second: sequence,
        third: prune,
        snapshot: received
      } = readSnapshotRequest(request, SCHEMAS.add)
      await interception.write(call, WRITTEN.dcbSnapshot, [received], ([snapshot = EMPTY], interceptedBy) => {
        checkDeliverableSize('snapshot', snapshot, options.messageBytesMax - key.length)
        const target = store(call)
        return target.stats.snapshotAppends.measure(() =>
          target.feature(keyedSnapshotFeature).add(key, { sequence, snapshot }, prune !== 0n, interceptedBy)
        )
      })
      return EMPTY
    }),
    leaderMethod(`${SERVICE}/Delete`, 'APPEND_SNAPSHOT', async (request, call) => {
      const { key, third: to } = readSnapshotRequest(request, SCHEMAS.delete)
      await store(call).feature(keyedSnapshotFeature).delete(key, to)
      return EMPTY
    }),
    withReadHooks(
      interception,
      READ.keyedSnapshot,
      flowControlledMethod(
        `${SERVICE}/List`,
        'LIST_SNAPSHOTS',
        { ...options, snapshotsIn: 'everyBatch' },
        (request, call) => store(call).stats.snapshotReads.measureStream(list(store(call), request))
      )
    ),
    replicaMethod(
      `${SERVICE}/GetLast`,
      'LIST_SNAPSHOTS',
      async (request, call) => {
        const response = await last(store(call), request)
        return (await interception.read(call, READ.keyedSnapshot, [response]))[0]!
      },
      options.messageBytesMax
    )
  ]
}

async function* list(store: ContextStore, request: Buffer): AsyncGenerator<Buffer[]> {
  const { key, second: from, third: to } = readSnapshotRequest(request, SCHEMAS.list)
  yield* store
    .feature(keyedSnapshotFeature)
    .list(key, from, to, snapshot => [encodeSnapshotResponse(key, snapshot)])
}

async function last(store: ContextStore, request: Buffer): Promise<Buffer> {
  const { key } = readSnapshotRequest(request, SCHEMAS.last)
  const snapshot = await store.stats.snapshotReads.measure(() =>
    store.feature(keyedSnapshotFeature).last(key)
  )
  if (snapshot !== undefined) return encodeSnapshotResponse(key, snapshot)
  throw new ServerError('AXONIQ-0001', `Context ${store.name} has no snapshot with this key`, {
    status: GrpcStatus.NOT_FOUND
  })
}

/** Protobuf tags in dcb.proto. The key and the (at most two) numeric fields have the same tags in all snapshot requests. */
const RequestField = { key: 10, second: 16, third: 24, snapshot: 34 } as const
const ResponseField = { key: 10, sequence: 16, snapshot: 26 } as const

/** Any DcbSnapshotStore request. The meaning of the two numeric fields depends on the RPC. */
interface SnapshotRequest {
  readonly key: Buffer
  /** `sequence` in Add, or `from_sequence` in List. */
  readonly second: bigint
  /** `prune` in Add, or `to_sequence` in List and Delete. */
  readonly third: bigint
  readonly snapshot: Buffer
}

/** Validates a request, and decodes it by hand. The generated codecs would round sequences above 2^53 and drop unknown snapshot fields. */
function readSnapshotRequest(message: Buffer, schema: MessageSchema): SnapshotRequest {
  validateMessage(message, schema)
  const fields = new LastFields(message)
  return {
    key: fields.bytes(RequestField.key),
    second: fields.bigInt64(RequestField.second),
    third: fields.bigInt64(RequestField.third),
    snapshot: fields.bytes(RequestField.snapshot)
  }
}

/** Encodes a `GetLastSnapshotResponse` or `ListSnapshotsResponse`. */
export function encodeSnapshotResponse(key: Buffer, { sequence, snapshot }: KeyedSnapshot): Buffer {
  const writer = new BinaryWriter()
  writer.uint32(ResponseField.key).bytes(key)
  writer.uint32(ResponseField.sequence).int64(sequence)
  writer.uint32(ResponseField.snapshot).bytes(snapshot)
  return Buffer.from(writer.finish())
}
