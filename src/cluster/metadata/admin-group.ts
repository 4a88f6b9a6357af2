import type {
  CommittedEntry,
  Consensus,
  GroupFoundInLog,
  GroupPosition,
  StateMachine
} from '../../consensus/index.js'
import {
  type CheckpointCut,
  type EventStore,
  type GroupCheckpoint,
  PayloadTransfer,
  type Sequencer
} from '../../eventstore/index.js'
import type { Logger } from '../../kernel/index.js'
import type { PeerAddress } from '../../peers/index.js'
import { ForkedStateError, IncomparableStateError } from '../../storage/index.js'
import { ServerError } from '../../wire/index.js'
import type { MetadataChange } from './change.js'
import { ClusterMetadata } from './cluster-metadata.js'
import { propertiesNewerThan } from './context-properties.js'
import { metadataDigest } from './metadata-digest.js'
import { ADMIN_GROUP } from './names.js'
import { joiningMembership } from './positions.js'
import type { ContextRecord, MetadataState } from './records.js'
import { type FieldVersions, fieldsNewerThan, newestFeatureVersion, rolesNewerThan } from './schema.js'

/** The persisted state of a node that is joining a cluster, is leaving one, or has left one. Regular members have none. */
export type JoinLeaveState =
  | {
      readonly kind: 'joining'
      readonly cluster: string
      /** The node's member id in `_admin`. */
      readonly member: number
      readonly nodes: Readonly<Record<string, PeerAddress>>
    }
  /** The node has been removed from the cluster and is removing its replicas. With `asNew`, it then returns to the uninitialised state. */
  | { readonly kind: 'leaving'; readonly cluster: string | undefined; readonly asNew?: boolean }
  | { readonly kind: 'left'; readonly cluster: string | undefined }

export type AdminCheckpointPayload = Partial<MetadataState> & {
  readonly here?: JoinLeaveState
  /** Contexts whose removal was still pending. Found only in an old checkpoint that has not been replaced yet. */
  readonly removed?: readonly ContextRecord[]
}

export interface AdminGroupOptions {
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Pick<Consensus, 'membershipOf'>
  readonly log: Logger
  /** The metadata changes that this node supports. */
  readonly schema: FieldVersions
  /** Reconciles this node with the changed metadata. If this node proposed the change, `propose` waits for the returned promise. */
  readonly onChange: () => Promise<void>
  /** Called synchronously with the contexts that are no longer in the metadata, including during log replay at startup. */
  readonly onContextsDeleted: (
    contexts: readonly (ContextRecord & { readonly cluster: string | undefined })[]
  ) => void
}

const START: GroupPosition = { index: 0, term: 0 }

/** This node's replica of the `_admin` log, and the cluster metadata derived from it. Every node of a cluster replicates this log. */
export class AdminGroup {
  #metadata = new ClusterMetadata()
  #membershipState: JoinLeaveState | undefined
  #corruption: string | undefined
  /** The position of the last checkpoint. Set only while the log is corrupt or lost. */
  #corruptAt: GroupPosition | undefined
  #isJournalLost = false
  /** Whether the `leaving` state is being written. No other checkpoint of this group may be queued behind that write. */
  #isStartingToLeave = false
  #featureVersion = 1
  #isRunning = false
  #isOpen = false
  #reconciling: Promise<void> = Promise.resolve()
  readonly #accessListeners: (() => void)[] = []

  constructor(private readonly options: AdminGroupOptions) {
    this.options.eventStore.checkpointer.add({ group: ADMIN_GROUP, cut: () => this.#cut() })
  }

  get metadata(): ClusterMetadata {
    return this.#metadata
  }

  get membershipState(): JoinLeaveState | undefined {
    return this.#membershipState
  }

  /** Describes the corruption in the log, if any. While the log is corrupt, the metadata is read-only and may lack some contexts. */
  get corruption(): string | undefined {
    return this.#corruption
  }

  /** Whether the journal is lost. If so, the metadata comes from the last checkpoint, and the group is stopped until `resumeWithNewId`. */
  get isJournalLost(): boolean {
    return this.#isJournalLost
  }

  /** Whether the metadata is loaded. Until then, the node does not know whether it belongs to a cluster. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /** The id of the cluster that this node belongs to or is joining. */
  get clusterId(): string | undefined {
    return (
      this.#metadata.cluster ??
      (this.#membershipState?.kind === 'joining' ? this.#membershipState.cluster : undefined)
    )
  }

  /** This node's member id in `_admin`, or undefined if it does not belong to a cluster. */
  get ownId(): number | undefined {
    if (this.#membershipState?.kind === 'joining') return this.#membershipState.member
    // This getter runs for every client call, so avoid reading `applied`, which copies the log's history.
    return this.#isRunning
      ? this.options.consensus.membershipOf(ADMIN_GROUP)?.self
      : this.#corruptAt?.membership?.self
  }

  /** The index of the last log entry applied on this node. */
  get appliedIndex(): number {
    return this.#isRunning ? this.options.sequencer.applied(ADMIN_GROUP).index : 0
  }

  /** The feature version that all nodes support and have agreed to use. */
  get featureVersion(): number {
    return this.#featureVersion
  }

  /** The highest feature version that this node supports. */
  get featureVersionMax(): number {
    return newestFeatureVersion(this.options.schema)
  }

  /** Returns the kinds, fields and properties in `change` that not all nodes are known to support. An older node would skip them. */
  unsupportedFieldsIn(change: MetadataChange): readonly string[] {
    return [
      ...fieldsNewerThan(this.#featureVersion, change, this.options.schema),
      ...rolesNewerThan(this.#featureVersion, change),
      ...('metaData' in change ? propertiesNewerThan(this.#featureVersion, change.metaData) : [])
    ]
  }

  /** Registers a listener for changes to applications or users. */
  onAccessChange(listener: () => void): void {
    this.#accessListeners.push(listener)
  }

  /** Resolves when this node has been reconciled with all changes applied so far. */
  reconciled(): Promise<void> {
    return this.#reconciling
  }

  /** Restores the metadata from the last checkpoint, and replays the log entries after it. */
  async open(
    restored: GroupCheckpoint | undefined,
    opened: GroupFoundInLog | undefined,
    isJournalLost = false
  ): Promise<void> {
    const { here, removed = [], ...state } = (restored?.payload ?? {}) as AdminCheckpointPayload
    this.#membershipState = here
    if (restored !== undefined) this.#metadata = new ClusterMetadata(state)
    this.#reportDeleted({ cluster: this.#metadata.cluster, contexts: removed })
    const position = restored?.position ?? START
    if (here?.kind === 'left') this.options.sequencer.remove(ADMIN_GROUP)
    else if (opened?.corruption !== undefined) this.#markCorrupt(opened.corruption, restored)
    else if (isJournalLost && here?.kind !== 'leaving') {
      this.#isJournalLost = true
      this.#corruptAt = position
    } else if (here?.kind !== 'leaving' && (restored !== undefined || opened !== undefined))
      await this.#start(position)
    this.#isOpen = true
    if (!this.#metadata.initialised && this.#membershipState === undefined) this.#removeEmptyLog()
  }

  /** Resets the state so that `open` can be called again. The Raft group must already be stopped. */
  markClosed(): void {
    this.#isRunning = false
    this.#isJournalLost = false
    this.#corruptAt = undefined
    this.#isOpen = false
  }

  /** Starts the log of a new cluster with this node as its only member. */
  async bootstrap(): Promise<void> {
    if (this.#isRunning) return
    // Clear the stored membership state. Otherwise the next startup would mistake the new log for a leftover of the previous cluster.
    if (this.#membershipState !== undefined) await this.#write(START, {})
    await this.#start(START)
  }

  /**
   * Starts the group after a cluster has admitted this node. The admission is persisted first, so that the node does not bootstrap its own
   * cluster after a restart.
   */
  async join(membershipState: Extract<JoinLeaveState, { kind: 'joining' }>): Promise<void> {
    const position = { ...START, membership: joiningMembership(membershipState.member) }
    await this.#write(position, { here: membershipState })
    await this.#start(position)
  }

  /**
   * Restarts the group under a new member id after the journal was lost. The id is persisted before the log is created. In the opposite
   * order, a restart after a crash would find the new log and run it under the old id.
   */
  async resumeWithNewId(position: GroupPosition, createLog: () => Promise<void>): Promise<void> {
    await this.#write(
      position,
      this.options.eventStore.checkpointer.newest(ADMIN_GROUP)!.payload as AdminCheckpointPayload
    )
    await createLog()
    await this.#start(position)
    this.#isJournalLost = false
    this.#corruptAt = undefined
  }

  /**
   * Leaves the cluster. The node then waits for an operator to register it, or returns to the uninitialised state if `asNew` is set.
   * `removeEverything` must be idempotent, because it runs again after a crash.
   */
  async leave(removeEverything: () => Promise<void>, { asNew = false } = {}): Promise<void> {
    const { sequencer } = this.options
    const cluster = this.#metadata.cluster ?? this.#membershipState?.cluster
    if (this.#membershipState?.kind !== 'leaving') {
      const here: JoinLeaveState = { kind: 'leaving', cluster, ...(asNew && { asNew }) }
      this.#isStartingToLeave = true
      try {
        await this.#write(sequencer.applied(ADMIN_GROUP), { ...this.#metadata.snapshot(), here })
      } finally {
        this.#isStartingToLeave = false
      }
    }
    this.#isRunning = false
    await removeEverything()
    sequencer.remove(ADMIN_GROUP)
    this.#metadata = new ClusterMetadata()
    this.#isJournalLost = false
    this.#corruptAt = undefined
    const isAsNew = this.#membershipState?.kind === 'leaving' && this.#membershipState.asNew
    await this.#write(START, isAsNew ? {} : { here: { kind: 'left', cluster } })
  }

  /** Proposes a change, and resolves with its log index once it is applied. Rejects with a `ServerError` if the change is invalid. */
  async propose(change: MetadataChange): Promise<number> {
    if (this.#corruption !== undefined) throw new ServerError('AXONIQ-9000', this.#corruption)
    const result = await this.options.sequencer.propose(
      ADMIN_GROUP,
      Buffer.from(JSON.stringify(change), 'utf8')
    )
    if (result instanceof ServerError) throw result
    return result as number
  }

  async #start(position: GroupPosition): Promise<void> {
    this.#isRunning = true
    await this.options.sequencer.start(ADMIN_GROUP, this.#machine(), position)
  }

  /** Removes the empty log of a node that was started but never initialised. The log would prevent the node from joining a cluster. */
  #removeEmptyLog(): void {
    if (!this.#isRunning) return
    this.#isRunning = false
    this.options.sequencer.remove(ADMIN_GROUP)
  }

  #markCorrupt(corruption: string, restored: GroupCheckpoint | undefined): void {
    // Without a checkpoint there is no metadata at all, and the node would report that none of its contexts exist.
    if (restored === undefined) throw new ServerError('AXONIQ-9000', corruption)
    this.#corruption = corruption
    this.#corruptAt = restored.position
    this.options.log.error({ reason: corruption }, 'the _admin log is corrupt; contexts cannot be changed')
  }

  #machine(): StateMachine {
    return {
      transfer: new PayloadTransfer({
        group: ADMIN_GROUP,
        checkpointer: this.options.eventStore.checkpointer,
        refuse: () => this.#transferRefusal(),
        verify: (payload, needsProof) => this.#verify(new ClusterMetadata(payload), needsProof),
        installed: payload => this.#replace(payload as AdminCheckpointPayload)
      }),
      // A revoked token must stay revoked and a deleted context must stay deleted, even if the node restarts without a leader.
      needsDurableCommit: true,
      featureVersionMax: this.featureVersionMax,
      isLightweight: true,
      useFeatureVersion: version => {
        this.#featureVersion = version
      },
      prepare: () => undefined,
      apply: entry => this.#apply(entry),
      endBatch: () => undefined,
      stateDigest: () => metadataDigest(this.#metadata.snapshot())
    }
  }

  /** Applies a committed change and reconciles this node. On the proposing node, the response waits for that reconciliation. */
  #apply({ index, data }: CommittedEntry): Promise<number> | ServerError | number {
    const { cluster, contexts, access } = this.#metadata
    const rejection = this.#metadata.apply(JSON.parse(data.toString('utf8')) as MetadataChange)
    if (rejection !== undefined) return rejection
    if (this.#metadata.access !== access) this.#notifyAccess()
    if (this.#membershipState?.kind === 'joining' && this.#metadata.initialised)
      this.#membershipState = undefined
    this.#reportDeleted({ cluster, contexts })
    return this.#isOpen ? this.#reconcile().then(() => index) : index
  }

  #transferRefusal(): string | undefined {
    if (!this.#isOpen) return 'this node is still starting'
    // The Raft group runs until the replicas are removed. A state installed in that time would make this node a member again.
    if (this.#isStartingToLeave || !this.#isRunning) return 'this node is leaving its cluster'
    return undefined
  }

  /** Throws if the leader's metadata must not replace this node's. Contexts that it lacks are quarantined, but credentials would be lost. */
  #verify(offered: ClusterMetadata, needsProof: boolean): void {
    if (offered.contradicts(this.#metadata))
      throw new ForkedStateError("The leader's metadata assigns ids differently than this node's")
    if (needsProof && !offered.hasCredentialsOf(this.#metadata))
      throw new IncomparableStateError("The leader's metadata lacks an application or a user of this node")
  }

  /** Replaces the metadata with a snapshot received from a peer. */
  #replace({ removed: _, ...payload }: AdminCheckpointPayload): void {
    const before = this.#metadata
    this.#metadata = new ClusterMetadata(payload)
    this.#membershipState = undefined
    this.#notifyAccess()
    this.#reportDeleted(before)
    void this.#reconcile()
  }

  #notifyAccess(): void {
    for (const listener of this.#accessListeners) listener()
  }

  #reportDeleted({ cluster, contexts }: Pick<ClusterMetadata, 'cluster' | 'contexts'>): void {
    if (contexts === this.#metadata.contexts) return
    const deleted = contexts.filter(({ contextId }) => this.#metadata.findById(contextId) === undefined)
    this.options.onContextsDeleted(deleted.map(record => ({ ...record, cluster })))
  }

  #reconcile(): Promise<void> {
    this.#reconciling = this.options
      .onChange()
      .catch((error: unknown) =>
        this.options.log.error({ error }, 'failed to reconcile this node with a cluster configuration change')
      )
    return this.#reconciling
  }

  #cut(): CheckpointCut | undefined {
    const position = this.options.sequencer.applied(ADMIN_GROUP)
    // Ask the checkpointer, because it can take a cut right after it has written a received state, before this group has installed it.
    const checkpointed = this.options.eventStore.checkpointer.newest(ADMIN_GROUP)?.position ?? START
    const isCovered = position.index <= checkpointed.index
    // Never checkpoint an uninitialised node. Startup removes its empty log, which would leave a checkpoint without a log.
    const isEmpty = !this.#metadata.initialised && this.#membershipState === undefined
    if (!this.#isRunning || this.#isStartingToLeave || isCovered || isEmpty) return undefined
    return {
      position,
      payload: {
        ...this.#metadata.snapshot(),
        ...(this.#membershipState && { here: this.#membershipState })
      },
      sync: () => Promise.resolve(),
      changes: () => [],
      done: () => {}
    }
  }

  async #write(position: GroupPosition, payload: AdminCheckpointPayload): Promise<void> {
    await this.options.eventStore.checkpointer.replace(ADMIN_GROUP, { position, payload })
    this.#membershipState = payload.here
  }
}

/** Returns the id of the cluster that a node belonged to, or was joining, at a checkpoint of `_admin`. */
export function checkpointClusterId(checkpoint: GroupCheckpoint | undefined): string | undefined {
  const { cluster, here } = (checkpoint?.payload ?? {}) as AdminCheckpointPayload
  return cluster ?? (here?.kind === 'joining' ? here.cluster : undefined)
}
