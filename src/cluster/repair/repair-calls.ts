import type { Supply } from '../../eventstore/index.js'
import { type Clock, reasonOf } from '../../kernel/index.js'
import { callNode, type NodeCalls } from '../../peers/index.js'
import {
  RECORDS_BYTES_MAX,
  type RecordSource,
  type SegmentSummary,
  type TokenRange
} from '../../storage/index.js'
import { type GrpcMethod, unaryMethod } from '../../wire/grpc/index.js'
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

const RepairMethod = {
  records: '/myelin.Repair/ReadRecords',
  shifts: '/myelin.Repair/ReadShifts',
  stubs: '/myelin.Repair/ListStubs',
  supply: '/myelin.Repair/GetSupply',
  check: '/myelin.Repair/Check',
  requireNoFork: '/myelin.Repair/RequireNoFork',
  acceptLoss: '/myelin.Repair/AcceptLoss'
} as const

/** The other side may have to walk through a whole segment to find the record. */
const TIMEOUT_MS = 30_000
const ACCEPT_LOSS_TIMEOUT_MS = 10 * 60_000
const NOTHING = Buffer.alloc(0)

/** The records of another node's replica or spare directory, for one attempt to repair a segment. After its first failure it gives nothing. Requests are JSON. */
export class MemberSource implements RecordSource {
  /** Why the member cannot be asked. */
  failure: string | undefined

  constructor(
    private readonly options: { readonly calls: NodeCalls; readonly clock: Clock },
    readonly node: string,
    private readonly context: SourceName
  ) {}

  get origin(): RecordSource['origin'] {
    return this.context.spare === undefined ? undefined : 'spare'
  }

  records(token: number, offset: number, length: number): Promise<Buffer> {
    const call = { token, offset, length: Math.min(length, RECORDS_BYTES_MAX) }
    return this.#read(RepairMethod.records, call)
  }

  shifts({ segment, nextToken, version }: Omit<ShiftsCall, keyof SourceName>): Promise<Buffer> {
    return this.#read(RepairMethod.shifts, { segment, nextToken, version })
  }

  async stubs(range: TokenRange): Promise<SegmentSummary[]> {
    const answer = await this.#read(RepairMethod.stubs, { range })
    return answer.length === 0 ? [] : (JSON.parse(String(answer)) as SegmentSummary[])
  }

  /** What the folders that were named on the member had of its corrupt events. Sets `failure` if it does not say. */
  async supply(): Promise<Supply | undefined> {
    const answer = await this.#read(RepairMethod.supply, {})
    return answer.length === 0 ? undefined : (JSON.parse(String(answer)) as Supply)
  }

  /** Has the member read these events, and report them if they are corrupt. Never rejects. */
  async check(ranges: readonly TokenRange[]): Promise<void> {
    await this.#call(RepairMethod.check, { ranges }, TIMEOUT_MS).catch(() => {})
  }

  /** Sets `failure` if the member knows that its history has forked. */
  async excludeIfForked(): Promise<void> {
    await this.#read(RepairMethod.requireNoFork, {})
  }

  /** Has the member give up the events that are intact nowhere, and returns their tokens. */
  async acceptLoss(): Promise<TokenRange[]> {
    const answer = await this.#call(RepairMethod.acceptLoss, {}, ACCEPT_LOSS_TIMEOUT_MS).catch(
      (cause: unknown) => {
        throw new ServerError(
          'AXONIQ-7000',
          `${this.node} has not given up its corrupt events (${reasonOf(cause)}): send the same command to ${this.node}`,
          { cause }
        )
      }
    )
    return JSON.parse(String(answer)) as TokenRange[]
  }

  async #read(path: string, call: object): Promise<Buffer> {
    if (this.failure !== undefined) return NOTHING
    return this.#call(path, call, TIMEOUT_MS).catch((error: unknown) => {
      this.failure = reasonOf(error)
      return NOTHING
    })
  }

  #call(path: string, call: object, timeoutMs: number): Promise<Buffer> {
    const { calls, clock } = this.options
    const { name, group, spare } = this.context
    const request = Buffer.from(JSON.stringify({ name, group, spare, ...call }))
    return callNode(calls, this.node, { path, lane: 'data' }, request, { clock, timeoutMs })
  }
}

/** Answers `MemberSource`. A replica needs no leader for this, and need not even be open. */
export function repairMethods({
  eventStore,
  consensus
}: Pick<RetentionOptions, 'eventStore' | 'consensus'>): GrpcMethod[] {
  const { integrity } = eventStore
  const method = <Call extends SourceName>(
    path: string,
    answer: (source: RecordSource, call: Call) => Promise<Buffer>
  ) =>
    unaryMethod(
      path,
      async request => {
        const call = JSON.parse(String(request)) as Call
        if (call.spare !== undefined) {
          const spare = await eventStore.spare.sourceAt(call.name, call.spare)
          return spare === undefined ? NOTHING : answer(spare, call)
        }
        const source = integrity.sourceOf(call)
        if (source === undefined) throw new ServerError('AXONIQ-7000', 'its replica is not open')
        return answer(source, call)
      },
      { anyContext: true }
    )
  return [
    method<RecordsCall>(RepairMethod.records, async (source, { token, offset, length }) => {
      if (
        [token, offset, length].every(n => Number.isSafeInteger(n) && n >= 0) &&
        length <= RECORDS_BYTES_MAX
      )
        return source.records(token, offset, length)
      throw new ServerError('AXONIQ-7000', `${length} bytes at ${offset} cannot be read at once`)
    }),
    method<ShiftsCall>(RepairMethod.shifts, (source, call) => source.shifts(call)),
    method<StubsCall>(RepairMethod.stubs, async (_source, call) =>
      Buffer.from(JSON.stringify(integrity.stubsOf(call, call.range)))
    ),
    method<SourceName>(RepairMethod.supply, async (_source, call) => {
      const supply = await integrity.supplyOf(call)
      return supply === undefined ? NOTHING : Buffer.from(JSON.stringify(supply))
    }),
    method<CheckCall>(RepairMethod.check, (_source, call) =>
      integrity.check(call, call.ranges).then(() => NOTHING)
    ),
    method<SourceName>(RepairMethod.requireNoFork, async (_source, { group }) => {
      if (consensus.status(group)?.fork === undefined) return NOTHING
      throw new ServerError('AXONIQ-7000', 'its history has forked')
    }),
    method<SourceName>(RepairMethod.acceptLoss, async (_source, call) =>
      Buffer.from(JSON.stringify(await integrity.acceptLoss(call)))
    )
  ]
}
