import { ReturnedSegments } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { defineRpc, RAW_BYTES, type RpcMethod, rpcHandler } from '../../peers/index.js'
import { type SegmentSummary, StorageCorruptionError } from '../../storage/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import { type ContextName, LocalReplica } from './local-replica.js'
import type { Holding } from './needed-members.js'
import type { RetentionOptions } from './retention-options.js'

interface ReadCall extends ContextName {
  readonly summary: SegmentSummary
  readonly position: number
  readonly length: number
}

interface ConfirmCall extends ContextName {
  readonly summary: SegmentSummary
  /** Of the desired members, as the caller knows them. */
  readonly revision: number
}

interface SummaryCall extends ContextName {
  readonly segment: number
  /** Absent: only a file that the node really has. Release 0.3.0 ignores it. */
  readonly nextToken?: number | undefined
  /** With this, files of at least this version count too if the node has brought them back in a preserved store. */
  readonly versionMin?: number | undefined
}

export const READ_BYTES_MAX = 1024 * 1024
const DATA = { lane: 'data', timeoutMs: 10_000 } as const

/** The methods that query another node's replica of a context. They fail with AXONIQ-7000. */
export const ReplicaRpc = {
  /** Reads bytes of a segment file. Fails unless the node has exactly the segment's records, in any files, including spare ones. */
  read: defineRpc<ReadCall, Buffer>('/myelin.Retention/Read', { ...DATA, response: RAW_BYTES }),
  /**
   * Succeeds if the node is a SECONDARY in the same revision, stores the segment's events durably, and has just verified them. The timeout
   * allows for reading a 2 GiB segment from a slow disk.
   */
  confirm: defineRpc<ConfirmCall, void>('/myelin.Retention/Confirm', { ...DATA, timeoutMs: 10 * 60_000 }),
  /** Describes the file that the node has for these tokens, or would have if its segments ended there. Null if it lacks the events. */
  summary: defineRpc<SummaryCall, SegmentSummary | null>('/myelin.Retention/Summary', DATA),
  /** Returns null if the context is not running on the node. */
  holding: defineRpc<ContextName, Holding | null>('/myelin.Retention/Holding', DATA)
}

/** Implements the methods of `ReplicaRpc`. */
export function replicaMethods(options: RetentionOptions): GrpcMethod[] {
  return [
    method(ReplicaRpc.read, async call => {
      const { name, summary, position, length } = call
      if (!(position >= 0 && length <= READ_BYTES_MAX && position + length <= summary.fileLength))
        throw new Error(`${length} bytes at ${position} cannot be read at once`)
      try {
        const { retention: old, views } = runningReplica(options, call).state.segments
        return await (old.has(summary) ? old : views).read(summary, position, length)
      } catch (error) {
        const bytes = await options.eventStore.spare.read(name, summary, position, length)
        if (bytes === undefined) throw error
        return bytes
      }
    }),
    method(ReplicaRpc.confirm, async call => {
      const replica = runningReplica(options, call)
      if (replica.desired.revision !== call.revision || !replica.is('SECONDARY'))
        throw new Error('its role is changing')
      await requireVolume(options)
      if (replica.state.segments.nextToken < call.summary.nextToken)
        throw new Error('it does not have the segment')
      await replica.makeDurable(call.summary, 'nextToken')
      await verifyRecords(replica, call.summary)
      if (!replica.isCurrent) throw new Error('its role is changing')
    }),
    method(ReplicaRpc.summary, async call => {
      // The caller may adopt the answer, and nothing would prove it wrong.
      const isForked = options.consensus.status(call.group)?.fork !== undefined
      const summary = isForked ? undefined : await summaryFor(LocalReplica.of(options, call), call)
      return summary ?? null
    }),
    method(ReplicaRpc.holding, async call => (await LocalReplica.of(options, call)?.holding()) ?? null)
  ]
}

async function summaryFor(
  replica: LocalReplica | undefined,
  { segment, nextToken, versionMin }: SummaryCall
) {
  if (replica === undefined) return undefined
  const { segments, options } = replica.state
  // A replica that rejoins with a preserved store is empty until the leader sends it a snapshot, and the leader may need this segment to
  // do so. Answering from the preserved files breaks that deadlock.
  if (segments.nextToken === 0 && nextToken !== undefined && versionMin !== undefined)
    return new ReturnedSegments(options).describeRewritten([segment, nextToken], versionMin)
  const own = segments.retention.storedBefore(Number.POSITIVE_INFINITY).find(one => one.segment === segment)
  if (nextToken === undefined || own?.nextToken === nextToken) return own
  // While a transformation is under way, one of the files with these tokens may have its changes, and the next one not.
  return replica.transformations.eventsLeft > 0 ? undefined : segments.views.describe(segment, nextToken)
}

/** A context without events opens on a bare mount point too. Mounting the volume would hide what is offloaded to it. */
async function requireVolume({ metadata, eventStore }: RetentionOptions): Promise<void> {
  for (const name of eventStore.refused.keys()) {
    const record = metadata().find(name)
    if (record !== undefined && (await eventStore.lacksDirectory(record)))
      throw new Error(`it lacks the directory of context ${name}, so its volume may not be mounted`)
  }
}

function runningReplica(options: RetentionOptions, context: ContextName): LocalReplica {
  const replica = LocalReplica.of(options, context)
  if (replica === undefined) throw new Error('the context does not run there')
  return replica
}

/** Reads the events of the segment from this node's disk, whichever files hold them. Starts a repair if one is corrupt. */
async function verifyRecords({ state }: LocalReplica, summary: SegmentSummary): Promise<void> {
  const { retention: old, views, integrity } = state.segments
  try {
    await (old.has(summary) ? old : views).verify(summary)
  } catch (error) {
    if (!(error instanceof StorageCorruptionError)) throw error
    for (const { segment, nextToken } of state.segments.summaries())
      if (segment < summary.nextToken && nextToken > summary.segment) await integrity.check(segment)
    throw error
  }
}

function method<Request, Response>(
  rpc: RpcMethod<Request, Response>,
  handle: (request: Request) => Promise<NoInfer<Response>>
): GrpcMethod {
  return rpcHandler(rpc, request =>
    handle(request).catch((cause: unknown) => {
      throw new ServerError('AXONIQ-7000', reasonOf(cause), { cause })
    })
  )
}
