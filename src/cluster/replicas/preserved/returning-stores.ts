import type { Member } from '../../../consensus/index.js'
import {
  type ContextDefinition,
  type EventStore,
  FROM_BACKUP,
  type StoreEnd
} from '../../../eventstore/index.js'
import { type Clock, type Logger, reasonOf, type Timer } from '../../../kernel/index.js'
import { StorageCorruptionError } from '../../../storage/index.js'
import { asOnlyMember } from '../../metadata/positions.js'
import type { ContextRecord } from '../../metadata/records.js'
import type { HeldStore } from '../../rpc/protocol.js'
import { askLeader, type LeaderHistoryOptions, relationTo } from '../leader-history.js'

export interface ReturningStoresOptions extends LeaderHistoryOptions {
  readonly eventStore: EventStore
  /** Lets `isReady` be asked again for the contexts that are missing. */
  readonly reconcile: () => void
  readonly clock: Clock
  readonly log: Logger
}

interface Check {
  readonly directory: string | undefined
  /** Set when the files were read. */
  verified?: StoreEnd
  state: 'due' | 'running' | 'fits' | 'refused'
  report: HeldStore
  /** Monotonic. Set after a failed repair. */
  retryAtMs?: number
}

class RepairError extends Error {}

const POLL_MS = 1000
/** Each attempt reads all files. */
const REPAIR_RETRY_MS = 15_000

/**
 * Holds the creation of a context on this node back until its preserved store has proved that it fits. The files are read in the
 * background, because that may take minutes. Corrupt event files are repaired; otherwise, a store that does not fit is never changed.
 */
export class ReturningStores {
  readonly #checks = new Map<number, Check>()
  readonly #timer: Timer

  constructor(private readonly options: ReturningStoresOptions) {
    this.#timer = options.clock.every(POLL_MS, () => this.#checks.size > 0 && options.reconcile())
  }

  get held(): HeldStore[] {
    return [...this.#checks.values()].map(({ report }) => report)
  }

  /** Forgets the checks of all other contexts. */
  keepOnly(missing: readonly ContextRecord[]): void {
    for (const group of this.#checks.keys())
      if (!missing.some(record => record.group === group)) this.#checks.delete(group)
  }

  /** True: the context must be created now. It has no preserved store here, or that has just been put in place. */
  async isReady(record: ContextRecord & ContextDefinition, member: Member): Promise<boolean> {
    const { preserved, checkpointer } = this.options.eventStore
    const { name, group, firstStore } = record
    // The store was put in place, and opening it has failed.
    if (checkpointer.newest(group) !== undefined) return true
    const isFounder = record.membership?.members.length !== 0
    if (isFounder && firstStore === undefined) return true
    const directory =
      (await preserved.inPlace(record)) ?? (await preserved.find(name, firstStore === FROM_BACKUP))
    if (directory !== undefined || isFounder) {
      const check = this.#checkOf(group, directory, isFounder)
      const isDue =
        check.state === 'due' && this.options.clock.monotonicMs() >= (check.retryAtMs ?? -Infinity)
      if (isDue) void this.#run(check, record)
      if (check.state !== 'fits') return false
      await (isFounder ? this.#beginWith(directory!, record, member) : preserved.offer(directory!, record))
      this.options.log.info({ context: name, directory }, 'the preserved event store is taken up')
    }
    this.#checks.delete(group)
    return true
  }

  /** Call this when the replica of a context has been created. */
  created({ name, firstStore, founders }: ContextRecord, member: Member): void {
    if (firstStore !== undefined && founders?.[0]?.id === member.id)
      void this.options.eventStore.integrity.scrubber.scrubNow(name)
  }

  stop(): void {
    this.#timer.cancel()
  }

  #checkOf(group: number, directory: string | undefined, isFirst: boolean): Check {
    const known = this.#checks.get(group)
    if (known !== undefined && known.directory === directory) return known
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
      const reason = await this.#misfit(check, record)
      if (reason !== undefined) return this.#refuse(check, record, reason)
      check.state = 'fits'
      this.options.reconcile()
    } catch (error) {
      if (error instanceof StorageCorruptionError) return this.#refuse(check, record, error.message)
      const { group, isFirst } = check.report
      if (error instanceof RepairError) {
        this.#refuse(check, record, error.message)
        check.retryAtMs = this.options.clock.monotonicMs() + REPAIR_RETRY_MS
      } else
        check.report = {
          group,
          isFirst,
          reason: `${check.directory} could not be checked yet: ${reasonOf(error)}`
        }
      check.state = 'due'
    }
  }

  /** Why the store cannot be taken up; undefined: it fits. */
  async #misfit(check: Check, record: ContextRecord): Promise<string | undefined> {
    const { eventStore } = this.options
    const { directory, report } = check
    const { firstStore } = record
    if (
      directory === undefined ||
      (report.isFirst && (await eventStore.preserved.manifest(directory)).contextId !== firstStore)
    )
      return 'The directory with which the context was created is gone'
    if (check.verified === undefined) await eventStore.preserved.verifyState(directory)
    // The founder's event files are scrubbed once it runs: a running replica serves its intact events, and has all means to repair the others.
    if (report.isFirst) return undefined
    check.verified ??= await this.#verifyOrRepair(directory, record)
    const { token, last } = check.verified
    const answer = await askLeader(record, token, this.options)
    return {
      contained: undefined,
      longer: `${directory} is longer than the leader's store: it has ${token + 1} events, and the leader ${answer.nextToken}`,
      unknown: `${directory} cannot be compared, because retention has removed its last event, with token ${token}`,
      different: `${directory} differs from the leader's store, which has another event with token ${token}`
    }[relationTo(answer, token, last)]
  }

  async #verifyOrRepair(directory: string, record: ContextRecord): Promise<StoreEnd> {
    const { preserved, integrity } = this.options.eventStore
    try {
      return await preserved.verifyEvents(directory)
    } catch (error) {
      if (!(error instanceof StorageCorruptionError)) throw error
      const sources = await integrity.sourcesOf(record)
      await preserved.repair(directory, sources.records).catch((cause: unknown) => {
        const reason = [reasonOf(cause), ...sources.unavailable()].join('; ')
        throw new RepairError(`${directory} is corrupt, and cannot be repaired yet: ${reason}`)
      })
      this.options.log.info({ context: record.name, directory }, 'a preserved event store is repaired')
      return preserved.verifyEvents(directory)
    }
  }

  #refuse(check: Check, { name }: ContextRecord, reason: string): void {
    const remedy = check.report.isFirst
      ? `Delete ${name} with --preserve-event-store, move this directory out of the event storage, and create the context again: it then begins with the store of another node`
      : `Move ${check.directory} out of the event storage, and keep it. The node then fetches all events from the leader`
    check.state = 'refused'
    check.report = { ...check.report, reason, remedy }
    this.options.log.error(
      { context: name, reason, remedy },
      'the preserved event store is refused, and was not changed'
    )
  }

  /** The log goes on with its index and term, because the event files contain them. Entry 1 is left out, so that new members get a state. */
  async #beginWith(directory: string, record: ContextRecord, member: Member): Promise<void> {
    const { preserved } = this.options.eventStore
    const { position } = await preserved.manifest(directory)
    const { removed: _, ...membership } = asOnlyMember(position, member).membership!
    const { index, term, digest = 0 } = position
    await preserved.beginWith(directory, record, { index: index || 1, term: term || 1, digest, membership })
  }
}
