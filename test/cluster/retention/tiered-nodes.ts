import type { Test } from 'tap'
import {
  ADMIN_CONTEXT,
  DELETES_LAST_COPY_PROPERTY,
  FAILURE_TOLERANCE_PROPERTY,
  RETENTION_TIME_PROPERTY
} from '../../../src/cluster/index.js'
import { aggregateFeature, type ContextStore, retentionFeature } from '../../../src/eventstore/index.js'
import { type Logger, silentLogger } from '../../../src/kernel/index.js'
import { scanEvent } from '../../../src/wire/index.js'
import { append } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { checkpointed, createNodes, join, type MemoryNodes, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'

export const CONTEXT = 'orders'
export const AT_ONCE = { [RETENTION_TIME_PROPERTY]: '1ms' }
export const DELETING = { [RETENTION_TIME_PROPERTY]: '30d', [DELETES_LAST_COPY_PROPERTY]: 'true' }
/** With a SECONDARY, the primaries offload immediately. Without one, all events are deleted immediately. */
export const DELETING_AT_ONCE = { ...DELETING, ...AT_ONCE }
export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
/** Ten events fill a segment. */
const PAYLOAD_BYTES = 6000

type LogLine = readonly [fields: object, message: string]

/** A context on in-memory nodes. Node `a` is the only member of `_admin`, so changes are never interrupted by an election. */
export class TieredNodes {
  private constructor(
    readonly nodes: MemoryNodes,
    private readonly names: readonly string[],
    private readonly isDcb: boolean,
    private readonly lines: readonly LogLine[]
  ) {}

  /** Forms a cluster and creates the context. `roles` maps node names to roles, and an empty role means that the node is not a member. */
  static async form(
    t: Test,
    roles: Record<string, string>,
    { dcb = false, secondaryTimeoutMs = 60_000 } = {}
  ) {
    const lines: LogLine[] = []
    const keep = (...line: unknown[]) => void lines.push(line as unknown as LogLine)
    const log: Logger = { ...silentLogger, info: keep, warn: keep, child: () => log }
    const nodes = createNodes(t, log)
    nodes.secondaryTimeoutMs = secondaryTimeoutMs
    // With this size a tag table covers four events, so some tables span a segment boundary.
    if (dcb) nodes.extentBytes = 20_000
    const tiered = new TieredNodes(nodes, Object.keys(roles), dcb, lines)
    await (await nodes.start('a')).administration.initialise([])
    // The tests choose the members, so the status must not object to them.
    const metaData = { [FAILURE_TOLERANCE_PROPERTY]: '0' }
    await tiered.admin.updateContext(ADMIN_CONTEXT, metaData)
    for (const name of tiered.names.slice(1)) await tiered.joinEmpty(name)
    const members = Object.entries(roles).flatMap(([node, role]) => (role === '' ? [] : [{ node, role }]))
    await tiered.admin.createContext({ context: CONTEXT, roles: members, metaData, dcbContext: dcb })
    await until('all members run the context with the newest feature version', () =>
      members.every(
        ({ node }) => tiered.has(node) && tiered.store(node).feature(retentionFeature).isSupported
      )
    )
    return tiered
  }

  get admin() {
    return this.nodes.node('a').administration
  }

  get group(): number {
    return this.nodes.node('a').cluster.admin.metadata.find(CONTEXT)!.group
  }

  get waitsFor(): string {
    return this.admin.contexts().find(({ context }) => context === CONTEXT)?.waitsFor ?? ''
  }

  async joinEmpty(name: string): Promise<void> {
    const node = await this.nodes.start(name)
    await eventually(() => join(node, this.nodes.node('a'), []))
  }

  has(name: string): boolean {
    return this.nodes.node(name).eventStore.has(CONTEXT)
  }

  store(name: string): ContextStore {
    return this.nodes.node(name).eventStore.get(CONTEXT)
  }

  /**
   * Appends until the context has `count` events. Classic events belong to the aggregate `long`; DCB events have the id `<token>` and the
   * tag `n=<token>`.
   */
  async fill(count: number): Promise<void> {
    await eventually(async () => {
      const store = this.store(this.nodes.node('a').router.nodeFor(CONTEXT, 'leader')!)
      for (let n = store.lastToken() + 1; n < count; n++) {
        const tags = [`n=${n}`]
        const tagged = { id: String(n), name: 'Counted', tags, payloadBytes: PAYLOAD_BYTES }
        if (this.isDcb) await append(store, [tagged], { from: n, criteria: [{ tags }] })
        else
          await store
            .feature(aggregateFeature)
            .append([event('long', n, 1000 + n, 'x'.repeat(PAYLOAD_BYTES))])
      }
    })
  }

  /** Advances the clocks until the events before this token have a watermark. */
  untilMarked(token: number): Promise<void> {
    return this.passHoursUntil(
      `the events before ${token} have a watermark`,
      () => this.store('a').feature(retentionFeature).progress.markedBefore >= token
    )
  }

  /** Makes the full segments of node `a` older than the retention time of `DELETING`. */
  async ageFullSegments(): Promise<void> {
    await this.untilMarked(this.store('a').state.segments.activeSegment)
    this.nodes.clocks.pass(31 * DAY_MS)
  }

  /** Deletes the full segments of node `a`. The policy also seals its active segment, which is then retained for 30 days. */
  async deleteFullSegments(): Promise<void> {
    const { activeSegment, nextToken } = this.store('a').state.segments
    await this.ageFullSegments()
    await this.admin.updateContext(CONTEXT, DELETING)
    await this.untilDeleted(activeSegment)
    await this.untilMarked(nextToken)
  }

  untilDeleted(token: number): Promise<void> {
    return this.passHoursUntil(
      `the events before ${token} are deleted`,
      () => this.store('a').firstToken() >= token
    )
  }

  /** Advances the clocks by an hour per second, the interval between retention rounds, until the condition holds. */
  async passHoursUntil(what: string, condition: () => boolean): Promise<void> {
    const timer = virtualTime.every(1000, () => this.nodes.clocks.pass(HOUR_MS))
    await until(what, condition).finally(() => timer.cancel())
  }

  /** Waits until retention has started `count` rounds on node `a`. Rounds are counted by their single read of `isSupported`. */
  async untilRounds(count: number): Promise<void> {
    const retention = this.store('a').feature(retentionFeature)
    let rounds = 0
    const get = () => ++rounds > 0 && Reflect.get(Object.getPrototypeOf(retention), 'isSupported', retention)
    Object.defineProperty(retention, 'isSupported', { get, configurable: true })
    await until(`retention has run ${count} rounds`, () => rounds >= count)
  }

  /** Returns the fields of every log line with this message, from all nodes. */
  logged(message: string): object[] {
    return this.lines.filter(line => line[1] === message).map(([fields]) => fields)
  }

  /** Describes the node's event files in order, with `-` for a stub and `E` for a file with events. */
  files(name: string): string {
    const { fs } = this.nodes.node(name).disk
    const paths = fs.paths.filter(path => /orders(\.\d+)?\/\d+\.events$/.test(path)).sort()
    return paths.map(path => (fs.contentOf(path).indexOf('dropped') === 0 ? '-' : 'E')).join('')
  }

  async untilFiles(expected: Record<string, string>): Promise<void> {
    for (const [name, files] of Object.entries(expected))
      await until(`${name} has the files ${files}`, () => this.files(name) === files).catch(
        (error: Error) => {
          const status = JSON.stringify(this.nodes.node(name).cluster.retention.status())
          throw new Error(`${error.message}; it has ${this.files(name)}: ${status}`)
        }
      )
  }

  /** Waits until these nodes have the event. A read would not wait, because a backup without a leader serves stale data. */
  async untilEvent(token: number, ...names: string[]): Promise<void> {
    await until(`${names} have event ${token}`, () =>
      names.every(name => this.has(name) && this.store(name).lastToken() >= token)
    )
  }

  async untilProblem(name: string, problem: RegExp): Promise<void> {
    const { retention } = this.nodes.node(name).cluster
    await until(`${name} reports ${problem}`, () => problem.test(retention.status()[0]?.problem ?? ''))
  }

  /** Crashes and restarts a node, after a checkpoint and an fsync of the context's directory. */
  async restart(name: string): Promise<void> {
    await checkpointed(this.nodes.node(name), this.group)
    await this.nodes.node(name).disk.fs.syncDirectory(this.store(name).options.directory)
    await this.nodes.restart(name)
  }

  /** Reads the aggregate `long` on a node and returns its sequence numbers. */
  async read(name: string, initialSequence = 0): Promise<number[]> {
    const request = { aggregateId: 'long', initialSequence, maxSequence: 0 }
    const sequences: number[] = []
    for await (const events of this.store(name).feature(aggregateFeature).events(request))
      sequences.push(...events.map(bytes => scanEvent(bytes).sequenceNumber))
    return sequences
  }
}

/** Retries a call that may fail during an election. On timeout, rejects with the last error. */
export async function eventually<T>(call: () => Promise<T>): Promise<T> {
  let last!: Promise<T>
  await until('the call succeeds', async () => {
    last = call()
    return (await Promise.allSettled([last]))[0].status === 'fulfilled'
  }).catch(() => {})
  return last
}

export function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, i) => from + i)
}
