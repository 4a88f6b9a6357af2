import { isDeepStrictEqual } from 'node:util'
import {
  countAtRisk,
  describeComparison,
  describeLoss,
  isRedundant,
  lossMaxOf,
  type QuarantineExportHeader,
  type QuarantinePurgeResult,
  type QuarantineRestoreResult,
  type QuarantineStatus
} from '../../../api/index.js'
import {
  type DetachedEvents,
  type DetachedRange,
  type DetachedReplica,
  type Note,
  pluginsOfCheckpoint,
  renameCheckpoint,
  UNIQUE_DATA
} from '../../../eventstore/index.js'
import { batched, DelayedTask, formatAddress, Mutex, reasonOf } from '../../../kernel/index.js'
import type { PeerAddress } from '../../../peers/index.js'
import { type DeletionEvidence, StorageCorruptionError } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { ContextIdentity } from '../../metadata/deletions.js'
import { checkName } from '../../metadata/names.js'
import type { AttestRequest, AttestResponse, ContextFailure } from '../../rpc/protocol.js'
import { ComparisonCache } from './comparison-cache.js'
import { type EntryComparisonOptions, includes, rangesAtRisk } from './entry-comparison.js'
import { type EntryEvent, readEntryEvents } from './entry-events.js'
import { fullHistoryMembers } from './replica-attester.js'

export interface QuarantineManagerOptions extends EntryComparisonOptions {
  /** Requests an attestation from a node, possibly this one. Cluster members are identified by name, and other nodes by address. */
  readonly attest: (node: string | PeerAddress, request: AttestRequest) => Promise<AttestResponse>
}

/** The events of an entry that no member is known to have. */
export interface QuarantineExport extends QuarantineExportHeader {
  /** The batches may be empty. Throws AXONIQ-1900 if the entry changes meanwhile. */
  readonly batches: AsyncIterable<readonly EntryEvent[]>
}

interface EntryState {
  entry: DetachedReplica
  bytes: number
  events?: DetachedEvents & { readonly files: readonly string[] }
  keptBecause: string
  /** The file that kept the last attempt from finding out which events need to be attested. */
  corruptFile?: string | undefined
  attempts: number
  /** Monotonic time at which the next purge attempt is due. */
  dueMs: number
  /** The range whose attestation failed last time. It is requested first, so that no other range is read in vain if it fails again. */
  doubtful?: DetachedRange | undefined
  /** Whether an operator command or the automatic purge is modifying the entry. */
  isLocked?: boolean
}

const POLL_MS = 1000
/** The polling interval grows with the number of entries, so that the cost of polling stays constant. */
const ENTRIES_PER_POLL = 50
const BACKOFF_MS_MAX = 10 * 60_000
const UNFINISHED = 'its files are still being moved, or its note file is missing'
const PRESERVED = 'an operator has requested that these files be preserved'

/**
 * Manages this node's quarantine. An entry is purged on an operator's command, when its context is deleted, or once enough members have
 * attested all its events. Nothing is ever purged because of age or disk pressure (ADR 25).
 */
export class QuarantineManager {
  readonly #entries = new Map<string, EntryState>()
  /**
   * Reloads the entries. Scans never overlap, so that a slow one cannot overwrite the result of a newer one. All callers that arrive during
   * a scan share the next one, so a burst of requests cannot queue up.
   */
  readonly #refresh = batched<void>(new Mutex(), () => this.#readEntries())
  /** Returns the entries, sorted by id. Concurrent callers share the result, because it may require reading a file of each entry. */
  readonly list = batched<void, QuarantineStatus[]>(new Mutex(), () => this.#describeEntries())
  readonly #nextPoll: DelayedTask
  readonly #comparisons: ComparisonCache
  /** The contexts whose replaced store could not be moved. Only the first failure is a warning, because every poll retries. */
  readonly #unmoved = new Set<string>()

  constructor(private readonly options: QuarantineManagerOptions) {
    this.#nextPoll = new DelayedTask(options.clock, () => void this.#poll())
    this.#comparisons = new ComparisonCache(options)
  }

  /** The number and total size of the entries, as of the last poll. */
  get totals(): { readonly entries: number; readonly bytes: number } {
    return {
      entries: this.#entries.size,
      bytes: [...this.#entries.values()].reduce((sum, { bytes }) => sum + bytes, 0)
    }
  }

  /** The entries that wait for an operator, because they may hold either the last copy of some data or data that had to be erased. */
  get undecided(): ContextFailure[] {
    return [...this.#entries.values()].flatMap(({ entry, corruptFile }) => {
      const doubt =
        this.#doubtAbout(entry) ??
        (corruptFile && `events that cannot be compared, because ${corruptFile} is corrupt`)
      if (doubt === undefined) return []
      const reason = `quarantine entry ${entry.id} may still hold ${doubt}`
      return { context: entry.context, work: 'quarantine', reason }
    })
  }

  start(): void {
    this.#nextPoll.reschedule(POLL_MS * (1 + this.#entries.size / ENTRIES_PER_POLL))
  }

  stop(): void {
    this.#nextPoll.stop()
    this.#comparisons.clear()
  }

  async #describeEntries(): Promise<QuarantineStatus[]> {
    await this.#refresh()
    const statuses: QuarantineStatus[] = []
    for (const state of [...this.#entries.values()]) {
      const { id, context, reason, directory, atMs } = state.entry
      // The entry may be purged while it is being read.
      const { ranges = [] } = (await this.#eventsOf(state).catch(() => undefined)) ?? {}
      const tokens = ranges.length > 0 && { firstToken: ranges[0]!.from, lastToken: ranges.at(-1)!.to - 1 }
      const { bytes, keptBecause } = state
      statuses.push({ id, context, reason, directory, atMs, bytes, ...tokens, keptBecause })
    }
    return statuses.sort((one, other) => (one.id < other.id ? -1 : 1))
  }

  /** Like `list`, but also compares the entries with the members, for up to five seconds. `id` selects a single entry. */
  async listCompared(id?: string): Promise<QuarantineStatus[]> {
    const statuses = (await this.list()).filter(status => id === undefined || status.id === id)
    return Promise.all(
      statuses.map(async status => {
        const state = this.#entries.get(status.id)
        const comparison = state && (await this.#compare(state, { isFresh: id !== undefined }))
        return { ...status, ...(comparison && { comparison }) }
      })
    )
  }

  /**
   * Reads the events of an entry that no member is known to have. `authorize` gets the entry's context, and may throw. Rejects with
   * AXONIQ-1302 if the entry is unknown, and with AXONIQ-1900 until it has been compared.
   */
  async export(id: string, authorize = (_context: string) => {}): Promise<QuarantineExport> {
    const { eventStore, log } = this.options
    const { entry } = await this.#find(id)
    authorize(entry.context)
    const comparison = await this.#comparisons.get(entry, { isFresh: true })
    if (comparison === undefined)
      throw new ServerError(
        'AXONIQ-1900',
        `Quarantine entry ${id} is still being compared with the members. Try again once "myelin quarantine list" shows the result`
      )
    const { detachedReader: reader } = eventStore
    const manifest = await reader.findManifest(entry).catch(() => undefined)
    const { records = [] } = (manifest && pluginsOfCheckpoint(manifest.checkpoint)) ?? {}
    const ranges = rangesAtRisk(comparison)
    let eventsLeft = countAtRisk(comparison)
    log.info({ id, context: entry.context, events: eventsLeft }, 'exporting a quarantine entry')
    async function* batches() {
      for await (const events of readEntryEvents(reader, entry, { ranges })) {
        const selected = events.filter(({ token }) => includes(ranges, token))
        eventsLeft -= selected.length
        yield selected
      }
      if (eventsLeft > 0)
        throw new ServerError(
          'AXONIQ-1900',
          `Quarantine entry ${id} has changed during the export. Try again`
        )
    }
    return { comparison, plugins: records.map(({ name }) => name), batches: batches() }
  }

  /**
   * Destroys an entry on an operator's command. `lossMax` is the number of events that the operator accepts to lose, because no member is
   * known to have them. Unlike 0, `nothing` also rules out corrupt data. Rejects with AXONIQ-2311 if more is at stake, with AXONIQ-1302
   * if the entry is unknown, and with AXONIQ-1900 while it is in use.
   */
  async purge(
    id: string,
    lossMax: number | 'nothing' = Number.MAX_SAFE_INTEGER
  ): Promise<QuarantinePurgeResult> {
    const { eventStore, log } = this.options
    const state = await this.#find(id)
    return this.#locked(state, async () => {
      const comparison = await this.#compare(state, { isFresh: true })
      if (lossMax === 'nothing' ? !isRedundant(comparison) : lossMaxOf(comparison) > lossMax)
        throw new ServerError(
          'AXONIQ-2311',
          `Purging ${id} would destroy ${describeLoss(comparison)}, which is more than the request accepts. Nothing was changed: ${describeComparison(comparison)}`
        )
      const evidence = { kind: 'ordered' } as const
      await eventStore.detached.purge(state.entry, evidence)
      const { unique, unknown } = comparison ?? {}
      log[isRedundant(comparison) ? 'info' : 'warn'](
        {
          id,
          context: state.entry.context,
          evidence,
          uniqueEvents: unique?.events,
          unknownEvents: unknown?.events
        },
        'quarantine entry purged'
      )
      return { id, ...(comparison && { comparison }) }
    })
  }

  /** Resolves with undefined if the comparison has not finished. An operator must be able to list and purge even an unreadable entry. */
  #compare({ entry }: EntryState, options: { readonly isFresh: boolean }) {
    return this.#comparisons.get(entry, options).catch((error: unknown) => {
      this.options.log.warn({ id: entry.id, reason: reasonOf(error) }, 'failed to compare a quarantine entry')
      return undefined
    })
  }

  /**
   * Restores an entry, so that the next context created with the name `context` starts from it. Rejects in the same cases as `purge`. Also
   * rejects with AXONIQ-1304 if the name is in use, and with AXONIQ-9000 if the entry is corrupt or incomplete.
   */
  async restore(id: string, context: string): Promise<QuarantineRestoreResult> {
    const { metadata, eventStore, log } = this.options
    checkName(context)
    const state = await this.#find(id)
    if (
      metadata().find(context) !== undefined ||
      (await eventStore.detached.find(context, 'restored')) !== undefined
    )
      throw new ServerError(
        'AXONIQ-1304',
        `A context or a restored store named ${context} already exists. Nothing was changed: choose a different name`
      )
    return this.#locked(state, async () => {
      const { nextToken, ...store } = await eventStore.adoption
        .restore(state.entry, context, checkpoint =>
          renameCheckpoint(checkpoint, state.entry.context, context)
        )
        .catch((error: unknown) => {
          if (!(error instanceof StorageCorruptionError)) throw error
          throw new ServerError(
            'AXONIQ-9000',
            `Quarantine entry ${id} cannot be restored and remains in quarantine: ${error.message}`
          )
        })
      log.info({ id, context }, 'quarantine entry restored')
      return { context, events: nextToken, ...store, node: this.options.node, adminNode: this.#adminNode() }
    })
  }

  #adminNode(): QuarantineRestoreResult['adminNode'] {
    const { node: self, connected } = this.options
    const metadata = this.options.metadata()
    if (!metadata.nodes.some(({ name }) => name === self)) return undefined
    const admins = metadata.groupOf(metadata.admin).members.map(({ node }) => node)
    const chosen = admins.find(node => connected().includes(node)) ?? admins[0]
    const record = admins.includes(self) ? undefined : metadata.nodes.find(({ name }) => name === chosen)
    return record && { host: record.host, httpPort: record.httpPort }
  }

  async #find(id: string): Promise<EntryState> {
    await this.#refresh()
    const found = this.#entries.get(id)
    if (found !== undefined) return found
    throw new ServerError(
      'AXONIQ-1302',
      `Quarantine entry ${id} does not exist on this node. Run "myelin quarantine list" to see the entries`
    )
  }

  async #poll(): Promise<void> {
    const { clock, log } = this.options
    try {
      await this.#quarantineReplacedStores()
      await this.#refresh()
      for (const state of [...this.#entries.values()]) {
        const isDue = clock.monotonicMs() >= state.dueMs || this.#dispositionOf(state.entry) === 'erase'
        if (this.#nextPoll.isStopped || state.isLocked || !isDue) continue
        state.keptBecause = (await this.#expire(state).catch(reasonOf)) ?? ''
        state.dueMs = clock.monotonicMs() + Math.min(POLL_MS * 2 ** state.attempts++, BACKOFF_MS_MAX)
      }
    } catch (error) {
      log.debug({ reason: reasonOf(error) }, 'failed to list the quarantine')
    }
    this.start()
  }

  async #quarantineReplacedStores(): Promise<void> {
    const { eventStore, metadata, log } = this.options
    for (const context of await eventStore.detached.listRejoining()) {
      const record = metadata().find(context)
      if (record === undefined || this.#nextPoll.isStopped) continue
      try {
        await eventStore.files.quarantineReplacedStore(record)
        this.#unmoved.delete(context)
      } catch (error) {
        const level = this.#unmoved.has(context) ? 'debug' : 'warn'
        log[level]({ context, reason: reasonOf(error) }, 'failed to quarantine a replaced store; retrying')
        this.#unmoved.add(context)
      }
    }
  }

  async #readEntries(): Promise<void> {
    const { detached, detachedReader } = this.options.eventStore
    const entries = await detached.listQuarantined()
    const ids = new Set(entries.map(({ id }) => id))
    for (const id of this.#entries.keys()) if (!ids.has(id)) this.#forget(id)
    for (const entry of entries) {
      const existing = this.#entries.get(entry.id)
      if (existing?.isLocked || (entry.isComplete && isDeepStrictEqual(existing?.entry, entry))) continue
      const bytes = await detachedReader.sizeInBytes(entry)
      const keptBecause = entry.isComplete
        ? 'no attestation has been requested from the members yet'
        : UNFINISHED
      if (this.#entries.get(entry.id) === existing)
        this.#entries.set(entry.id, { entry, bytes, keptBecause, attempts: 0, dueMs: -Infinity })
    }
  }

  #forget(id: string): void {
    this.#entries.delete(id)
    this.#comparisons.delete(id)
  }

  async #eventsOf(state: EntryState): Promise<DetachedEvents> {
    const { eventStore } = this.options
    // The file list can change: retention may reclaim files from the entry, and an operator may add files.
    const files = await eventStore.detached.eventFiles(state.entry.directory)
    if (!isDeepStrictEqual(files, state.events?.files))
      state.events = { files, ...(await eventStore.detachedReader.findEvents(state.entry)) }
    return state.events!
  }

  /** Purges the entry if there is evidence that this is safe. Otherwise resolves with the reason for retaining it. */
  async #expire(state: EntryState): Promise<string | undefined> {
    const { entry } = state
    if (!entry.isComplete) return UNFINISHED
    if (!isIdentified(entry))
      return 'its history cannot be identified, for example because its newest file is corrupt'
    const order = this.#dispositionOf(entry)
    if (order === 'erase') return this.#purge(state, { kind: 'ordered' })
    const successor = order === 'preserve' ? this.#successorOf(entry) : undefined
    if (order === 'preserve' && successor === undefined) return PRESERVED
    // Attestations cover only events, and not snapshots, schedules or keys.
    const keptBecause = UNIQUE_DATA[entry.reason]
    if (keptBecause !== undefined) return keptBecause

    const events = await this.#eventsOf(state)
    const { ranges, last, corruptFile } = events
    state.corruptFile = corruptFile
    if (corruptFile !== undefined) return `${corruptFile} is corrupt, so its events cannot be compared`
    if (ranges.length === 0) return this.#purge(state, { kind: 'empty' })
    const owner = successor ?? entry
    const { cluster, nodes } = this.#attesters(owner)
    const isDoubtful = (range: DetachedRange) => Number(range === state.doubtful)
    const attested: Attested[] = []
    for (const range of ranges.toReversed().sort((a, b) => isDoubtful(b) - isDoubtful(a))) {
      const outcome = await this.#collect(entry, nodes, {
        cluster,
        ...identityIn(owner),
        member: owner.member,
        ...range,
        last: range === ranges.at(-1) ? last : undefined
      })
      // Deleting the successor says nothing about these files, which may not even share its history.
      if (outcome === 'erase' && successor === undefined) return this.#purge(state, { kind: 'ordered' })
      if (outcome === 'erase' || outcome === 'preserve') return PRESERVED
      if ('missing' in outcome) {
        state.doubtful = range
        return `too few members have an intact copy of tokens ${range.from} to ${range.to - 1} (${outcome.missing})`
      }
      attested.push(outcome)
    }
    if ((await this.#eventsOf(state)) !== events) return 'its files are changing'
    const [first] = attested as [Attested]
    if (attested.some(({ revision }) => revision !== first.revision))
      return "the context's membership is changing"
    return this.#purge(state, { kind: 'attested', nodes: first.nodes, required: first.required })
  }

  #dispositionOf(entry: Note): 'erase' | 'preserve' | undefined {
    const metadata = this.options.metadata()
    const isOurs = entry.cluster === metadata.cluster && metadata.hasEverHad(entry.context)
    return isOurs && isIdentified(entry) ? metadata.dispositionOf(identityIn(entry), entry.member) : undefined
  }

  /** Describes what an entry may hold, if it is waiting for an operator to restore or purge it. Otherwise returns undefined. */
  #doubtAbout(entry: Note): string | undefined {
    const metadata = this.options.metadata()
    if (!isIdentified(entry)) return 'events whose history cannot be identified'
    if (!metadata.hasHadClusterId(entry.cluster) || !metadata.hasAssignedContextId(entry.contextId!))
      return undefined
    const order = this.#dispositionOf(entry)
    if (metadata.has(identityIn(entry)))
      return entry.reason === 'unverified' && order === undefined ? 'events that the members lack' : undefined
    if (order === undefined) return 'the data of a context that no longer exists'
    // Files that a transfer replaced are retained for the sake of a preserved store, which may since have been used and deleted.
    const hasStore =
      metadata.snapshot().preserved?.some(({ name }) => name === entry.context) ||
      metadata.find(entry.context)?.firstStore !== undefined
    const isLeftOver = order === 'preserve' && entry.reason === 'replaced' && !hasStore
    return isLeftOver ? 'the events of a deleted context' : undefined
  }

  /**
   * Returns the context that can attest the files that a transfer replaced in a replica that was later preserved. They are retained for
   * the sake of the preserved store, but only until this node has a replica with that name again, whose compactions wait for them.
   */
  #successorOf({ reason, context, cluster }: DetachedReplica): Note | undefined {
    const { metadata, eventStore, node: self } = this.options
    const record = metadata().find(context)
    if (reason !== 'replaced' || record === undefined || eventStore.find(record) === undefined)
      return undefined
    // A member that is being removed still has its replica.
    const own = metadata()
      .membersOf(record)
      .find(({ node }) => node === self)
    return own && { reason, context, cluster, contextId: record.contextId, uid: record.uid, member: own.id }
  }

  /** Returns the nodes that can attest an entry, and their current cluster id, which may differ from the entry's. */
  #attesters(entry: Note): { cluster: string; nodes: readonly (string | PeerAddress)[] } {
    const metadata = this.options.metadata()
    const record = metadata.findById(entry.contextId!)
    const isSame = record !== undefined && (record.name === entry.context || metadata.has(identityIn(entry)))
    if (!metadata.hasHadClusterId(entry.cluster) || !isSame)
      return { cluster: entry.cluster!, nodes: entry.peers ?? [] }
    return {
      cluster: metadata.cluster!,
      nodes: fullHistoryMembers(metadata.membersOf(record)).map(({ node }) => node)
    }
  }

  async #collect(
    entry: DetachedReplica,
    nodes: readonly (string | PeerAddress)[],
    request: AttestRequest
  ): Promise<Attested | { readonly missing: string } | 'erase' | 'preserve'> {
    const reasons: string[] = []
    const byRevision = new Map<number, Set<string>>()
    for (const node of nodes) {
      if (this.#nextPoll.isStopped) break
      const response = await this.options
        .attest(node, request)
        .catch((error: unknown) => ({ refusal: reasonOf(error) }))
      if ('order' in response) {
        if (response.order === 'preserve' || response.isRecorded) return response.order
        // The node may be in the entry's former cluster, which can run any release.
        reasons.push('a node that runs an earlier release no longer has the context')
        continue
      }
      if ('refusal' in response) {
        // Placeholders are rare, so the files are scanned for them only on demand.
        if ('isPlaceholder' in response && request.placeholders === undefined) {
          const placeholders = await this.options.eventStore.detachedReader.findPlaceholders(entry, request)
          return this.#collect(entry, nodes, { ...request, placeholders })
        }
        reasons.push(
          `${typeof node === 'string' ? node : formatAddress(node.host, node.port)}: ${response.refusal}`
        )
        continue
      }
      const { revision, required } = response.attestation
      const attesters = (byRevision.get(revision) ?? new Set()).add(response.attestation.node)
      byRevision.set(revision, attesters)
      if (attesters.size >= required) return { nodes: [...attesters], required, revision }
    }
    return { missing: reasons.join('; ') || 'no other member is known' }
  }

  #purge(state: EntryState, evidence: DeletionEvidence): Promise<undefined> {
    const { eventStore, log } = this.options
    const { id, context } = state.entry
    return this.#locked(state, async () => {
      await eventStore.detached.purge(state.entry, evidence)
      log.info({ id, context, evidence }, 'quarantine entry purged')
      return undefined
    })
  }

  async #locked<T>(state: EntryState, change: () => Promise<T>): Promise<T> {
    const { id } = state.entry
    if (state.isLocked || this.#entries.get(id) !== state)
      throw new ServerError('AXONIQ-1900', `Quarantine entry ${id} is being modified. Try again shortly`)
    state.isLocked = true
    try {
      const result = await change()
      this.#forget(id)
      return result
    } finally {
      state.isLocked = false
    }
  }
}

function isIdentified({ cluster, contextId }: Note): boolean {
  return cluster !== undefined && contextId !== undefined
}

/** Returns the identity of the context that owns an entry. The entry must be identified. */
function identityIn({ contextId, context, uid }: Note): ContextIdentity {
  return { contextId: contextId!, name: context, uid }
}

interface Attested {
  readonly nodes: readonly string[]
  readonly required: number
  /** The membership revision under which the nodes attested. */
  readonly revision: number
}
