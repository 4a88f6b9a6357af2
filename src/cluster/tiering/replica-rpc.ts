import {
  type DetachedReplica,
  SET_ASIDE_SUFFIX,
  type SegmentRewrite,
  transformationFeature
} from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { defineRpc, RAW_BYTES, type RpcMethod, rpcHandler } from '../../peers/index.js'
import { type SegmentSummary, StorageCorruptionError } from '../../storage/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ReplicaInventory } from './inventory.js'
import { type ContextKey, ReplicaView } from './replica-view.js'

interface ReadRequest extends ContextKey {
  readonly summary: SegmentSummary
  readonly position: number
  readonly length: number
}

interface ConfirmRequest extends ContextKey {
  readonly summary: SegmentSummary
  /** The membership revision that the caller has seen. */
  readonly revision: number
}

/** With `versionMin`, the node may also describe the files with which it rejoined the context. Release 0.5.0 sends no `lastChanged`. */
interface SummaryRequest extends ContextKey, Partial<SegmentRewrite> {
  readonly segment: number
  /** The token after the requested range. If absent, the node describes only an existing file. */
  readonly nextToken?: number | undefined
}

/** The maximum number of bytes in one `ReplicaRpc.read` call. */
export const READ_BYTES_MAX = 1024 * 1024
const DATA = { lane: 'data', timeoutMs: 10_000 } as const

/** The RPCs that query another node's replica of a context. They fail with AXONIQ-7000. */
export const ReplicaRpc = {
  /** Reads bytes of a segment file. Fails unless the node has exactly the segment's records, either in its replica or in a detached one. */
  read: defineRpc<ReadRequest, Buffer>('/myelin.Retention/Read', { ...DATA, response: RAW_BYTES }),
  /**
   * Confirms that the node has a segment. The node must be a SECONDARY at the caller's membership revision and store the events durably. It
   * verifies them before responding, so the timeout allows for reading a 2 GiB segment from a slow disk.
   */
  confirm: defineRpc<ConfirmRequest, void>('/myelin.Retention/Confirm', { ...DATA, timeoutMs: 10 * 60_000 }),
  /**
   * Describes the node's segment file for this token range. If the node's segment boundaries differ, describes a virtual file with the
   * requested boundaries. Returns null if the node lacks the events.
   */
  summary: defineRpc<SummaryRequest, SegmentSummary | null>('/myelin.Retention/Summary', DATA),
  /** Returns the replica's inventory, or null if the context is not running on the node. */
  inventory: defineRpc<ContextKey, ReplicaInventory | null>('/myelin.Retention/Holding', DATA)
}

/** Implements the methods of `ReplicaRpc`. */
export function replicaMethods(options: ClusterDeps): GrpcMethod[] {
  return [
    method(ReplicaRpc.read, async request => {
      const { name, summary, position, length } = request
      if (!(position >= 0 && length <= READ_BYTES_MAX && position + length <= summary.fileLength))
        throw new Error(`invalid read of ${length} bytes at position ${position}`)
      try {
        const { retention: old, views } = runningReplica(options, request).state.segments
        return await (old.has(summary) ? old : views).read(summary, position, length)
      } catch (error) {
        const bytes = await options.eventStore.detachedReader.read(name, summary, position, length)
        if (bytes === undefined) throw error
        return bytes
      }
    }),
    method(ReplicaRpc.confirm, async request => {
      const replica = runningReplica(options, request)
      if (replica.desired.revision !== request.revision || !replica.is('SECONDARY'))
        throw new Error('its role is changing')
      await requireVolume(options)
      if (replica.state.segments.nextToken < request.summary.nextToken)
        throw new Error('it does not have the segment')
      await replica.makeDurable(request.summary, 'nextToken')
      await verifyRecords(replica, request.summary)
      if (!replica.isCurrent) throw new Error('its role is changing')
    }),
    method(ReplicaRpc.summary, async request => {
      // A forked replica must not return a summary. The caller cannot always verify a summary before adopting it.
      const isForked = options.consensus.status(request.group)?.fork !== undefined
      const summary = isForked ? undefined : await summaryFor(options, request)
      return summary ?? null
    }),
    method(
      ReplicaRpc.inventory,
      async request => (await ReplicaView.of(options, request)?.inventory()) ?? null
    )
  ]
}

async function summaryFor(
  options: ClusterDeps,
  request: SummaryRequest
): Promise<SegmentSummary | undefined> {
  const replica = ReplicaView.of(options, request)
  if (replica === undefined) return undefined
  const own = await describeOwn(replica, request).catch(() => undefined)
  return own ?? describeDetached(options, request)
}

/**
 * Describes a rewritten segment from the files with which this node rejoined the context. They may be the only copy, while every member,
 * including this one, has an outdated stub. No member could then update its stub or fetch the segment, and the leader could not send its
 * state to a node that needs the segment in full. The summary breaks that deadlock.
 *
 * A summary cannot be verified, so it must come from files whose history matched that of this context, or of the one that it started from.
 * The same goes for their transformations, unless the replica is still empty and has none to compare.
 */
export async function describeDetached(
  { metadata, eventStore }: ClusterDeps,
  { name, group, segment, nextToken, versionMin, lastChanged }: SummaryRequest
): Promise<SegmentSummary | undefined> {
  const record = metadata().find(name)
  if (record?.group !== group || nextToken === undefined || versionMin === undefined) return undefined
  const { detached, detachedReader } = eventStore
  const store = eventStore.find(record)
  const describe = async (replica: DetachedReplica) => {
    const { checkpoint } = await detachedReader.manifest(replica)
    const isComparable = store !== undefined && store.state.segments.nextToken > 0
    if (isComparable && !(await store.feature(transformationFeature).hasTransformationsOf(checkpoint)))
      return undefined
    const rewrite = { versionMin, lastChanged: lastChanged ?? nextToken - 1 }
    return detachedReader.describe(replica, [segment, nextToken], rewrite)
  }
  for (const replica of await detached.list(name)) {
    const isOurs =
      replica.cluster === metadata().cluster &&
      [record.contextId, record.firstStore].includes(replica.contextId)
    if (!isOurs || (replica.reason !== 'replaced' && !replica.id.endsWith(SET_ASIDE_SUFFIX))) continue
    const summary = await describe(replica).catch(() => undefined)
    if (summary !== undefined) return summary
  }
  return undefined
}

async function describeOwn(replica: ReplicaView, { segment, nextToken }: SummaryRequest) {
  const { segments } = replica.state
  const own = segments.retention.storedBefore(Number.POSITIVE_INFINITY).find(one => one.segment === segment)
  if (nextToken === undefined || own?.nextToken === nextToken) return own
  // During a transformation, some of the files with these tokens may already be rewritten while others are not.
  return replica.transformations.eventsLeft > 0 ? undefined : segments.views.describe(segment, nextToken)
}

/**
 * Throws if the event volume may be unmounted. An empty context can open even on a bare mount point. Events offloaded to this node would
 * then be hidden as soon as the volume is mounted.
 */
async function requireVolume({ metadata, eventStore }: ClusterDeps): Promise<void> {
  for (const name of eventStore.corruptContexts.keys()) {
    const record = metadata().find(name)
    if (record !== undefined && (await eventStore.lacksDirectory(record)))
      throw new Error(
        `the directory of context ${name} is missing on that node, so its volume may not be mounted`
      )
  }
}

function runningReplica(options: ClusterDeps, context: ContextKey): ReplicaView {
  const replica = ReplicaView.of(options, context)
  if (replica === undefined) throw new Error('the context is not running on that node')
  return replica
}

/** Verifies the segment's events on this node's disk, whichever files hold them. Starts a repair if it finds corruption. */
async function verifyRecords({ state }: ReplicaView, summary: SegmentSummary): Promise<void> {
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
