import type { Member } from '../../consensus/index.js'
import type { EventStore } from '../../eventstore/index.js'
import type { Clock, Logger, Timer } from '../../kernel/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { firstMembership } from '../metadata/positions.js'
import { type ContextRecord, FOUNDER, storesEvents } from '../metadata/records.js'
import { isSuperseded } from '../metadata/recovery-changes.js'
import type { Disposal, Disposals, Leaver } from '../rpc/protocol.js'
import type { OrphanedReplicas } from './orphaned-replicas.js'
import type { ReturningStores } from './preserved/returning-stores.js'

export interface LocalReplicasOptions {
  readonly metadata: () => ClusterMetadata
  /** Name of this node in the metadata. Undefined: it is not there, or not yet; then `follow` opens and removes no store. */
  readonly ownName: () => string | undefined
  readonly eventStore: EventStore
  readonly clock: Clock
  readonly log: Logger
  readonly orphans: OrphanedReplicas
  readonly returning: Pick<ReturningStores, 'isReady' | 'keepOnly'>
  /** Another copy has continued the context alone, and the one of this member must never run again. */
  readonly isFenced: (record: ContextRecord, id: number | undefined) => boolean
  /** Lets the copy continue alone if that is due. True: it was opened anew. */
  readonly continueReplica: (record: ContextRecord, wanted: Member | undefined) => Promise<boolean>
  readonly stopGroup: (group: number) => Promise<void>
  /** Called when this node has created its copy of a context. */
  readonly created: (record: ContextRecord, member: Member) => void
  /** This node's member id in the group of a context that is here. Undefined: the group does not run, and no checkpoint has the id. */
  readonly ownIdIn: (group: number) => number | undefined
  /** True once the group has removed this member. */
  readonly isRemoved: (context: ContextRecord, id: number) => Promise<boolean>
}

/** A context whose events are on this node. */
interface Home {
  readonly record: ContextRecord
  /** This node's id in its group. */
  readonly id: number | undefined
  /** The group has removed this member. */
  isLeft: boolean
  isAsking: boolean
}

/** Contexts that open together share the syncs of journal and state store. */
const OPENINGS_AT_ONCE = 32
const RETRY_MS = 500
/** Pause after a change that this node could not carry out. Its disk may have free space by then. */
const RETRY_CHANGE_MS = 5000

/**
 * The contexts whose events are on this node. Follows the metadata: creates the stores that this node is to have, and removes those that
 * it is not to have any more. A store is removed only after a committed change has removed the context, or the group has removed this
 * member; never because the context is unknown here.
 */
export class LocalReplicas {
  readonly #homes = new Map<number, Home>()
  /** Removed by committed changes, and not removed on this node yet. */
  readonly #removed = new Map<ContextRecord, Disposal | undefined>()
  #retry: Timer | undefined
  /** Changes are carried out one after the other. */
  #turns: Promise<unknown> = Promise.resolve()
  /** While this is false, a context that seems to be missing may just not be open yet. */
  #isOpen = false
  #isStopped = false

  constructor(private readonly options: LocalReplicasOptions) {}

  /** The store of the context is open here. */
  has(name: string): boolean {
    const record = this.options.metadata().find(name)
    return record !== undefined && this.#homes.has(record.contextId)
  }

  /** At the start: opens all contexts that are on disk, also those that this node is to give up. Then creates the missing ones. */
  async open(
    known: ReadonlySet<number>,
    damages: ReadonlyMap<number, string | undefined>,
    mayOpen = Promise.resolve(true)
  ): Promise<void> {
    // In turn, also the wait for `mayOpen`, because the leader of _admin may send changes meanwhile.
    await this.#inTurn(async () => {
      if (await mayOpen) await this.#open(known, damages)
    })
    // A failure is tried again later, and must not stop the start.
    await this.follow().catch(() => {})
  }

  /** A committed removal is not carried out yet, so the next start has to find it in the log again. */
  get isBehind(): boolean {
    return this.#removed.size > 0
  }

  get pendingRemovals(): readonly ContextRecord[] {
    return [...this.#removed.keys()]
  }

  /** Those of these contexts that are open here, or have a checkpoint. */
  copiesOf(records: readonly ContextRecord[]): Leaver['copies'] {
    const { checkpointer } = this.options.eventStore
    return records
      .filter(
        ({ contextId, group }) => this.#homes.has(contextId) || checkpointer.newest(group) !== undefined
      )
      .map(record => ({ contextId: record.contextId, id: this.#idOnDisk(record) }))
  }

  /** The start is over, and all committed removals are carried out. */
  get isUpToDate(): boolean {
    return this.#isOpen && !this.isBehind
  }

  /** Resolves when this node has the contexts that the metadata wants it to have, as far as that depends on this node. */
  follow(): Promise<void> {
    return this.#inTurn(async () => {
      try {
        await this.#removeAll()
      } finally {
        await this.#follow()
      }
    })
  }

  /** Removes contexts that committed changes have removed, also if a crash has left only a part of them. */
  remove(records: readonly ContextRecord[], disposals: Disposals = {}): Promise<void> {
    for (const record of records) this.#removed.set(record, disposals[record.contextId])
    return this.#inTurn(() => this.#removeAll())
  }

  /** Closes all contexts and keeps their data, until `open` is called again. */
  close(): Promise<void> {
    return this.#inTurn(async () => {
      this.#isOpen = false
      await inParallel([...this.#homes.values()], ({ record }) => this.#close(record))
      this.#homes.clear()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#retry?.cancel()
  }

  /** A failure does not stop the other removals: each context has to be closed before a new one gets its name. */
  async #removeAll(): Promise<void> {
    const failures: unknown[] = []
    for (const [record, disposal] of this.#removed) {
      try {
        await this.#delete(record, disposal)
        this.#removed.delete(record)
        this.options.log.info({ context: record.name }, 'context removed')
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }

  async #open(known: ReadonlySet<number>, damages: ReadonlyMap<number, string | undefined>): Promise<void> {
    const metadata = this.options.metadata()
    const there = metadata.contexts.filter(({ group }) => known.has(group))
    await inParallel(there, async record => {
      if (this.options.orphans.has(record)) {
        this.options.orphans.announce(record)
        return this.#note(record)
      }
      if (this.options.isFenced(record, this.#idOnDisk(record))) return this.#note(record)
      // Until there is a checkpoint, the log names the members. A node without peers may have another name by now.
      const self = metadata.nodes.length === 1 ? this.#wanted(metadata, record) : undefined
      const membership = self && firstMembership(record, self)
      await this.options.eventStore.openContext(
        { ...record, ...(membership && { membership }) },
        damages.get(record.group)
      )
      // False if the context was partly removed before.
      if (this.options.eventStore.has(record.name)) this.#note(record)
    })
    this.#isOpen = true
  }

  async #follow(): Promise<void> {
    const metadata = this.options.metadata()
    if (!this.#isOpen || this.#isStopped || this.options.ownName() === undefined) return
    const missing: (readonly [ContextRecord, Member])[] = []
    for (const record of metadata.contexts) {
      const wanted = this.#wanted(metadata, record)
      // The entry that created the context may have been in the lost journal, so that the start did not know it.
      if (!this.#homes.has(record.contextId) && this.options.orphans.has(record)) this.#note(record)
      if (record.continued !== undefined) await this.#followSurvivor(record, wanted)
      if (this.options.isFenced(record, wanted?.id)) continue
      const home = this.#homes.get(record.contextId)
      // After a crash, the configuration may lack the change that added this member, until the leader confirms it again.
      if (home?.id !== undefined && !metadata.hasGivenId(home.id)) continue
      if (home !== undefined && !isStill(home, wanted)) {
        if (
          wanted !== undefined &&
          this.options.orphans.has(record) &&
          (await this.#reopen(record, home, wanted))
        )
          continue
        if (!this.#isLeft(metadata, record, home)) continue
        await this.#delete(record)
        this.options.log.info({ context: record.name }, 'the events of a context have left this node')
      }
      if (wanted !== undefined && !this.#homes.has(record.contextId)) missing.push([record, wanted])
    }
    this.options.returning.keepOnly(missing.map(([record]) => record))
    await inParallel(missing, ([record, member]) => this.#create(record, member))
    for (const record of metadata.contexts)
      if (record.dcb) await this.options.eventStore.convertContext(record)
  }

  /** The context has lost its majority once. The chosen copy goes on, and all older ones make way. */
  async #followSurvivor(record: ContextRecord, wanted: Member | undefined): Promise<void> {
    if (await this.options.continueReplica(record, wanted)) this.#note(record)
    else if (this.#homes.has(record.contextId) && isSuperseded(record.continued, this.#idOnDisk(record)))
      await this.#delete(record)
  }

  /** Only the first node of a cluster has copies without a checkpoint, and so without a stored id. */
  #idOnDisk({ group }: ContextRecord): number {
    return this.options.ownIdIn(group) ?? FOUNDER
  }

  /** Opens a copy whose journal was lost under the new id, as soon as that is safe. False: the copy is of no use, and has to be replaced. */
  async #reopen(record: ContextRecord, home: Home, wanted: Member): Promise<boolean> {
    const { orphans } = this.options
    const metadata = this.options.metadata()
    if (orphans.isOnlyCopy(record, metadata.membersOf(record))) await orphans.openAlone(record, wanted)
    else if (!this.#isLeft(metadata, record, home)) return true
    else if (!(await orphans.openAsSuccessor(record, wanted))) return false
    this.#note(record)
    return true
  }

  /** This node as a member that stores the events of the context. */
  #wanted(metadata: ClusterMetadata, record: ContextRecord): Member | undefined {
    const node = this.options.ownName()
    return metadata.membersOf(record).find(member => member.node === node && storesEvents(member.role))
  }

  /** True if the group has removed this member. A leader reports a revision only when the group has no unwanted members left. */
  #isLeft(metadata: ClusterMetadata, record: ContextRecord, home: Home): boolean {
    const others = metadata.membersOf(record).filter(({ node }) => node !== this.options.ownName())
    // Never delete the only copy of the events.
    if (!others.some(({ role }) => storesEvents(role))) return false
    if (record.settled >= metadata.groupOf(record).revision) return true
    // The removal of an id whose journal is lost does not prove that others have the old events of this copy.
    if (home.isLeft) return !this.options.orphans.has(record) || this.#wanted(metadata, record) !== undefined
    void this.#ask(home)
    return false
  }

  /** Asks until the group has removed this member. A leader that waits for this node's new id reports nothing before this store is gone. */
  async #ask(home: Home): Promise<void> {
    const { id } = home
    if (home.isAsking || id === undefined) return
    home.isAsking = true
    while (!this.#isStopped && this.#homes.get(home.record.contextId) === home && !home.isLeft) {
      home.isLeft = await this.options.isRemoved(home.record, id)
      if (!home.isLeft) await new Promise<void>(resolve => this.options.clock.after(RETRY_MS, resolve))
    }
    home.isAsking = false
    await this.follow().catch(() => {})
  }

  async #create(record: ContextRecord, member: Member): Promise<void> {
    if (!(await this.options.returning.isReady(record, member))) return
    const membership = firstMembership(record, member)
    await this.options.eventStore.createContext({ ...record, ...(membership && { membership }) })
    this.#note(record)
    this.options.created(record, member)
    // Test containers wait for the beginning of this line.
    this.options.log.info(
      `${record.replicationGroup}: context ${record.name} created, my role ${member.role}`
    )
  }

  #note(record: ContextRecord): void {
    this.#homes.set(record.contextId, {
      record,
      id: this.options.ownIdIn(record.group),
      isLeft: false,
      isAsking: false
    })
  }

  async #delete(record: ContextRecord, disposal?: Disposal): Promise<void> {
    const { eventStore } = this.options
    const isFenced =
      this.#homes.has(record.contextId) && this.options.isFenced(record, this.#idOnDisk(record))
    const isKept = !isFenced && (disposal === 'preserve' || this.#keepsStore(record))
    // The home stays until the files are safe, so that a failure is tried again.
    if (isKept) await eventStore.preserveContext(record)
    else if (isFenced) await this.#setAside(record, 'another node has continued this context alone')
    else if (disposal === 'setAside') await this.#setAside(record, 'this node was removed from its cluster')
    this.#homes.delete(record.contextId)
    if (!isKept) await eventStore.deleteContext(record)
  }

  #keepsStore(record: ContextRecord): boolean {
    const metadata = this.options.metadata()
    const ownId = () => this.#homes.get(record.contextId)?.id ?? this.options.ownIdIn(record.group)
    const { preserving = [] } = metadata.groupOf(record)
    return metadata.isPreserved(record.contextId) || preserving.some(id => id === ownId())
  }

  async #setAside(record: ContextRecord, cause: string): Promise<void> {
    const label = `superseded-${this.#idOnDisk(record)}`
    await this.#close(record)
    const directory = await this.options.eventStore.setAside(record, label)
    this.options.log.warn(
      { context: record.name, directory },
      `${cause}. The event files of this node are set aside, because they may have events that the others lack`
    )
  }

  #close(record: ContextRecord): Promise<void> {
    return this.options.eventStore.closeContext(record, () => this.options.stopGroup(record.group))
  }

  #inTurn(task: () => Promise<void>): Promise<void> {
    const done = this.#turns.then(task)
    this.#turns = done.catch((error: unknown) => {
      this.options.log.error({ error }, 'a change of the contexts was not carried out on this node')
      this.#retryLater()
    })
    return done
  }

  #retryLater(): void {
    if (this.#isStopped) return
    this.#retry ??= this.options.clock.after(RETRY_CHANGE_MS, () => {
      this.#retry = undefined
      void this.follow().catch(() => {})
    })
  }
}

/** A store with an unknown member id may be the wanted one. It stays, because a new store with the same id would lack its votes. */
function isStill({ id }: Home, wanted: Member | undefined): boolean {
  return id === undefined ? wanted !== undefined : id === wanted?.id
}

async function inParallel<T>(items: readonly T[], task: (item: T) => Promise<void>): Promise<void> {
  const waiting = items[Symbol.iterator]()
  const next = async () => {
    for (const item of waiting) await task(item)
  }
  await Promise.all(Array.from({ length: OPENINGS_AT_ONCE }, next))
}
