import { isDeepStrictEqual } from 'node:util'
import type { QuarantineStatus, RestoredEntry } from '../../../api/index.js'
import type { EventStore, QuarantinedEvents, QuarantineEntry, TokenRange } from '../../../eventstore/index.js'
import {
  type Clock,
  DelayedTask,
  formatAddress,
  type Logger,
  Mutex,
  reasonOf
} from '../../../kernel/index.js'
import type { PeerAddress } from '../../../peers/index.js'
import { type Evidence, StorageCorruptionError } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ClusterMetadata } from '../../metadata/cluster-metadata.js'
import { checkName } from '../../metadata/names.js'
import type { AttestAnswer, AttestCall, FailingChange } from '../../rpc/protocol.js'
import { archivingMembers } from './attester.js'

export interface QuarantineKeeperOptions {
  /** Name of this node. */
  readonly node: string
  readonly metadata: () => ClusterMetadata
  readonly connected: () => readonly string[]
  readonly eventStore: EventStore
  /** Asks a node, which may be this one: by name within the cluster, by address outside it. */
  readonly attest: (node: string | PeerAddress, call: AttestCall) => Promise<AttestAnswer>
  readonly clock: Clock
  readonly log: Logger
}

interface Progress {
  entry: QuarantineEntry
  bytes: number
  events?: QuarantinedEvents & { readonly files: readonly string[] }
  keptBecause: string
  attempts: number
  /** Monotonic. */
  dueMs: number
  /** The range that was not attested last time. It is asked about first, so that no member reads the others in vain. */
  doubtful?: TokenRange | undefined
  /** An operator's command, or the automatic purge, is changing the entry. */
  isLocked?: boolean
}

const POLL_MS = 1000
/** With more entries, polls are further apart, so that their cost stays the same. */
const ENTRIES_PER_POLL = 50
const BACKOFF_MS_MAX = 10 * 60_000
const UNFINISHED = 'its files are still being moved, or its note is lost'
const PRESERVED = 'an operator has ordered that these files be preserved'

/**
 * Looks after this node's quarantine. An entry is purged when an operator says so, when its context is deleted, or when enough members have
 * attested all its events. Age and disk pressure never purge anything (ADR 25).
 */
export class QuarantineKeeper {
  readonly #entries = new Map<string, Progress>()
  readonly #refreshMutex = new Mutex()
  readonly #nextPoll: DelayedTask

  constructor(private readonly options: QuarantineKeeperOptions) {
    this.#nextPoll = new DelayedTask(options.clock, () => void this.#poll())
  }

  /** The number and size of the entries, as of the last poll. */
  get totals(): { readonly entries: number; readonly bytes: number } {
    return {
      entries: this.#entries.size,
      bytes: [...this.#entries.values()].reduce((sum, { bytes }) => sum + bytes, 0)
    }
  }

  /** The entries that may hold events of a deleted context, and that no tombstone reaches, because their origin is not certain. */
  get unerased(): FailingChange[] {
    const metadata = this.options.metadata()
    const origins = [undefined, ...metadata.recoveries.map(({ lostCluster }) => lostCluster)]
    return [...this.#entries.values()]
      .map(({ entry }) => entry)
      .filter(
        ({ cluster, context }) =>
          origins.includes(cluster) && metadata.hasHad(context) && !metadata.find(context)
      )
      .map(({ context, id }) => ({
        context,
        reason: `it no longer exists, but the quarantine entry ${id} may hold its events. Purge or restore that entry with "myelin quarantine"`
      }))
  }

  start(): void {
    this.#nextPoll.reschedule(POLL_MS * (1 + this.#entries.size / ENTRIES_PER_POLL))
  }

  stop(): void {
    this.#nextPoll.stop()
  }

  async list(): Promise<QuarantineStatus[]> {
    await this.#refresh()
    const statuses: QuarantineStatus[] = []
    for (const progress of [...this.#entries.values()]) {
      const { id, context, reason, directory, atMs } = progress.entry
      // The entry may be purged while it is read.
      const { ranges = [] } = (await this.#eventsOf(progress).catch(() => undefined)) ?? {}
      const tokens = ranges.length > 0 && { firstToken: ranges[0]!.from, lastToken: ranges.at(-1)!.to - 1 }
      statuses.push({
        id,
        context,
        reason,
        directory,
        atMs,
        bytes: progress.bytes,
        ...tokens,
        keptBecause: progress.keptBecause
      })
    }
    return statuses
  }

  /** Destroys an entry on an operator's order. Rejects with AXONIQ-1302 if there is none, and with AXONIQ-1900 while it is being changed. */
  async purge(id: string): Promise<void> {
    await this.#purge(await this.#find(id), { kind: 'ordered' })
  }

  /**
   * Makes an entry the store with which the next context of this name begins. Rejects like `purge`, with AXONIQ-1304 if the name is taken,
   * and with AXONIQ-9000 if the entry is corrupt or incomplete.
   */
  async restore(id: string, context: string): Promise<RestoredEntry> {
    const { metadata, eventStore, log } = this.options
    checkName(context)
    const progress = await this.#find(id)
    if (
      metadata().find(context) !== undefined ||
      (await eventStore.preserved.restored(context)) !== undefined
    )
      throw new ServerError(
        'AXONIQ-1304',
        `There already is a context ${context}, or a restored store that waits for one. Nothing was changed: choose another name`
      )
    return this.#locked(progress, async () => {
      const { nextToken, ...store } = await eventStore.files
        .restoreQuarantined(progress.entry, context)
        .catch((error: unknown) => {
          if (!(error instanceof StorageCorruptionError)) throw error
          throw new ServerError(
            'AXONIQ-9000',
            `Quarantine entry ${id} cannot be restored, and stays where it is: ${error.message}`
          )
        })
      log.info({ id, context }, 'quarantine entry restored')
      return { context, events: nextToken, ...store, node: this.options.node, adminNode: this.#adminNode() }
    })
  }

  #adminNode(): RestoredEntry['adminNode'] {
    const { node: self, connected } = this.options
    const metadata = this.options.metadata()
    if (!metadata.nodes.some(({ name }) => name === self)) return undefined
    const admins = metadata.groupOf(metadata.admin).members.map(({ node }) => node)
    const chosen = admins.find(node => connected().includes(node)) ?? admins[0]
    const record = admins.includes(self) ? undefined : metadata.nodes.find(({ name }) => name === chosen)
    return record && { host: record.host, httpPort: record.httpPort }
  }

  async #find(id: string): Promise<Progress> {
    await this.#refresh()
    const found = this.#entries.get(id)
    if (found !== undefined) return found
    throw new ServerError(
      'AXONIQ-1302',
      `This node has no quarantine entry ${id}: see "myelin quarantine list"`
    )
  }

  async #poll(): Promise<void> {
    const { clock, log } = this.options
    try {
      await this.#refresh()
      for (const progress of [...this.#entries.values()]) {
        const isDue = clock.monotonicMs() >= progress.dueMs || this.#orderFor(progress.entry) === 'erase'
        if (this.#nextPoll.isStopped || progress.isLocked || !isDue) continue
        progress.keptBecause = (await this.#expire(progress).catch(reasonOf)) ?? ''
        progress.dueMs = clock.monotonicMs() + Math.min(POLL_MS * 2 ** progress.attempts++, BACKOFF_MS_MAX)
      }
    } catch (error) {
      log.debug({ reason: reasonOf(error) }, 'the quarantine could not be listed')
    }
    this.start()
  }

  /** One at a time, because an older listing that ends later would drop the entries that a newer one has found. */
  #refresh(): Promise<void> {
    return this.#refreshMutex.run(() => this.#readEntries())
  }

  async #readEntries(): Promise<void> {
    const { quarantine } = this.options.eventStore
    const entries = await quarantine.list()
    const ids = new Set(entries.map(({ id }) => id))
    for (const id of this.#entries.keys()) if (!ids.has(id)) this.#entries.delete(id)
    for (const entry of entries) {
      const known = this.#entries.get(entry.id)
      if (known?.isLocked || (entry.isComplete && isDeepStrictEqual(known?.entry, entry))) continue
      const bytes = await quarantine.bytesOf(entry)
      const keptBecause = entry.isComplete ? 'the members have not been asked yet' : UNFINISHED
      if (this.#entries.get(entry.id) === known)
        this.#entries.set(entry.id, { entry, bytes, keptBecause, attempts: 0, dueMs: -Infinity })
    }
  }

  async #eventsOf(progress: Progress): Promise<QuarantinedEvents> {
    const { eventStore } = this.options
    // Retention may take files back, and an operator may put some in.
    const files = await eventStore.quarantine.eventFiles(progress.entry.directory)
    if (!isDeepStrictEqual(files, progress.events?.files))
      progress.events = { files, ...(await eventStore.files.quarantinedEvents(progress.entry)) }
    return progress.events!
  }

  /** Purges the entry if there is evidence. Otherwise resolves with the reason why it stays. */
  async #expire(progress: Progress): Promise<string | undefined> {
    const { entry } = progress
    const { contextId, member } = entry
    if (!entry.isComplete) return UNFINISHED
    if (entry.cluster === undefined || contextId === undefined)
      return 'it is not known which context the files belonged to'
    const order = this.#orderFor(entry)
    if (order !== undefined) return order === 'erase' ? this.#purge(progress, { kind: 'ordered' }) : PRESERVED
    if (entry.reason === 'superseded')
      return 'it may hold data that was lost when another replica continued alone'

    const events = await this.#eventsOf(progress)
    const { ranges, last, corruptFile } = events
    if (corruptFile !== undefined) return `${corruptFile} is corrupt, so its events cannot be compared`
    if (ranges.length === 0) return this.#purge(progress, { kind: 'empty' })
    const { cluster, nodes } = this.#witnesses(entry)
    const isDoubtful = (range: TokenRange) => Number(range === progress.doubtful)
    const attested: Attested[] = []
    for (const range of ranges.toReversed().sort((a, b) => isDoubtful(b) - isDoubtful(a))) {
      const outcome = await this.#collect(entry, nodes, {
        cluster,
        contextId,
        member,
        ...range,
        last: range === ranges.at(-1) ? last : undefined
      })
      if (outcome === 'erase') return this.#purge(progress, { kind: 'ordered' })
      if (outcome === 'preserve') return PRESERVED
      if ('missing' in outcome) {
        progress.doubtful = range
        return `too few members have tokens ${range.from} to ${range.to - 1} intact (${outcome.missing})`
      }
      attested.push(outcome)
    }
    if ((await this.#eventsOf(progress)) !== events) return 'its files are changing'
    const [first] = attested as [Attested]
    if (attested.some(({ revision }) => revision !== first.revision))
      return 'the members of the context are changing'
    return this.#purge(progress, { kind: 'attested', nodes: first.nodes, required: first.required })
  }

  #orderFor({ cluster, contextId, context, member }: QuarantineEntry): 'erase' | 'preserve' | undefined {
    const metadata = this.options.metadata()
    const isOurs = cluster !== undefined && cluster === metadata.cluster && metadata.hasHad(context)
    return isOurs && contextId !== undefined ? metadata.orderFor(contextId, member) : undefined
  }

  /** The nodes that can attest an entry, and the id that their cluster has now. Quorum-loss recovery changes it, and keeps the contexts. */
  #witnesses(entry: QuarantineEntry): { cluster: string; nodes: readonly (string | PeerAddress)[] } {
    const metadata = this.options.metadata()
    const record = metadata.findById(entry.contextId!)
    const isOurs =
      entry.cluster === metadata.cluster ||
      metadata.recoveries.some(({ lostCluster }) => lostCluster === entry.cluster)
    if (!isOurs || record?.name !== entry.context)
      return { cluster: entry.cluster!, nodes: entry.peers ?? [] }
    return {
      cluster: metadata.cluster!,
      nodes: archivingMembers(metadata.membersOf(record)).map(({ node }) => node)
    }
  }

  async #collect(
    entry: QuarantineEntry,
    nodes: readonly (string | PeerAddress)[],
    call: AttestCall
  ): Promise<Attested | { readonly missing: string } | 'erase' | 'preserve'> {
    const reasons: string[] = []
    const byRevision = new Map<number, Set<string>>()
    for (const node of nodes) {
      if (this.#nextPoll.isStopped) break
      const answer = await this.options
        .attest(node, call)
        .catch((error: unknown) => ({ refusal: reasonOf(error) }))
      if ('order' in answer) return answer.order
      if ('refusal' in answer) {
        // Losses are rare, so the file is read only now.
        if ('isPlaceholder' in answer && call.placeholders === undefined) {
          const placeholders = await this.options.eventStore.files.quarantinedPlaceholders(entry, call)
          return this.#collect(entry, nodes, { ...call, placeholders })
        }
        reasons.push(
          `${typeof node === 'string' ? node : formatAddress(node.host, node.port)}: ${answer.refusal}`
        )
        continue
      }
      const { revision, required } = answer.attestation
      const attesters = (byRevision.get(revision) ?? new Set()).add(answer.attestation.node)
      byRevision.set(revision, attesters)
      if (attesters.size >= required) return { nodes: [...attesters], required, revision }
    }
    return { missing: reasons.join('; ') || 'no other member is known' }
  }

  #purge(progress: Progress, evidence: Evidence): Promise<undefined> {
    const { eventStore, log } = this.options
    const { id, context } = progress.entry
    return this.#locked(progress, async () => {
      await eventStore.quarantine.purge(progress.entry, evidence)
      log.info({ id, context, evidence }, 'quarantine entry purged')
      return undefined
    })
  }

  async #locked<T>(progress: Progress, change: () => Promise<T>): Promise<T> {
    const { id } = progress.entry
    if (progress.isLocked || this.#entries.get(id) !== progress)
      throw new ServerError('AXONIQ-1900', `Quarantine entry ${id} is being changed: try again in a moment`)
    progress.isLocked = true
    try {
      const result = await change()
      this.#entries.delete(id)
      return result
    } finally {
      progress.isLocked = false
    }
  }
}

interface Attested {
  readonly nodes: readonly string[]
  readonly required: number
  /** Of the context's members. */
  readonly revision: number
}
