import { ReturnedSegments } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { callNode } from '../../peers/index.js'
import { type SegmentSummary, StorageDamagedError } from '../../storage/index.js'
import { type GrpcMethod, unaryMethod } from '../../wire/grpc/index.js'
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

const ReplicaMethod = {
  summary: '/myelin.Retention/Summary',
  read: '/myelin.Retention/Read',
  confirm: '/myelin.Retention/Confirm',
  holding: '/myelin.Retention/Holding'
} as const

export const READ_BYTES_MAX = 1024 * 1024
const TIMEOUT_MS = 10_000
/** Long enough to read a segment of 2 GiB from a slow disk. */
const CONFIRM_TIMEOUT_MS = 10 * 60_000

/** What a node asks another about its replica of a context. Requests are JSON. */
export class ReplicaCalls {
  constructor(private readonly options: Pick<RetentionOptions, 'calls' | 'clock'>) {}

  /** Bytes of a segment file. Rejects unless the node has exactly its records, in whichever files, also spare ones. */
  read(node: string, call: ReadCall): Promise<Buffer> {
    return this.#call(node, ReplicaMethod.read, call)
  }

  /** Resolves if the node is a SECONDARY in the same revision, has the events of the segment durably, and has just read them intact. */
  async confirm(node: string, call: ConfirmCall): Promise<void> {
    await this.#call(node, ReplicaMethod.confirm, call)
  }

  /** The file that the node has of these tokens, or would have if its segments ended there. Null: it does not have them. */
  async summary(node: string, call: SummaryCall): Promise<SegmentSummary | null> {
    return JSON.parse(String(await this.#call(node, ReplicaMethod.summary, call))) as SegmentSummary | null
  }

  /** Null: the context does not run on the node. */
  async holding(node: string, { name, group }: ContextName): Promise<Holding | null> {
    return JSON.parse(
      String(await this.#call(node, ReplicaMethod.holding, { name, group }))
    ) as Holding | null
  }

  #call(node: string, path: string, call: ContextName): Promise<Buffer> {
    const { calls, clock } = this.options
    const timeoutMs = path === ReplicaMethod.confirm ? CONFIRM_TIMEOUT_MS : TIMEOUT_MS
    return callNode(calls, node, { path, lane: 'data' }, Buffer.from(JSON.stringify(call)), {
      clock,
      timeoutMs
    })
  }
}

/** Answers `ReplicaCalls`. */
export function replicaMethods(options: RetentionOptions): GrpcMethod[] {
  return [
    method(ReplicaMethod.read, async (call: ReadCall) => {
      const { name, summary, position, length } = call
      if (!(position >= 0 && length <= READ_BYTES_MAX && position + length <= summary.fileLength))
        throw new Error(`${length} bytes at ${position} cannot be read at once`)
      try {
        const { old, views } = runningReplica(options, call).state.segments
        return await (old.has(summary) ? old : views).read(summary, position, length)
      } catch (error) {
        const bytes = await options.eventStore.spare.read(name, summary, position, length)
        if (bytes === undefined) throw error
        return bytes
      }
    }),
    method(ReplicaMethod.confirm, async (call: ConfirmCall) => {
      const replica = runningReplica(options, call)
      if (replica.desired.revision !== call.revision || !replica.is('SECONDARY'))
        throw new Error('its role is changing')
      await requireVolume(options)
      if (replica.state.segments.nextToken < call.summary.nextToken)
        throw new Error('it does not have the segment')
      await replica.makeDurable(call.summary, 'nextToken')
      await verifyRecords(replica, call.summary)
      if (!replica.isCurrent) throw new Error('its role is changing')
      return Buffer.alloc(0)
    }),
    method(ReplicaMethod.summary, async (call: SummaryCall) => {
      // The caller may adopt the answer, and nothing would prove it wrong.
      const isForked = options.consensus.status(call.group)?.fork !== undefined
      const summary = isForked ? undefined : await summaryFor(LocalReplica.of(options, call), call)
      return Buffer.from(JSON.stringify(summary ?? null))
    }),
    method(ReplicaMethod.holding, async (call: ContextName) =>
      Buffer.from(JSON.stringify((await LocalReplica.of(options, call)?.holding()) ?? null))
    )
  ]
}

async function summaryFor(
  replica: LocalReplica | undefined,
  { segment, nextToken, versionMin }: SummaryCall
) {
  if (replica === undefined) return undefined
  const { segments, parts, options } = replica.state
  // A replica that rejoins with a preserved store is empty until the leader sends it a snapshot, and the leader may need this segment to
  // do so. Answering from the preserved files breaks that deadlock.
  if (segments.nextToken === 0 && nextToken !== undefined && versionMin !== undefined)
    return new ReturnedSegments(options).describeRewritten([segment, nextToken], versionMin)
  const own = segments.old.storedBefore(Number.POSITIVE_INFINITY).find(one => one.segment === segment)
  if (nextToken === undefined || own?.nextToken === nextToken) return own
  // While a transformation is under way, one of the files with these tokens may have its changes, and the next one not.
  return parts.transformations.backlog.eventsLeft > 0
    ? undefined
    : segments.views.describe(segment, nextToken)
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
  const { old, views, integrity } = state.segments
  try {
    await (old.has(summary) ? old : views).verify(summary)
  } catch (error) {
    if (!(error instanceof StorageDamagedError)) throw error
    for (const { segment, nextToken } of state.segments.summaries())
      if (segment < summary.nextToken && nextToken > summary.segment) await integrity.check(segment)
    throw error
  }
}

function method<Call>(path: string, answer: (call: Call) => Promise<Buffer>): GrpcMethod {
  return unaryMethod(
    path,
    request =>
      answer(JSON.parse(String(request)) as Call).catch((cause: unknown) => {
        throw new ServerError('AXONIQ-7000', reasonOf(cause), { cause })
      }),
    { anyContext: true }
  )
}
