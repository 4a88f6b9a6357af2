import type { Member } from '../../../consensus/index.js'
import {
  BACKUP_CONTEXT_ID,
  type ContextDefinition,
  type DetachedEvents,
  type DetachedReplica,
  SET_ASIDE_SUFFIX
} from '../../../eventstore/index.js'
import { reasonOf, type Timer } from '../../../kernel/index.js'
import { StorageCorruptionError } from '../../../storage/index.js'
import { withSoleMember } from '../../metadata/positions.js'
import { type ContextRecord, peerAddress } from '../../metadata/records.js'
import type { UnverifiedStore } from '../../rpc/protocol.js'
import { compareWithLeader, type LeaderHistoryOptions, queryLeaderHistory } from '../leader-history.js'

export interface PreservedStoreVerifierOptions extends LeaderHistoryOptions {
  /** Triggers a reconciliation, which calls `isReady` again for each context that has no local replica yet. */
  readonly reconcile: () => void
}

interface Check {
  readonly store: DetachedReplica | undefined
  /** Set once the newest event file has been read. */
  events?: DetachedEvents
  /** `unidentified` means that the store's last transaction is unreadable, so that its history cannot be compared with the leader's. */
  state: 'due' | 'running' | 'fits' | 'unidentified' | 'refused'
  report: UnverifiedStore
}

const POLL_MS = 1000

/**
 * Verifies that a preserved or restored store matches its context, and delays the creation of the local replica until then. The context's
 * initial member then adopts its store. Any other member sets it aside, and receives a state transfer (ADR 53). A store that does not
 * match is left as it is.
 */
export class PreservedStoreVerifier {
  readonly #checks = new Map<number, Check>()
  readonly #timer: Timer

  constructor(private readonly options: PreservedStoreVerifierOptions) {
    this.#timer = options.clock.every(POLL_MS, () => this.#checks.size > 0 && options.reconcile())
  }

  /** The stores that are being verified or have been rejected. */
  get pending(): UnverifiedStore[] {
    return [...this.#checks.values()].map(({ report }) => report)
  }

  /** Discards the checks of all contexts except these. */
  retainOnly(missing: readonly ContextRecord[]): void {
    for (const group of this.#checks.keys())
      if (!missing.some(record => record.group === group)) this.#checks.delete(group)
  }

  /**
   * Returns true if the caller must now create the replica. That is the case if this node has no preserved store for the context, or if the
   * store has just been adopted or set aside.
   */
  async isReady(record: ContextRecord & ContextDefinition, member: Member): Promise<boolean> {
    const { checkpointer } = this.options.eventStore
    const { group, firstStore } = record
    // The store is already installed, but opening it failed.
    if (checkpointer.newest(group) !== undefined) return true
    const isInitialMember = record.membership?.members.length !== 0
    if (isInitialMember && firstStore === undefined) return true
    const store = await this.#find(record)
    if (store !== undefined || isInitialMember) {
      const check = this.#checkOf(group, store, isInitialMember)
      // The lack of a leader has a finding of its own. As the reason of a failed check, it would outlast the election.
      const canRun = isInitialMember || this.options.leaderOf(group) !== undefined
      if (check.state === 'due' && canRun) void this.#run(check, record)
      if (check.state !== 'fits' && check.state !== 'unidentified') return false
      try {
        await (isInitialMember
          ? this.#initialiseFrom(store!, record, member)
          : this.#setAside(check, record, member))
      } catch (error) {
        check.report = { ...check.report, reason: reasonOf(error), remedy: 'Fix this. The node keeps trying' }
        throw error
      }
    }
    this.#checks.delete(group)
    return true
  }

  /** Starts a scrub if the newly created replica was initialised from a preserved store. */
  created({ name, firstStore, founders }: ContextRecord, member: Member): void {
    if (firstStore !== undefined && founders?.[0]?.id === member.id)
      void this.options.eventStore.integrity.scrubber.scrubNow(name)
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** A store in or next to the context's own directory comes first, because an earlier attempt may have moved it there. */
  async #find({ name, directory, firstStore }: ContextRecord): Promise<DetachedReplica | undefined> {
    const { detached, directories } = this.options.eventStore
    const path = await directories.resolve(directory)
    const note = { reason: 'preserved', context: name } as const
    const own = (await detached.findIn(path, note)) ?? (await detached.findIn(path + SET_ASIDE_SUFFIX, note))
    const restored = firstStore === BACKUP_CONTEXT_ID ? await detached.find(name, 'restored') : undefined
    return own ?? restored ?? detached.find(name, 'preserved')
  }

  #checkOf(group: number, store: DetachedReplica | undefined, isFirst: boolean): Check {
    const existing = this.#checks.get(group)
    if (existing !== undefined && existing.store?.directory === store?.directory) return existing
    const report = { group, isFirst, reason: `${store?.directory} is being verified` }
    const check: Check = { store, state: 'due', report }
    this.#checks.set(group, check)
    return check
  }

  async #run(check: Check, record: ContextRecord): Promise<void> {
    const { group, isFirst } = check.report
    check.state = 'running'
    try {
      await (isFirst ? this.#verifyState(check, record) : this.#compareWithLeader(check, record))
    } catch (error) {
      if (error instanceof StorageCorruptionError) return this.#reject(check, record, error.message)
      const reason = `${check.store?.directory} could not be verified yet: ${reasonOf(error)}`
      check.report = { group, isFirst, reason }
      check.state = 'due'
    }
  }

  /** Skips the event files. They are scrubbed once the replica is running, which can serve its intact events and use all repair sources. */
  async #verifyState(check: Check, record: ContextRecord): Promise<void> {
    const { detachedReader } = this.options.eventStore
    const { store } = check
    if (store === undefined || (await detachedReader.manifest(store)).contextId !== record.firstStore)
      return this.#reject(check, record, 'The directory from which the context was created no longer exists')
    await detachedReader.verifyState(store)
    this.#accept(check, 'fits')
  }

  async #compareWithLeader(check: Check, record: ContextRecord): Promise<void> {
    const { detachedReader } = this.options.eventStore
    const store = check.store!
    const { segments } = await detachedReader.manifest(store)
    const token = (segments.findLast(({ dataLength }) => dataLength > 0)?.nextToken ?? 0) - 1
    check.events ??= await detachedReader.findEvents(store)
    const newestToken = (check.events.ranges.at(-1)?.to ?? 0) - 1
    // The files go beyond the manifest if a crash left a gap in the events after the checkpoint. The manifest ends at that gap.
    if (newestToken > token) {
      const response = await queryLeaderHistory(record, newestToken, this.options)
      if (compareWithLeader(response, newestToken, check.events.last) === 'contained')
        return this.#accept(check, 'fits')
    }
    const last = newestToken === token ? check.events.last : undefined
    const response = await queryLeaderHistory(record, token, this.options)
    const relation = compareWithLeader(response, token, last)
    if (relation === 'contained') return this.#accept(check, 'fits')
    if (relation === 'unknown' && last === undefined) return this.#accept(check, 'unidentified')
    const reason = {
      longer: `is ahead of the leader's store: it has ${token + 1} events, but the leader has ${response.nextToken}`,
      unknown: `cannot be compared with the leader's store, because retention has removed its last event (token ${token})`,
      different: `differs from the leader's store, which has a different event at token ${token}`
    }[relation]
    this.#reject(check, record, `${store.directory} ${reason}`)
  }

  #accept(check: Check, state: 'fits' | 'unidentified'): void {
    check.state = state
    this.options.reconcile()
  }

  #reject(check: Check, { name }: ContextRecord, reason: string): void {
    const remedy = check.report.isFirst
      ? `Delete ${name} with --preserve-event-store, move this directory out of the event storage and keep it, and create the context again. It will then start from another node's store`
      : `Move ${check.store?.directory} out of the event storage, but do not delete it. The node will then fetch all events from the leader`
    check.state = 'refused'
    const { node } = this.options
    const path = check.report.isFirst ? undefined : check.store?.directory
    const remedyAction =
      path === undefined ? undefined : ({ kind: 'moveDirectory', node, path, whileStopped: false } as const)
    check.report = { ...check.report, reason, remedy, remedyAction }
    this.options.log.error(
      { context: name, reason, remedy },
      'rejected the preserved event store; its files are unchanged'
    )
  }

  /** Only a store that fits becomes the context's property. Nothing but an operator's command purges one that is unidentified. */
  #setAside(
    { store, state }: Check,
    record: ContextRecord & ContextDefinition,
    { id }: Member
  ): Promise<void> {
    const { eventStore, metadata, node } = this.options
    const { name: context, cluster, contextId, uid } = record
    const peers = metadata()
      .nodes.filter(({ name }) => name !== node)
      .map(peerAddress)
    const note =
      state === 'fits'
        ? ({ reason: 'replaced', context, cluster, contextId, uid, member: id, peers } as const)
        : ({ reason: 'unclaimed', context } as const)
    return eventStore.files.setStoreAside(store!, record, note)
  }

  /**
   * Initialises the context from a store. The new log resumes after the store's index and term, because the event files refer to that
   * position. The log never contains entry 1, so new members always receive a state transfer.
   */
  async #initialiseFrom(store: DetachedReplica, record: ContextRecord, member: Member): Promise<void> {
    const { adoption, detachedReader } = this.options.eventStore
    const { position } = await detachedReader.manifest(store)
    const { removed: _, ...membership } = withSoleMember(position, member).membership!
    const { index, term, digest = 0 } = position
    await adoption.adopt(store, record, { index: index || 1, term: term || 1, digest, membership })
    this.options.log.info(
      { context: record.name, directory: store.directory },
      'reusing the preserved event store'
    )
  }
}
