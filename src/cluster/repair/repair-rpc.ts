import type { GroupPosition } from '../../consensus/index.js'
import type { RecoverableEvents } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { defineRpc, RAW_BYTES, type RpcClient, type RpcMethod, rpcHandler } from '../../peers/index.js'
import {
  RECORD_READ_BYTES_MAX,
  type RecordSource,
  type SegmentSummary,
  type TokenRange
} from '../../storage/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ContextKey } from '../tiering/replica-view.js'

interface SourceName extends ContextKey {
  /** An index into the node's detached replicas. If absent, the source is the node's running replica. */
  readonly spare?: number | undefined
  /**
   * What the caller's replica had applied, if it is closed. The source may have the wanted events only in its log, and may be unable to
   * elect a leader that would tell it that they are committed.
   */
  readonly applied?: Pick<GroupPosition, 'index' | 'term' | 'digest'> | undefined
}

interface RecordsRequest extends SourceName {
  readonly token: number
  readonly offset: number
  readonly length: number
}

interface ShiftsRequest extends SourceName, Pick<SegmentSummary, 'segment' | 'nextToken' | 'version'> {}

interface CheckRequest extends SourceName {
  readonly ranges: readonly TokenRange[]
}

interface StubsRequest extends SourceName {
  readonly range: TokenRange
}

/** The timeout is long, because the remote node may have to scan a whole segment to find a record. */
const DATA = { lane: 'data', timeoutMs: 30_000 } as const
const BYTES = { ...DATA, response: RAW_BYTES }

/** The RPCs for reading repair data from a peer. Each returns an empty response if the requested detached replica does not exist. */
const RepairRpc = {
  records: defineRpc<RecordsRequest, Buffer>('/myelin.Repair/ReadRecords', BYTES),
  shifts: defineRpc<ShiftsRequest, Buffer>('/myelin.Repair/ReadShifts', BYTES),
  stubs: defineRpc<StubsRequest, SegmentSummary[] | undefined>('/myelin.Repair/ListStubs', DATA),
  supply: defineRpc<SourceName, RecoverableEvents | undefined>('/myelin.Repair/GetSupply', DATA),
  check: defineRpc<CheckRequest, void>('/myelin.Repair/Check', DATA),
  requireNoFork: defineRpc<SourceName, void>('/myelin.Repair/RequireNoFork', DATA),
  acceptLoss: defineRpc<SourceName, TokenRange[]>('/myelin.Repair/AcceptLoss', {
    ...DATA,
    timeoutMs: 10 * 60_000
  })
}
const EMPTY = Buffer.alloc(0)

/**
 * Reads records from a peer's running or detached replica. An instance serves a single attempt to repair a segment. Once a read has failed,
 * all later reads return nothing.
 */
export class PeerRecordSource implements RecordSource {
  /** Why this source is unavailable, if it is. */
  failure: string | undefined

  readonly #source: SourceName

  constructor(
    private readonly rpc: RpcClient,
    readonly node: string,
    { name, group, spare, applied }: SourceName
  ) {
    this.#source = { name, group, spare, applied }
  }

  get origin(): RecordSource['origin'] {
    return this.#source.spare === undefined ? undefined : 'detached'
  }

  records(token: number, offset: number, length: number): Promise<Buffer> {
    const request = { ...this.#source, token, offset, length: Math.min(length, RECORD_READ_BYTES_MAX) }
    return this.#read(RepairRpc.records, request)
  }

  shifts({ segment, nextToken, version }: Omit<ShiftsRequest, keyof SourceName>): Promise<Buffer> {
    return this.#read(RepairRpc.shifts, {
      ...this.#source,
      segment,
      nextToken,
      ...(version !== undefined && { version })
    })
  }

  async stubs(range: TokenRange): Promise<SegmentSummary[]> {
    return (await this.#read(RepairRpc.stubs, { ...this.#source, range })) ?? []
  }

  /** Returns which of the member's corrupt events can be recovered from directories supplied by an operator. Sets `failure` on error. */
  supply(): Promise<RecoverableEvents | undefined> {
    return this.#read(RepairRpc.supply, this.#source)
  }

  /** Asks the member to verify these events, and to report any corruption. Never rejects. */
  async check(ranges: readonly TokenRange[]): Promise<void> {
    await this.rpc.call(this.node, RepairRpc.check, { ...this.#source, ranges }).catch(() => {})
  }

  /** Sets `failure` if the member reports that its history has forked. */
  excludeIfForked(): Promise<void> {
    return this.#read(RepairRpc.requireNoFork, this.#source)
  }

  /** Asks the member to accept the loss of the events that are corrupt in every source, and returns their tokens. */
  acceptLoss(): Promise<TokenRange[]> {
    return this.rpc.call(this.node, RepairRpc.acceptLoss, this.#source).catch((cause: unknown) => {
      throw new ServerError(
        'AXONIQ-7000',
        `Failed to accept the loss of the corrupt events on ${this.node} (${reasonOf(cause)}). Run the same command against ${this.node}`,
        { cause }
      )
    })
  }

  /** Calls the member. Returns an empty response if this call or an earlier one has failed. */
  async #read<Request, Response>(
    method: RpcMethod<Request, Response>,
    request: NoInfer<Request>
  ): Promise<Response> {
    if (this.failure !== undefined) return method.response.decode(EMPTY)
    return this.rpc.call(this.node, method, request).catch((error: unknown) => {
      this.failure = reasonOf(error)
      return method.response.decode(EMPTY)
    })
  }
}

/** Implements the RPCs that `PeerRecordSource` calls. They work without a leader, and even if the replica is closed. */
export function repairMethods({ eventStore, consensus }: ClusterDeps): GrpcMethod[] {
  const { integrity } = eventStore
  const method = <Request extends SourceName, Response>(
    rpc: RpcMethod<Request, Response>,
    handle: (request: Request, source: RecordSource) => NoInfer<Response> | Promise<NoInfer<Response>>
  ) =>
    rpcHandler(rpc, async request => {
      if (request.spare !== undefined) {
        const detached = await eventStore.detachedReader.sourceAt(request.name, request.spare)
        return detached === undefined ? rpc.response.decode(EMPTY) : handle(request, detached)
      }
      if (request.applied !== undefined) consensus.learnCommit(request.group, request.applied)
      const source = integrity.recordSource(request)
      if (source === undefined) throw new ServerError('AXONIQ-7000', 'its replica is not open')
      return handle(request, source)
    })
  return [
    method(RepairRpc.records, ({ token, offset, length }, source) => {
      if (
        [token, offset, length].every(n => Number.isSafeInteger(n) && n >= 0) &&
        length <= RECORD_READ_BYTES_MAX
      )
        return source.records(token, offset, length)
      throw new ServerError('AXONIQ-7000', `invalid read of ${length} bytes at offset ${offset}`)
    }),
    method(RepairRpc.shifts, (request, source) => source.shifts(request)),
    method(RepairRpc.stubs, request => integrity.findStubs(request, request.range)),
    method(RepairRpc.supply, request => integrity.findRecoverable(request)),
    method(RepairRpc.check, async request => {
      await integrity.check(request, request.ranges)
    }),
    method(RepairRpc.requireNoFork, ({ group }) => {
      if (consensus.status(group)?.fork !== undefined)
        throw new ServerError('AXONIQ-7000', 'its history has forked')
    }),
    method(RepairRpc.acceptLoss, request => integrity.acceptLoss(request))
  ]
}
