import type {
  CommittedEntry,
  Consensus,
  GroupPosition,
  OpenedGroup,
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
import { ServerError } from '../../wire/index.js'
import type { MetadataChange } from './change.js'
import { ClusterMetadata } from './cluster-metadata.js'
import { metadataDigest } from './metadata-digest.js'
import { ADMIN_GROUP } from './names.js'
import { waitingMember } from './positions.js'
import type { ContextRecord, MetadataState } from './records.js'
import { type ChangeSchema, fieldsNewerThan, newestFeatureVersion } from './schema.js'

/** What a node stores in place of the configuration while it joins a cluster, and after it was removed from one. */
export type MembershipState =
  | {
      readonly kind: 'joining'
      readonly cluster: string
      /** Its id in the group of `_admin`. */
      readonly member: number
      readonly nodes: Readonly<Record<string, PeerAddress>>
    }
  /** The node was removed from the cluster, and is giving up its replicas. */
  | { readonly kind: 'leaving'; readonly cluster: string | undefined; readonly asNew?: boolean }
  | { readonly kind: 'left'; readonly cluster: string | undefined }

type Payload = Partial<MetadataState> & {
  readonly here?: MembershipState
  /** Only release 0.3.0 wrote this: contexts whose removal was still to be carried out. */
  readonly removed?: readonly ContextRecord[]
}

export interface AdminGroupOptions {
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly consensus: Pick<Consensus, 'membershipOf'>
  readonly log: Logger
  /** The changes that this node knows. */
  readonly schema: ChangeSchema
  /** Carries a change out on this node. If this node has proposed the change, the proposer waits for the end. */
  readonly changed: () => Promise<void>
  /** Called at once with the contexts that a change has deleted, also while the log is replayed at the start. */
  readonly deleted: (contexts: readonly (ContextRecord & { readonly cluster: string | undefined })[]) => void
}

const START: GroupPosition = { index: 0, term: 0 }

/** The log of `_admin` on this node, and the configuration that results from it. Every node of a cluster follows it. */
export class AdminGroup {
  #metadata = new ClusterMetadata()
  #membershipState: MembershipState | undefined
  #damage: string | undefined
  /** Position of the last checkpoint, if the log is corrupt or lost. */
  #corruptAt: GroupPosition | undefined
  #isJournalLost = false
  #checkpointedIndex = 0
  #featureVersion = 1
  #isRunning = false
  #isOpen = false
  #carrying: Promise<void> = Promise.resolve()
  readonly #accessListeners: (() => void)[] = []

  constructor(private readonly options: AdminGroupOptions) {
    this.options.eventStore.checkpointer.add({ group: ADMIN_GROUP, cut: () => this.#cut() })
  }

  get metadata(): ClusterMetadata {
    return this.#metadata
  }

  get membershipState(): MembershipState | undefined {
    return this.#membershipState
  }

  /** How the log is corrupt; undefined: it is not. With a corrupt log, nothing can be changed, and some contexts may be missing. */
  get damage(): string | undefined {
    return this.#damage
  }

  /** The group does not run until `renew`, and the configuration is that of the last checkpoint. */
  get isJournalLost(): boolean {
    return this.#isJournalLost
  }

  /** False while the node starts, and does not know yet whether it belongs to a cluster. */
  get isOpen(): boolean {
    return this.#isOpen
  }

  /** This node's id in the group; undefined while it belongs to no cluster. */
  get ownId(): number | undefined {
    if (this.#membershipState?.kind === 'joining') return this.#membershipState.member
    // Every client call asks for this, and `applied` would copy the history of the log.
    const membership = this.#isRunning
      ? this.options.consensus.membershipOf(ADMIN_GROUP)
      : this.#corruptAt?.membership
    return (membership as { self: number } | undefined)?.self
  }

  /** Log index up to which the configuration is known here. */
  get appliedIndex(): number {
    return this.#isRunning ? this.options.sequencer.applied(ADMIN_GROUP).index : 0
  }

  /** The feature version that all nodes know, and have agreed on. */
  get featureVersion(): number {
    return this.#featureVersion
  }

  /** The newest feature version that this node knows. */
  get featureVersionMax(): number {
    return newestFeatureVersion(this.options.schema)
  }

  /** The kinds and fields of a change that some node may not know. That node would skip them, and its configuration would differ. */
  unsupportedFieldsIn(change: MetadataChange): readonly string[] {
    return fieldsNewerThan(this.#featureVersion, change, this.options.schema)
  }

  /** Applications or users have changed. */
  onAccessChange(listener: () => void): void {
    this.#accessListeners.push(listener)
  }

  /** Resolves when the changes that are applied by now are carried out on this node. */
  carriedOut(): Promise<void> {
    return this.#carrying
  }

  /** Applies the log entries after the last checkpoint. */
  async open(
    restored: GroupCheckpoint | undefined,
    opened: OpenedGroup | undefined,
    isJournalLost = false
  ): Promise<void> {
    const { here, removed = [], ...state } = (restored?.payload ?? {}) as Payload
    this.#membershipState = here
    if (restored !== undefined) this.#metadata = new ClusterMetadata(state)
    this.#reportDeleted({ cluster: this.#metadata.cluster, contexts: removed })
    const position = restored?.position ?? START
    this.#checkpointedIndex = position.index
    if (here?.kind === 'left') this.options.sequencer.remove(ADMIN_GROUP)
    else if (opened?.corruption !== undefined) this.#refuse(opened.corruption, restored)
    else if (isJournalLost && here?.kind !== 'leaving') {
      this.#isJournalLost = true
      this.#corruptAt = position
    } else if (here?.kind !== 'leaving' && (restored !== undefined || opened !== undefined))
      await this.#start(position)
    this.#isOpen = true
    if (!this.#metadata.initialised && this.#membershipState === undefined) this.#forgetEmpty()
  }

  /** Call this when the group has stopped, to `open` it again. */
  closed(): void {
    this.#isRunning = false
    this.#isJournalLost = false
    this.#corruptAt = undefined
    this.#isOpen = false
  }

  /** Begins a cluster with this node as its only member. */
  async found(): Promise<void> {
    if (this.#isRunning) return
    // Otherwise the next start would take the new log for a remainder of the cluster that this node has left.
    if (this.#membershipState !== undefined) await this.#write(START, {})
    await this.#start(START)
  }

  /** A node of the cluster has admitted this one. That is stored first, so that this node never takes itself for a founder. */
  async join(membershipState: Extract<MembershipState, { kind: 'joining' }>): Promise<void> {
    const position = { ...START, membership: waitingMember(membershipState.member) }
    await this.#write(position, { here: membershipState })
    await this.#start(position)
  }

  /** Goes on under a new id after the loss of the journal. The id is stored first: with a log, the next start would use the old one. */
  async renew(position: GroupPosition, beginLog: () => Promise<void>): Promise<void> {
    await this.#write(position, this.options.eventStore.checkpointer.newest(ADMIN_GROUP)!.payload as Payload)
    await beginLog()
    await this.#start(position)
    this.#isJournalLost = false
    this.#corruptAt = undefined
  }

  /**
   * Leaves the cluster. `removeEverything` must be repeatable, because it runs again after a crash. Afterwards the node waits for an
   * operator, unless it is to be `asNew`.
   */
  async leave(removeEverything: () => Promise<void>, { asNew = false } = {}): Promise<void> {
    const { sequencer } = this.options
    const cluster = this.#metadata.cluster ?? this.#membershipState?.cluster
    if (this.#membershipState?.kind !== 'leaving') {
      const here: MembershipState = { kind: 'leaving', cluster, ...(asNew && { asNew }) }
      await this.#write(sequencer.applied(ADMIN_GROUP), { ...this.#metadata.snapshot(), here })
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

  /** Resolves with the log index of the change. Rejects with the error of the change. */
  async propose(change: MetadataChange): Promise<number> {
    if (this.#damage !== undefined) throw new ServerError('AXONIQ-9000', this.#damage)
    const answer = await this.options.sequencer.propose(
      ADMIN_GROUP,
      Buffer.from(JSON.stringify(change), 'utf8')
    )
    if (answer instanceof ServerError) throw answer
    return answer as number
  }

  async #start(position: GroupPosition): Promise<void> {
    this.#isRunning = true
    await this.options.sequencer.start(ADMIN_GROUP, this.#machine(), position)
  }

  /** Removes the empty log of a node that was started, and never initialised. With that log it could not join a cluster. */
  #forgetEmpty(): void {
    if (!this.#isRunning) return
    this.#isRunning = false
    this.options.sequencer.remove(ADMIN_GROUP)
  }

  #refuse(damage: string, restored: GroupCheckpoint | undefined): void {
    // Without a checkpoint the node could serve nothing, and every context would seem not to exist.
    if (restored === undefined) throw new ServerError('AXONIQ-9000', damage)
    this.#damage = damage
    this.#corruptAt = restored.position
    this.options.log.error({ reason: damage }, 'the log of _admin is damaged: contexts cannot be changed')
  }

  #machine(): StateMachine {
    return {
      transfer: new PayloadTransfer({
        group: ADMIN_GROUP,
        checkpointer: this.options.eventStore.checkpointer,
        refuse: () => (this.#isOpen ? undefined : 'this node is being started'),
        installed: (payload, position) => this.#replace(payload as Payload, position)
      }),
      // A revoked token must stay revoked, and a deleted context deleted, also on a node that restarts without a leader.
      needsDurableCommit: true,
      featureVersionMax: this.featureVersionMax,
      useFeatureVersion: version => {
        this.#featureVersion = version
      },
      prepare: () => undefined,
      apply: entry => this.#apply(entry),
      endRound: () => undefined,
      stateDigest: () => metadataDigest(this.#metadata.snapshot())
    }
  }

  /** The proposer gets its answer when the change is carried out on its node. All other nodes carry it out, too. */
  #apply({ index, data }: CommittedEntry): Promise<number> | ServerError | number {
    const { cluster, contexts, access } = this.#metadata
    const refused = this.#metadata.apply(JSON.parse(data.toString('utf8')) as MetadataChange)
    if (refused !== undefined) return refused
    if (this.#metadata.access !== access) this.#notifyAccess()
    if (this.#membershipState?.kind === 'joining' && this.#metadata.initialised)
      this.#membershipState = undefined
    this.#reportDeleted({ cluster, contexts })
    return this.#isOpen ? this.#carryOut().then(() => index) : index
  }

  /** Replaces the configuration by that of a peer. */
  #replace({ removed: _, ...payload }: Payload, { index }: GroupPosition): void {
    const before = this.#metadata
    this.#metadata = new ClusterMetadata(payload)
    this.#membershipState = undefined
    this.#checkpointedIndex = index
    this.#notifyAccess()
    this.#reportDeleted(before)
    void this.#carryOut()
  }

  #notifyAccess(): void {
    for (const listener of this.#accessListeners) listener()
  }

  #reportDeleted({ cluster, contexts }: Pick<ClusterMetadata, 'cluster' | 'contexts'>): void {
    if (contexts === this.#metadata.contexts) return
    const deleted = contexts.filter(({ contextId }) => this.#metadata.findById(contextId) === undefined)
    this.options.deleted(deleted.map(record => ({ ...record, cluster })))
  }

  #carryOut(): Promise<void> {
    this.#carrying = this.options
      .changed()
      .catch((error: unknown) =>
        this.options.log.error({ error }, 'a change of the cluster was not carried out on this node')
      )
    return this.#carrying
  }

  #cut(): CheckpointCut | undefined {
    const position = this.options.sequencer.applied(ADMIN_GROUP)
    const isSame = position.index <= this.#checkpointedIndex
    // A start removes the log of a node that was never initialised, and a checkpoint would outlive it.
    const isEmpty = !this.#metadata.initialised && this.#membershipState === undefined
    if (!this.#isRunning || isSame || isEmpty) return undefined
    return {
      position,
      payload: {
        ...this.#metadata.snapshot(),
        ...(this.#membershipState && { here: this.#membershipState })
      },
      sync: () => Promise.resolve(),
      changes: () => [],
      done: () => {
        this.#checkpointedIndex = position.index
      }
    }
  }

  async #write(position: GroupPosition, payload: Payload): Promise<void> {
    await this.options.eventStore.checkpointer.replace(ADMIN_GROUP, { position, payload })
    this.#checkpointedIndex = position.index
    this.#membershipState = payload.here
  }
}
