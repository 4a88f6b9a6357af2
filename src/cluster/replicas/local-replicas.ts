import assert from 'node:assert'
import type { GroupFoundInLog, Member } from '../../consensus/index.js'
import type { ContextDefinition, QuarantineReason } from '../../eventstore/index.js'
import { DelayedTask, KeyedQueue, reasonOf, sleep } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { initialMembership, ownMemberId } from '../metadata/positions.js'
import { type ContextRecord, peerAddress } from '../metadata/records.js'
import type { ContextFailure } from '../rpc/protocol.js'
import {
  desiredMember,
  type LastKnownContextDefinition,
  observeReplica,
  type ReplicaObservationSources,
  type TrackedReplica
} from './observe-replica.js'
import type { OrphanedReplicas } from './orphaned-replicas.js'
import { planReplica, type ReplicaAction } from './plan.js'
import type { PreservedStoreVerifier } from './preserved/store-verifier.js'
import { isMemberRemoved } from './removal-checker.js'
import { UnclaimedDirectories } from './unclaimed-directories.js'

export interface LocalReplicasOptions extends ClusterDeps, Pick<ReplicaObservationSources, 'isFenced'> {
  /** Returns this node's name in the metadata. Undefined if the node has no record, or has lost its journal and awaits a new id. */
  readonly ownName: () => string | undefined
  readonly orphans: OrphanedReplicas
  readonly storeVerifier: Pick<PreservedStoreVerifier, 'isReady' | 'created' | 'retainOnly'>
  /** Completes quorum-loss recovery if this replica is the chosen survivor. Resolves with true if the replica was reopened. */
  readonly recoverReplica: (record: ContextRecord, desired: Member | undefined) => Promise<boolean>
  /** Called after this node has created its replica of a context. */
  readonly created: (record: ContextRecord, member: Member) => void
  /** Called when `failures` has changed. */
  readonly failuresChanged: () => void
}

interface Failure extends ContextFailure {
  readonly action: ReplicaAction['kind']
  isDue: boolean
}

/** How many contexts are reconciled at once. Opening contexts concurrently lets them share fsyncs of the journal and the state store. */
const CONCURRENCY = 32
/** Guards against an endless loop. Even replacing a replica takes only a few steps, so at this limit a step has had no effect. */
const STEPS_MAX = 8
/** The prefix of a placeholder name. It is used when neither the metadata nor a directory label has the context's name. */
const UNNAMED = 'with id '
const INQUIRY_INTERVAL_MS = 500
const RETRY_MS = 5000
/** `reconcile` stops waiting for a context once its current step has run this long. Preserving a large store is one such slow step. */
const SLOW_MS = 2000

/**
 * Reconciles the replicas on this node with the cluster metadata by executing the decisions of `planReplica`. No tasks are persisted: the
 * remaining work follows from the metadata and the disk, so startup finishes whatever a crash interrupted. Contexts are reconciled
 * independently, so a failing context is reported and retried without blocking other contexts.
 */
export class LocalReplicas {
  /** The tracked replicas, by context id, which is also the group number. */
  readonly #replicas = new Map<number, TrackedReplica>()
  readonly #unclaimed: UnclaimedDirectories
  readonly #failures = new Map<number, Failure>()
  /** Keyed by context name, because a context must be closed before a new context can reuse its name. */
  readonly #queue = new KeyedQueue(CONCURRENCY, name => this.#reconcileName(name))
  /** The ids of the contexts that are being reconciled. After a switch-over, the queues of two names may reach for the same one. */
  readonly #busyIds = new Set<number>()
  readonly #busySinceMs = new Map<string, number>()
  #markDiscovered = () => {}
  /** Resolves when `discover` has finished. `removeAll` waits for it, because `_admin` starts first and may remove this node early. */
  readonly #discovered = new Promise<void>(resolve => {
    this.#markDiscovered = resolve
  })
  readonly #retry: DelayedTask
  #isOpen = false
  #isLeaving = false

  constructor(private readonly options: LocalReplicasOptions) {
    this.#retry = new DelayedTask(options.clock, () => {
      for (const failure of this.#failures.values()) failure.isDue = true
      void this.reconcile()
    })
    this.#unclaimed = new UnclaimedDirectories({
      ...options,
      changed: () => void this.reconcile().then(options.failuresChanged)
    })
  }

  /** Reports that an I/O error has stopped a replica, and has it reopened. */
  noteFailure(): void {
    this.options.failuresChanged()
    this.options.clock.after(0, () => void this.reconcile())
  }

  /** The replicas that an I/O error has stopped, and the changes that this node has failed to apply. */
  get failures(): ContextFailure[] {
    const failed = this.options.eventStore.unavailable.list('failed')
    const changes = [...this.#failures.values()].filter(
      ({ context, action }) => !failed.has(context) || !['create', 'open'].includes(action)
    )
    return [
      ...[...failed].map(([context, reason]) => ({ context, reason, work: 'storage' as const })),
      ...changes.map(({ context, reason }) => ({ context, reason })),
      ...[...this.#unclaimed.unreadable].map(([context, reason]) => ({ context, reason }))
    ]
  }

  /** The directories with events of a context that the metadata does not know. They stay in place, so that a context can take them over. */
  get unclaimed(): ContextFailure[] {
    const isTracked = (directory: string) =>
      [...this.#replicas.keys()].some(id => this.#contextOf(id)?.directory === directory)
    return this.#unclaimed
      .labelledBy(this.options.metadata())
      .filter(({ directory }) => !isTracked(directory))
      .map(({ name, directory }) => ({
        context: name,
        work: 'unclaimed',
        reason: `the directory ${directory} belongs to no context`,
        remedyAction: {
          kind: 'moveDirectory',
          node: this.options.node,
          path: directory,
          whileStopped: true,
          onlyIf: 'chosen'
        }
      }))
  }

  /** Returns whether this node has a replica of the context, running or not. */
  has(name: string): boolean {
    const record = this.options.metadata().find(name)
    const phase = record && this.#replicas.get(record.contextId)?.phase
    return phase === 'open' || (phase === 'closed' && this.#isOpen)
  }

  /** Returns whether this node has finished removing its replica of a deleted context. */
  hasRemoved(contextId: number): boolean {
    return this.#isOpen && !this.#replicas.has(contextId)
  }

  /** Records the names and directories of contexts that have just left the metadata. Call this before the next `reconcile`. */
  noteDeleted(contexts: readonly LastKnownContextDefinition[]): void {
    for (const context of contexts) {
      const replica = this.#replicas.get(context.contextId)
      if (replica !== undefined) replica.context = context
      else this.#replicas.set(context.contextId, { context, phase: 'files', member: undefined })
    }
  }

  /** Scans the checkpoints, logs and directories on this node for replicas, without modifying them. */
  async discover(logs: readonly GroupFoundInLog[]): Promise<void> {
    const { eventStore, metadata, orphans } = this.options
    const { checkpointer } = eventStore
    const corruptions = new Map(logs.map(({ group, corruption }) => [group, corruption]))
    const groups = new Set([...checkpointer.positions().keys(), ...corruptions.keys()])
    groups.delete(ADMIN_GROUP)
    const records = metadata().contexts.filter(({ group }) => groups.has(group))
    const labels = await this.#unclaimed.scan(new Set(records.map(({ directory }) => directory)))
    const own = new Map(
      labels
        .filter(
          ({ cluster, name, directory }) =>
            metadata().hasHadClusterId(cluster) && metadata().hasEverHad(name, directory)
        )
        .map(label => [label.contextId, label])
    )
    for (const group of groups) {
      const label = own.get(group)
      this.#replicas.set(group, {
        context: this.#replicas.get(group)?.context ?? (label && { ...label, group }),
        phase: checkpointer.isBeingRemoved(group) ? 'removing' : 'closed',
        member: this.#ownIdIn(group) ?? label?.member,
        corruption: corruptions.get(group)
      })
    }
    for (const record of records) if (orphans.has(record)) orphans.logPosition(record)
    this.#markDiscovered()
  }

  /** Opens the replicas that `discover` found, and applies all pending changes. */
  open(): Promise<void> {
    this.#isOpen = true
    return this.reconcile()
  }

  /** Runs one reconciliation pass over all contexts. Never rejects; errors are reported in `failures`. */
  async reconcile(): Promise<void> {
    if (!this.#isOpen || this.#isStopped) return
    const { metadata, eventStore, storeVerifier, clock } = this.options
    this.#claimDirectories()
    const names = new Set<string>()
    const missing: ContextRecord[] = []
    for (const id of new Set([
      ...this.#replicas.keys(),
      ...metadata().contexts.map(({ contextId }) => contextId)
    ])) {
      const action = this.#plan(id)
      const record = metadata().findById(id)
      if (action.kind === 'create') missing.push(record!)
      // The replica must not answer for the context that has taken its name, even while it waits for its turn to close.
      if (action.kind === 'rename') eventStore.find(this.#replicas.get(id)!.openedAs!)?.giveUpName()
      const hasWork = action.kind !== 'keep' || record?.continued !== undefined || this.#needsConversion(id)
      if (hasWork ? !this.#isBackingOff(id, action) : this.#failures.has(id)) names.add(this.#nameOf(id))
    }
    storeVerifier.retainOnly(missing)
    const isSlow = (name: string) =>
      clock.monotonicMs() - (this.#busySinceMs.get(name) ?? Infinity) >= SLOW_MS
    const runs = [...names].map(name => ({ isSlow: isSlow(name), done: this.#queue.run(name) }))
    await Promise.all(runs.filter(run => !run.isSlow).map(run => run.done))
  }

  /** Removes all replicas after this node was removed from its cluster. Rejects if any remains; call it again to retry. */
  async removeAll(): Promise<void> {
    this.#isLeaving = true
    await this.#discovered
    await this.open()
    await this.#queue.idle()
    const [failure] = this.failures
    if (failure !== undefined) throw new Error(`${failure.context}: ${failure.reason}`)
    assert(
      this.#replicas.size === 0 || this.#isStopped,
      'no replica may remain, because the next cluster reuses the group numbers'
    )
    this.#isLeaving = false
  }

  /** Closes all replicas and retains their data. Call `discover` and `open` to reopen them. */
  async close(): Promise<void> {
    const { eventStore, consensus, metadata } = this.options
    this.#isOpen = false
    await this.#queue.idle()
    const records = metadata().contexts.filter(({ contextId }) => this.#replicas.has(contextId))
    await Promise.all(
      records.map(record =>
        eventStore.closeContext(this.#replicas.get(record.contextId)!.openedAs ?? record, () =>
          consensus.stop(record.group)
        )
      )
    )
    for (const { contextId } of records) this.#replicas.delete(contextId)
    this.#failures.clear()
  }

  stop(): void {
    this.#retry.stop()
    this.#unclaimed.stop()
  }

  #claimDirectories(): void {
    const tracked = () => [...this.#replicas.values()].flatMap(({ context }) => context ?? [])
    for (const context of this.#unclaimed.claim(this.options.metadata(), tracked))
      if (!this.#replicas.has(context.contextId))
        this.#replicas.set(context.contextId, { context, phase: 'files', member: context.member })
  }

  #plan(id: number): ReplicaAction {
    return planReplica(...observeReplica(id, this.#replicas.get(id), this.#sources()))
  }

  #sources(): ReplicaObservationSources {
    const { metadata, orphans, eventStore, isFenced } = this.options
    const ownName = this.options.ownName()
    const node = this.#isLeaving ? 'removed' : ownName === undefined ? 'unknown' : 'member'
    return { metadata: metadata(), node, ownName, orphans, eventStore, isFenced }
  }

  #contextOf(id: number): LastKnownContextDefinition | undefined {
    const metadata = this.options.metadata()
    const record = metadata.findById(id)
    return record ? { ...record, cluster: metadata.cluster } : this.#replicas.get(id)?.context
  }

  /** Returns the name under which a context is reconciled. After a switch-over, that is its former name until it has released that. */
  #nameOf(id: number): string {
    const replica = this.#replicas.get(id)
    return (
      (replica?.openedAs ?? this.options.metadata().findById(id) ?? replica?.context)?.name ?? UNNAMED + id
    )
  }

  /** Returns this node's member id in a group. Tries the running group first and then the checkpoint. Undefined if neither has an id. */
  #ownIdIn(group: number): number | undefined {
    const { consensus, eventStore } = this.options
    return consensus.membershipOf(group)?.self ?? ownMemberId(eventStore.checkpointer.newest(group)?.position)
  }

  #needsConversion(id: number): boolean {
    const replica = this.#replicas.get(id)
    return (
      replica?.phase === 'open' && !replica.isConverted && this.options.metadata().findById(id)?.dcb === true
    )
  }

  #isBackingOff(id: number, { kind }: ReplicaAction): boolean {
    const failure = this.#failures.get(id)
    return failure?.action === kind && !failure.isDue
  }

  async #reconcileName(name: string): Promise<void> {
    const { metadata, clock } = this.options
    this.#busySinceMs.set(name, clock.monotonicMs())
    const former: number[] = []
    // Startup runs this for each of thousands of contexts, so do the cheap comparison first.
    const isUnnamed = name.startsWith(UNNAMED)
    const live = metadata().find(name)?.contextId
    this.#replicas.forEach(({ openedAs, context }, id) => {
      const known = openedAs ?? context
      if (known === undefined ? !isUnnamed : known.name !== name) return
      if (id !== live && this.#nameOf(id) === name) former.push(id)
    })
    for (const id of live === undefined ? former : [...former, live]) {
      if (this.#nameOf(id) !== name || this.#busyIds.has(id)) continue
      this.#busyIds.add(id)
      await this.#reconcileContext(id, name)
      this.#busyIds.delete(id)
      const next = this.#nameOf(id)
      if (next !== name && next !== UNNAMED + id) void this.#queue.run(next)
    }
    this.#busySinceMs.delete(name)
  }

  async #reconcileContext(id: number, name: string): Promise<void> {
    let action = this.#plan(id)
    if (this.#isBackingOff(id, action)) return
    try {
      await this.#recoverIfChosen(id)
      for (let steps = 1; this.#isOpen && !this.#isStopped && !this.#hasLeftName(id, name); steps++) {
        assert(steps <= STEPS_MAX, `reconciliation step "${action.kind}" had no effect`)
        action = this.#plan(id)
        if ((await this.#execute(id, action)) === 'wait') break
      }
      if (this.#needsConversion(id) && this.#plan(id).kind !== 'rename') {
        await this.options.eventStore.convertContext(this.#contextOf(id)!)
        this.#replicas.get(id)!.isConverted = true
      }
      // Clear any error left by a failed creation, because the replica may no longer be desired.
      if (!this.#replicas.has(id)) this.options.eventStore.unavailable.clear({ name, group: id })
      if (this.#failures.delete(id)) this.options.failuresChanged()
    } catch (error) {
      this.#noteNewId(id)
      const { kind } = this.#plan(id)
      this.#recordFailure(id, { context: name, reason: reasonOf(error), action: kind, isDue: false }, error)
    }
  }

  /** Returns whether a context now belongs to the queue of another name, which an earlier context may still have to release. */
  #hasLeftName(id: number, name: string): boolean {
    return ![name, UNNAMED + id].includes(this.#nameOf(id))
  }

  /**
   * Updates the tracked member id of an orphaned replica that has failed to open. Its new id may already have been persisted. If the
   * replica were still tracked under its old id, it would be removed.
   */
  #noteNewId(id: number): void {
    const replica = this.#replicas.get(id)
    if (replica?.phase !== 'closed') return
    const member = this.#ownIdIn(id) ?? replica.member
    if (member !== replica.member)
      this.#replicas.set(id, {
        context: replica.context,
        openedAs: replica.openedAs,
        phase: 'closed',
        member
      })
  }

  async #recoverIfChosen(id: number): Promise<void> {
    const sources = this.#sources()
    const record = sources.metadata.findById(id)
    if (record?.continued === undefined || sources.node !== 'member') return
    if (this.#plan(id).kind === 'open') await this.#execute(id, { kind: 'open' })
    if (['close', 'rename'].includes(this.#plan(id).kind)) return
    const labelled = { ...record, cluster: sources.metadata.cluster }
    if (await this.options.recoverReplica(labelled, desiredMember(record, sources))) this.#markOpen(labelled)
  }

  /** Executes one action. Resolves with `wait` if no further progress is possible for now. */
  async #execute(id: number, action: ReplicaAction): Promise<'wait' | undefined> {
    switch (action.kind) {
      case 'keep':
        return 'wait'
      case 'inquire':
        void this.#inquire(id, this.#replicas.get(id)!)
        return 'wait'
      case 'create':
        return this.#create(id)
      case 'open':
      case 'openAlone':
      case 'resume':
        return this.#open(id, action.kind)
      case 'close':
        return this.#closeFailed(id)
      case 'rename':
        return this.#releaseName(id)
      case 'awaitDirectory':
        throw new Error(
          'the replica must be preserved or quarantined, but its directory is missing from the event storage. Mount the volume with the event files, and restart this node'
        )
      default:
        await this.#remove(id, action)
        return undefined
    }
  }

  async #create(id: number): Promise<'wait' | undefined> {
    const { eventStore, storeVerifier, created, log } = this.options
    const sources = this.#sources()
    const record = { ...sources.metadata.findById(id)!, cluster: sources.metadata.cluster }
    const member = desiredMember(record, sources)!
    const membership = initialMembership(record, member)
    const definition = { ...record, ...(membership && { membership }) }
    if (!(await storeVerifier.isReady(definition, member))) return 'wait'
    await eventStore.createContext(definition)
    this.#markOpen(record)
    storeVerifier.created(record, member)
    created(record, member)
    // Start scripts and test containers wait for these lines, so their wording must not change.
    if (record.dcb) log.info(`Creating DCB context: ${record.name}`)
    log.info(`${record.replicationGroup}: context ${record.name} created, my role ${member.role}`)
    return undefined
  }

  async #open(id: number, how: 'open' | 'openAlone' | 'resume'): Promise<undefined> {
    const { eventStore, orphans } = this.options
    const sources = this.#sources()
    const record = { ...sources.metadata.findById(id)!, cluster: sources.metadata.cluster }
    const member = desiredMember(record, sources)
    this.#replicas.get(id)!.openedAs = record
    if (how === 'open') {
      // Until the first checkpoint, node names come from the log. Override them, because a standalone node may have been renamed since.
      const membership = member && sources.metadata.nodes.length === 1 && initialMembership(record, member)
      await eventStore.openContext(
        { ...record, ...(membership && { membership }) },
        this.#replicas.get(id)!.corruption
      )
    } else if (how === 'openAlone') await orphans.openAlone(record, member!)
    else {
      const reason = await orphans.openAsSuccessor(record, member!)
      if (reason !== undefined) return void (await this.#remove(id, { kind: 'quarantine', reason }))
    }
    this.#markOpen(record)
    return undefined
  }

  async #releaseName(id: number): Promise<undefined> {
    const { eventStore, consensus } = this.options
    const replica = this.#replicas.get(id)!
    const former = replica.openedAs!
    if (replica.phase === 'open') {
      eventStore.find(former)?.giveUpName()
      await this.#close(former, () => consensus.stop(id))
    }
    replica.openedAs = undefined
    replica.context = this.#contextOf(id)
    eventStore.unavailable.rename(former, this.#nameOf(id))
    return undefined
  }

  async #close(context: ContextDefinition, stopGroup: () => Promise<void>): Promise<void> {
    const { eventStore, consensus } = this.options
    const { group } = context
    await eventStore.closeContext(context, async () => {
      await stopGroup()
      // An I/O error may have struck after a received snapshot was checkpointed but before the log was reset.
      const newest = eventStore.checkpointer.newest(group)
      if (newest !== undefined) consensus.checkpointed(group, newest.position)
    })
    this.#replicas.get(group)!.phase = 'closed'
  }

  /** Closes a failed replica. If the next step is to reopen it, rejects after closing, so that the reopening waits for the next retry. */
  async #closeFailed(id: number): Promise<undefined> {
    const { eventStore, consensus } = this.options
    const context = this.#contextOf(id)!
    await this.#close(context, () => consensus.transferAndStop(id))
    if (this.#plan(id).kind === 'open')
      throw new Error(eventStore.unavailable.list('failed').get(context.name))
    return undefined
  }

  #markOpen(openedAs: ContextDefinition): void {
    const id = openedAs.contextId
    this.#replicas.set(id, {
      context: this.#contextOf(id),
      openedAs,
      phase: 'open',
      member: this.#ownIdIn(id)
    })
  }

  async #remove(id: number, action: ReplicaAction & { readonly reason?: QuarantineReason }): Promise<void> {
    const { eventStore, metadata, ownName, log } = this.options
    const replica = this.#replicas.get(id)!
    const context = this.#contextOf(id)!
    const hadState = replica.phase !== 'files'
    if (hadState) replica.phase = 'removing'
    const mayBeUnmounted = action.kind === 'erase' && hadState && (await eventStore.files.isMissing(context))
    if (action.kind === 'erase') await eventStore.removal.eraseContext(context)
    else if (action.kind === 'preserve') await eventStore.removal.preserveContext(context)
    else if (action.kind === 'discardState') await eventStore.removal.discardState(id)
    else if (action.kind === 'quarantine') {
      const others = metadata().nodes.filter(({ name }) => name !== ownName())
      const origin = { reason: action.reason, member: replica.member, peers: others.map(peerAddress) }
      await eventStore.removal.quarantineContext(context, origin)
    }
    this.#replicas.delete(id)
    if (action.kind !== 'discardState') this.#unclaimed.forget(context.directory)
    if (mayBeUnmounted) this.#unclaimed.watch(context.directory)
    // The context may have been deleted in the meantime, in which case its files still have to be erased.
    if (
      action.kind === 'quarantine' &&
      replica.context &&
      metadata().dispositionOf(replica.context, replica.member) === 'erase' &&
      replica.context.cluster === metadata().cluster
    )
      this.noteDeleted([replica.context])
    if (hadState)
      log.info({ context: context?.name, action: action.kind }, 'removed a replica from this node')
  }

  /**
   * Polls until the group confirms that it has removed this member. Polling is needed because a member that was disconnected during its
   * removal is never notified. Meanwhile the leader may be waiting for this node to start a replica under its new member id.
   */
  async #inquire(id: number, replica: TrackedReplica): Promise<void> {
    if (replica.isInquiring) return
    replica.isInquiring = true
    while (!this.#isStopped && this.#replicas.get(id) === replica) {
      replica.isRemovedByGroup = await isMemberRemoved(id, replica.member!, this.options)
      if (replica.isRemovedByGroup) return this.reconcile()
      await sleep(this.options.clock, INQUIRY_INTERVAL_MS)
    }
  }

  get #isStopped(): boolean {
    return this.#retry.isStopped
  }

  #recordFailure(id: number, failure: Failure, error: unknown): void {
    const { log, failuresChanged } = this.options
    if (this.#isStopped) return
    if (this.#failures.get(id)?.reason !== failure.reason)
      log.error({ context: failure.context, error }, 'failed to reconcile a replica; retrying')
    this.#failures.set(id, failure)
    failuresChanged()
    this.#retry.schedule(RETRY_MS)
  }
}
