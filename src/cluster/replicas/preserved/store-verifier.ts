import type { Member } from '../../../consensus/index.js'
import { BACKUP_CONTEXT_ID, type ContextDefinition, type LastEvent } from '../../../eventstore/index.js'
import { reasonOf, type Timer } from '../../../kernel/index.js'
import { StorageCorruptionError } from '../../../storage/index.js'
import { withSoleMember } from '../../metadata/positions.js'
import type { ContextRecord } from '../../metadata/records.js'
import type { UnverifiedStore } from '../../rpc/protocol.js'
import { compareWithLeader, type LeaderHistoryOptions, queryLeaderHistory } from '../leader-history.js'

export interface PreservedStoreVerifierOptions extends LeaderHistoryOptions {
  /** Triggers a reconciliation, which calls `isReady` again for each context that has no local replica yet. */
  readonly reconcile: () => void
}

interface Check {
  readonly directory: string | undefined
  /** Set once the event files have been verified. */
  verified?: LastEvent
  state: 'due' | 'running' | 'fits' | 'refused'
  report: UnverifiedStore
  /** Monotonic time at which to retry a failed repair. */
  retryAtMs?: number
}

class RepairError extends Error {}

const POLL_MS = 1000
/** The delay is long because each repair attempt reads all files. */
const REPAIR_RETRY_MS = 15_000

/**
 * Verifies that a preserved store matches its context, and delays the creation of the local replica until then. Reading the files can take
 * minutes, so it happens in the background. A store that does not match is never modified, except to repair corrupt event files.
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
   * store has just been installed.
   */
  async isReady(record: ContextRecord & ContextDefinition, member: Member): Promise<boolean> {
    const { preserved, checkpointer } = this.options.eventStore
    const { name, group, firstStore } = record
    // The store is already installed, but opening it failed.
    if (checkpointer.newest(group) !== undefined) return true
    const isInitialMember = record.membership?.members.length !== 0
    if (isInitialMember && firstStore === undefined) return true
    const directory =
      (await preserved.findInOwnDirectory(record)) ??
      (await preserved.find(name, firstStore === BACKUP_CONTEXT_ID))
    if (directory !== undefined || isInitialMember) {
      const check = this.#checkOf(group, directory, isInitialMember)
      const isDue =
        check.state === 'due' && this.options.clock.monotonicMs() >= (check.retryAtMs ?? -Infinity)
      if (isDue) void this.#run(check, record)
      if (check.state !== 'fits') return false
      await (isInitialMember
        ? this.#initialiseFrom(directory!, record, member)
        : preserved.offerForReuse(directory!, record))
      this.options.log.info({ context: name, directory }, 'reusing the preserved event store')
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

  #checkOf(group: number, directory: string | undefined, isFirst: boolean): Check {
    const existing = this.#checks.get(group)
    if (existing !== undefined && existing.directory === directory) return existing
    const check: Check = {
      directory,
      state: 'due',
      report: { group, isFirst, reason: `${directory} is being verified` }
    }
    this.#checks.set(group, check)
    return check
  }

  async #run(check: Check, record: ContextRecord): Promise<void> {
    check.state = 'running'
    try {
      const reason = await this.#findMismatch(check, record)
      if (reason !== undefined) return this.#reject(check, record, reason)
      check.state = 'fits'
      this.options.reconcile()
    } catch (error) {
      if (error instanceof StorageCorruptionError) return this.#reject(check, record, error.message)
      const { group, isFirst } = check.report
      if (error instanceof RepairError) {
        this.#reject(check, record, error.message)
        check.retryAtMs = this.options.clock.monotonicMs() + REPAIR_RETRY_MS
      } else
        check.report = {
          group,
          isFirst,
          reason: `${check.directory} could not be verified yet: ${reasonOf(error)}`
        }
      check.state = 'due'
    }
  }

  /** Returns why the store cannot be reused, or undefined if it can. */
  async #findMismatch(check: Check, record: ContextRecord): Promise<string | undefined> {
    const { eventStore } = this.options
    const { directory, report } = check
    const { firstStore } = record
    if (
      directory === undefined ||
      (report.isFirst && (await eventStore.preserved.manifest(directory)).contextId !== firstStore)
    )
      return 'The directory from which the context was created no longer exists'
    if (check.verified === undefined) await eventStore.preserved.verifyState(directory)
    // On the initial member, skip the event files. They are scrubbed once the replica is running, because it can then serve its intact
    // events and use all repair sources.
    if (report.isFirst) return undefined
    check.verified ??= await this.#verifyOrRepair(directory, record)
    const { token, last } = check.verified
    const response = await queryLeaderHistory(record, token, this.options)
    return {
      contained: undefined,
      longer: `${directory} is ahead of the leader's store: it has ${token + 1} events, but the leader has ${response.nextToken}`,
      unknown: `${directory} cannot be compared with the leader's store, because retention has removed its last event (token ${token})`,
      different: `${directory} differs from the leader's store, which has a different event at token ${token}`
    }[compareWithLeader(response, token, last)]
  }

  async #verifyOrRepair(directory: string, record: ContextRecord): Promise<LastEvent> {
    const { preserved, integrity } = this.options.eventStore
    try {
      return await preserved.verifyEvents(directory)
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
      const sources = await integrity.repairSources(record)
      await preserved.repair(directory, sources.records).catch((cause: unknown) => {
        const reason = [reasonOf(cause), ...sources.unavailable()].join('; ')
        throw new RepairError(`${directory} is corrupt and cannot be repaired yet: ${reason}`)
      })
      this.options.log.info({ context: record.name, directory }, 'repaired a preserved event store')
      return preserved.verifyEvents(directory)
    }
  }

  #reject(check: Check, { name }: ContextRecord, reason: string): void {
    const remedy = check.report.isFirst
      ? `Delete ${name} with --preserve-event-store, move this directory out of the event storage, and create the context again. It will then start from another node's store`
      : `Move ${check.directory} out of the event storage, but do not delete it. The node will then fetch all events from the leader`
    check.state = 'refused'
    check.report = { ...check.report, reason, remedy }
    this.options.log.error(
      { context: name, reason, remedy },
      'rejected the preserved event store; its files are unchanged'
    )
  }

  /**
   * Initialises the context from a store. The new log resumes after the store's index and term, because the event files refer to that
   * position. The log never contains entry 1, so new members always receive a state transfer.
   */
  async #initialiseFrom(directory: string, record: ContextRecord, member: Member): Promise<void> {
    const { preserved } = this.options.eventStore
    const { position } = await preserved.manifest(directory)
    const { removed: _, ...membership } = withSoleMember(position, member).membership!
    const { index, term, digest = 0 } = position
    await preserved.adopt(directory, record, { index: index || 1, term: term || 1, digest, membership })
  }
}
