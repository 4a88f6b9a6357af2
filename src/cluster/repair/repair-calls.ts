import type { Supply } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { defineRpc, RAW_BYTES, type RpcClient, type RpcMethod, rpcHandler } from '../../peers/index.js'
import {
  RECORDS_BYTES_MAX,
  type RecordSource,
  type SegmentSummary,
  type TokenRange
} from '../../storage/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import { ServerError } from '../../wire/index.js'
import type { ContextName } from '../tiering/local-replica.js'
import type { RetentionOptions } from '../tiering/retention-options.js'

interface SourceName extends ContextName {
  /** A position among the node's spare directories. Absent: its replica. */
  readonly spare?: number | undefined
}

interface RecordsCall extends SourceName {
  readonly token: number
  readonly offset: number
  readonly length: number
}

interface ShiftsCall extends SourceName, Pick<SegmentSummary, 'segment' | 'nextToken' | 'version'> {}

interface CheckCall extends SourceName {
  readonly ranges: readonly TokenRange[]
}

interface StubsCall extends SourceName {
  readonly range: TokenRange
}

/** The other node may have to scan a whole segment to find a record. */
const DATA = { lane: 'data', timeoutMs: 30_000 } as const
const BYTES = { ...DATA, response: RAW_BYTES }

/** Each method returns an empty response if the requested spare directory does not exist. */
const RepairRpc = {
  records: defineRpc<RecordsCall, Buffer>('/myelin.Repair/ReadRecords', BYTES),
  shifts: defineRpc<ShiftsCall, Buffer>('/myelin.Repair/ReadShifts', BYTES),
  stubs: defineRpc<StubsCall, SegmentSummary[] | undefined>('/myelin.Repair/ListStubs', DATA),
  supply: defineRpc<SourceName, Supply | undefined>('/myelin.Repair/GetSupply', DATA),
  check: defineRpc<CheckCall, void>('/myelin.Repair/Check', DATA),
  requireNoFork: defineRpc<SourceName, void>('/myelin.Repair/RequireNoFork', DATA),
  acceptLoss: defineRpc<SourceName, TokenRange[]>('/myelin.Repair/AcceptLoss', {
    ...DATA,
    timeoutMs: 10 * 60_000
  })
}
const NOTHING = Buffer.alloc(0)

/** The records of another node's replica or spare directory, for one attempt to repair a segment. After its first failure it gives nothing. */
export class MemberSource implements RecordSource {
  /** Why the member cannot be asked. */
  failure: string | undefined

  readonly #source: SourceName

  constructor(
    private readonly rpc: RpcClient,
    readonly node: string,
    { name, group, spare }: SourceName
  ) {
    this.#source = { name, group, spare }
  }

  get origin(): RecordSource['origin'] {
    return this.#source.spare === undefined ? undefined : 'spare'
  }

  records(token: number, offset: number, length: number): Promise<Buffer> {
    return this.#read(RepairRpc.records, {
      ...this.#source,
      token,
      offset,
      length: Math.min(length, RECORDS_BYTES_MAX)
    })
  }

  shifts({ segment, nextToken, version }: Omit<ShiftsCall, keyof SourceName>): Promise<Buffer> {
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

  /** What the folders that were named on the member had of its corrupt events. Sets `failure` if it does not say. */
  supply(): Promise<Supply | undefined> {
    return this.#read(RepairRpc.supply, this.#source)
  }

  /** Has the member read these events, and report them if they are corrupt. Never rejects. */
  async check(ranges: readonly TokenRange[]): Promise<void> {
    await this.rpc.call(this.node, RepairRpc.check, { ...this.#source, ranges }).catch(() => {})
  }

  /** Sets `failure` if the member knows that its history has forked. */
  excludeIfForked(): Promise<void> {
    return this.#read(RepairRpc.requireNoFork, this.#source)
  }

  /** Has the member give up the events that are intact nowhere, and returns their tokens. */
  acceptLoss(): Promise<TokenRange[]> {
    return this.rpc.call(this.node, RepairRpc.acceptLoss, this.#source).catch((cause: unknown) => {
      throw new ServerError(
        'AXONIQ-7000',
        `${this.node} has not given up its corrupt events (${reasonOf(cause)}): send the same command to ${this.node}`,
        { cause }
      )
    })
  }

  /** Returns an empty response if this call or an earlier one has failed. */
  async #read<Request, Response>(
    method: RpcMethod<Request, Response>,
    request: NoInfer<Request>
  ): Promise<Response> {
    if (this.failure !== undefined) return method.response.decode(NOTHING)
    return this.rpc.call(this.node, method, request).catch((error: unknown) => {
      this.failure = reasonOf(error)
      return method.response.decode(NOTHING)
    })
  }
}

/** Answers `MemberSource`. A replica needs no leader for this, and need not even be open. */
export function repairMethods({
  eventStore,
  consensus
}: Pick<RetentionOptions, 'eventStore' | 'consensus'>): GrpcMethod[] {
  const { integrity } = eventStore
  const method = <Request extends SourceName, Response>(
    rpc: RpcMethod<Request, Response>,
    handle: (call: Request, source: RecordSource) => NoInfer<Response> | Promise<NoInfer<Response>>
  ) =>
    rpcHandler(rpc, async call => {
      if (call.spare !== undefined) {
        const spare = await eventStore.spare.sourceAt(call.name, call.spare)
        return spare === undefined ? rpc.response.decode(NOTHING) : handle(call, spare)
      }
      const source = integrity.sourceOf(call)
      if (source === undefined) throw new ServerError('AXONIQ-7000', 'its replica is not open')
      return handle(call, source)
    })
  return [
    method(RepairRpc.records, ({ token, offset, length }, source) => {
      if (
        [token, offset, length].every(n => Number.isSafeInteger(n) && n >= 0) &&
        length <= RECORDS_BYTES_MAX
      )
        return source.records(token, offset, length)
      throw new ServerError('AXONIQ-7000', `${length} bytes at ${offset} cannot be read at once`)
    }),
    method(RepairRpc.shifts, (call, source) => source.shifts(call)),
    method(RepairRpc.stubs, call => integrity.stubsOf(call, call.range)),
    method(RepairRpc.supply, call => integrity.supplyOf(call)),
    method(RepairRpc.check, async call => {
      await integrity.check(call, call.ranges)
    }),
    method(RepairRpc.requireNoFork, ({ group }) => {
      if (consensus.status(group)?.fork !== undefined)
        throw new ServerError('AXONIQ-7000', 'its history has forked')
    }),
    method(RepairRpc.acceptLoss, call => integrity.acceptLoss(call))
  ]
}
