import type { SegmentRewrite } from '../../eventstore/index.js'
import { defaultNumber, reasonOf, Semaphore, sleep } from '../../kernel/index.js'
import type { OffloadedRead, SegmentSummary } from '../../storage/index.js'
import { GrpcStatus, ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { storesEvents } from '../metadata/records.js'
import { describeDetached, READ_BYTES_MAX, ReplicaRpc } from './replica-rpc.js'
import type { ContextKey } from './replica-view.js'

const RETRY_MS = 250
/** How long a read that fails fast waits for a connected SECONDARY, which may be starting, or may just have replaced the segment. */
const FAIL_FAST_WAIT_MS = 2000
const READS_MAX = 32

/**
 * Reads offloaded segments from the members that hold them. Falls back to the detached replicas of any node. A read retries until
 * a source is available, so that clients do not notice a node restart.
 */
export class RemoteSegmentReader {
  readonly stats = { active: 0 }
  readonly #slots = new Semaphore(READS_MAX)

  constructor(private readonly options: ClusterDeps) {}

  /** Fills the target buffer. Rejects with AXONIQ-7000 if no source responds within `myelin.event.secondary-timeout`. */
  async read(context: ContextKey, read: OffloadedRead): Promise<void> {
    this.stats.active++
    try {
      for (let at = 0; at < read.target.length; at += READ_BYTES_MAX) {
        const target = read.target.subarray(at, at + READ_BYTES_MAX)
        await this.#readChunk(context, { ...read, target, position: read.position + at })
      }
    } finally {
      this.stats.active--
    }
  }

  /** Returns each reachable member's summary of a segment, newest version first. Versions differ while a transformation is running. */
  async findSummaries(
    { name, group }: ContextKey,
    segment: number,
    nextToken?: number,
    rewrite?: SegmentRewrite
  ): Promise<SegmentSummary[]> {
    const nodes = this.#candidates(group).filter(node => this.options.connected().includes(node))
    const request = { name, group, segment, nextToken, ...rewrite }
    const responses = await Promise.all([
      ...nodes.map(node => this.options.rpc.call(node, ReplicaRpc.summary, request).catch(() => null)),
      describeDetached(this.options, request).catch(() => null)
    ])
    return responses
      .flatMap(summary => summary ?? [])
      .filter(summary => summary.nextToken === (nextToken ?? summary.nextToken))
      .sort((a, b) => (b.version ?? 0) - (a.version ?? 0))
  }

  async #readChunk(
    { name, group }: ContextKey,
    { summary, target, position, firstReplica, signal, failsFast }: OffloadedRead
  ): Promise<void> {
    const { clock, connected, node: self, eventStore } = this.options
    const { secondaryTimeoutMs = defaultNumber('myelin.event.secondary-timeout') } = this.options
    const call = { name, group, summary, position, length: target.length }
    const deadlineMs =
      clock.monotonicMs() +
      Math.min(secondaryTimeoutMs, failsFast ? FAIL_FAST_WAIT_MS : Number.POSITIVE_INFINITY)
    const reasons = new Map<string, string>()
    let isStubChecked = false
    do {
      const members = this.#candidates(group)
      const rotated = members.map((_, i) => members[(firstReplica + i) % members.length]!)
      for (const node of new Set([...rotated, self, ...connected()])) {
        try {
          if (node !== self && !connected().includes(node)) throw new Error('it is not connected')
          const read = () =>
            node === self
              ? eventStore.detachedReader.read(name, summary, position, target.length)
              : this.options.rpc.call(node, ReplicaRpc.read, call)
          const bytes = await this.#slots.run(read, name)
          if (bytes?.copy(target) === target.length) return
        } catch (error) {
          if (members.includes(node)) reasons.set(node, `${node}: ${reasonOf(error)}`)
        }
      }
      // A waiting read holds memory. Fail it once other reads of this context are queued for memory, or it would starve them.
      if (this.options.isShortOfMemory?.(name)) break
      if (failsFast && !this.#isSecondaryConnected(group)) break
      // Do not await the stub check. It waits for any running fetch, and this read may be part of that fetch, which would deadlock. If the
      // check replaces the stub, `signal` aborts this read.
      if (!isStubChecked) void eventStore.integrity.checkStub({ name, group }, summary.segment)
      isStubChecked = true
      await sleep(clock, RETRY_MS)
      signal.throwIfAborted()
    } while (clock.monotonicMs() < deadlineMs)
    throw new ServerError(
      'AXONIQ-7000',
      `Events ${summary.segment} to ${summary.nextToken - 1} of context ${name} were offloaded from this node, and no other member can serve them (${[...reasons.values()].join('; ') || 'there are no other members'}). Start a SECONDARY of the context, or see docs/how-to/set-up-tiered-storage.md`,
      { status: GrpcStatus.UNAVAILABLE }
    )
  }

  #isSecondaryConnected(group: number): boolean {
    const { consensus, connected } = this.options
    const { members = [] } = consensus.membershipOf(group) ?? {}
    return members.some(({ role, node }) => role === 'SECONDARY' && connected().includes(node))
  }

  /** Returns the other replicas in order of preference: secondaries and then backups, which retain all events, and finally primaries. */
  #candidates(group: number): string[] {
    const { members = [], self } = this.options.consensus.membershipOf(group) ?? {}
    const rank = (role: string) => (role === 'SECONDARY' ? 0 : role === 'PRIMARY' ? 2 : 1)
    return members
      .filter(({ id, role }) => id !== self && storesEvents(role))
      .sort((a, b) => rank(a.role) - rank(b.role))
      .map(({ node }) => node)
  }
}
