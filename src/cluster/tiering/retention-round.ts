import { retentionFeature } from '../../eventstore/index.js'
import { reasonOf } from '../../kernel/index.js'
import { type SegmentSummary, StorageCorruptionError } from '../../storage/index.js'
import type { RetentionPolicy } from '../metadata/context-properties.js'
import type { LocalReplica } from './local-replica.js'
import { ReplicaRpc } from './replica-calls.js'
import type { RetentionOptions } from './retention-options.js'

/** A round offloads or fetches at most this many segments, so that other contexts get their turn. */
const SEGMENTS_MAX = 64

/** Brings the files of one context closer to what its properties and roles say. Stores no tasks, so a round may end at any point. */
export class RetentionRound {
  constructor(
    private readonly options: RetentionOptions,
    private readonly replica: LocalReplica
  ) {}

  /** Rejects with what holds it up, as a text for operators. */
  async run({ keptMs, deletes }: RetentionPolicy): Promise<void> {
    const { replica } = this
    const { clock, consensus } = this.options
    // One clock is enough here: a wrong one only moves events to the secondaries at the wrong time.
    const oldBefore =
      Number.isFinite(keptMs) && !deletes ? await this.#old.endOfSegmentsSealedBy(clock.now() - keptMs) : 0
    if (oldBefore > 0 && consensus.status(replica.record.group)?.role === 'leader')
      await this.#expire(oldBefore)
    if (this.#old.hasDeleted && !this.#old.isHeld)
      await this.#old.removeBefore((await replica.checkpoint()).firstToken)
    if (replica.desiredRole === undefined) return
    const [cut] = this.#old.offloaded.filter(({ segment }) => segment < replica.state.segments.firstToken)
    // Its failure must not keep the other segments from being fetched, and a fetch may still succeed for this one.
    const failure = cut && (await this.#restore(cut).then(() => undefined, reasonOf))
    if (replica.desiredRole !== 'PRIMARY' || !this.#hasSecondary) await this.#fetch()
    else if (replica.is('PRIMARY')) await this.#offload(Math.min(oldBefore, replica.retention.expiredBefore))
    if (cut !== undefined && this.#old.isOffloaded(cut.segment))
      throw new Error(
        `The remaining events of the partly deleted segment ${cut.segment} cannot be fetched: ${failure}`
      )
  }

  /** A member with other boundaries removes the deleted events of a segment, and then cannot serve its file any more. */
  async #restore(summary: SegmentSummary): Promise<void> {
    if (this.#old.isHeld) throw new Error('a backup or a transfer is copying the files of this node')
    await this.options.eventStore.integrity.restoreStub(this.replica.record, summary.segment)
    this.#log(summary, 'the remaining events of a partly deleted segment were fetched')
  }

  get #old() {
    return this.replica.state.segments.retention
  }

  /** A node that was removed and added again does not count: it begins empty, and only after its earlier member has left. */
  get #hasSecondary(): boolean {
    const { secondaries, membership } = this.replica
    return secondaries.some(
      ({ id, node }) =>
        !membership.members.some(
          other => other.node === node && other.id !== id && !this.replica.hasLostLog(other)
        )
    )
  }

  async #expire(token: number): Promise<void> {
    const { retention, store } = this.replica
    if (token > retention.expiredBefore) await store.feature(retentionFeature).expireBefore(token)
  }

  async #offload(token: number): Promise<void> {
    const { replica } = this
    // A SECONDARY with other boundaries may have removed the deleted events of a segment, and could not serve it.
    const whole = this.#old
      .storedBefore(token)
      .filter(({ segment }) => segment >= replica.state.segments.firstToken)
    for (const summary of whole.slice(0, SEGMENTS_MAX)) {
      if (this.#old.isHeld || !replica.isCurrent) return
      await replica.makeDurable(summary, 'fullBefore')
      const nodes = await Promise.all(replica.secondaries.map(({ node }) => this.#confirm(node, summary)))
      const evidence = { kind: 'attested', nodes, required: replica.secondaries.length } as const
      if (
        !(await replica.hasNewestConfiguration()) ||
        !(await this.#old.offload(summary, evidence, () => replica.isCurrent))
      )
        return
      this.#log(summary, 'old events dropped: they are read from a SECONDARY')
    }
  }

  async #confirm(node: string, summary: SegmentSummary): Promise<string> {
    const { record, desired } = this.replica
    try {
      if (!this.options.connected().includes(node)) throw new Error('it is not connected')
      await this.options.rpc.call(node, ReplicaRpc.confirm, {
        name: record.name,
        group: record.group,
        revision: desired.revision,
        summary
      })
      return node
    } catch (cause) {
      throw new Error(
        `Old events from ${summary.segment} on are kept until the SECONDARY ${node} confirms them: ${reasonOf(cause)}`,
        { cause }
      )
    }
  }

  /** The newest come first. If the oldest are lost everywhere, the others are still saved. */
  async #fetch(): Promise<void> {
    const { fs, directory, freeBytesMin } = this.replica.store.options
    await this.#takeBack()
    for (const summary of this.#old.offloaded.reverse().slice(0, SEGMENTS_MAX)) {
      if (!this.replica.isCurrent) return
      // Twice the minimum stays free, so that old events do not take the space that appends need.
      if ((await fs.freeBytes(directory)) - summary.fileLength < 2 * freeBytesMin)
        throw new Error(
          `The disk of ${directory} has no room for the old events that this node has to fetch: free some space, or add a SECONDARY with more`
        )
      await this.#old.fetch(summary)
      this.#log(summary, 'old events fetched')
    }
  }

  async #takeBack(): Promise<void> {
    const dropped = new Map(this.#old.offloaded.map(summary => [summary.segment, summary]))
    if (dropped.size === 0) return
    for (const { segment, path } of await this.options.eventStore.spare.movable(this.replica.record.name)) {
      const summary = dropped.get(segment)
      if (summary === undefined) continue
      try {
        await this.#old.restoreFrom(summary, path)
        dropped.delete(segment)
        this.#log(summary, 'old events taken back from a file on this node')
      } catch (error) {
        // It may be a stub itself, or still being copied.
        if (!(error instanceof StorageCorruptionError)) throw error
        this.options.log.debug({ reason: error.message }, 'a file is not the dropped segment of its name')
      }
    }
  }

  #log({ segment, nextToken, fileLength }: SegmentSummary, message: string): void {
    const fields = {
      context: this.replica.record.name,
      firstToken: segment,
      lastToken: nextToken - 1,
      bytes: fileLength
    }
    this.options.log.info(fields, message)
  }
}
