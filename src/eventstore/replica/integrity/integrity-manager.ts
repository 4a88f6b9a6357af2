import { join } from 'node:path'
import { defaultNumber, reasonOf } from '../../../kernel/index.js'
import {
  type CorruptSegment,
  ForeignRecordsError,
  LocalRecordSource,
  REPLACEMENT_FILE,
  type RecordSource,
  type RepairCoordinator,
  type SegmentSummary,
  type TokenRange
} from '../../../storage/index.js'
import type { Checkpointer } from '../../core/checkpointer.js'
import type { ContextState } from '../../core/context-state.js'
import type { ContextDefinition, ContextRef, CoreDeps, CoreOptions } from '../../core/event-store-options.js'
import { findPlaceholderTokens } from '../../core/placeholders.js'
import type { RecoverableEvents, RepairSources } from '../../core/ports.js'
import { formatRanges, mergeRanges, subtractRanges } from '../../core/token-ranges.js'
import type { DetachedReader } from '../detached/detached-reader.js'
import type { StorageLocation } from '../detached/detached-replicas.js'
import { BACKUP_SUFFIX, parseEventFileName } from '../directory/context-directories.js'
import { OfflineReplicaFiles, type OfflineReplicaFilesOptions } from './offline-replica-files.js'
import type { OnlineReplicaFiles } from './online-replica-files.js'
import { RepairDirectories, type RepairDirectory } from './repair-directories.js'
import type { RepairableFiles } from './repairable-files.js'
import { Repairer } from './repairer.js'
import { Scrubber } from './scrubber.js'
import {
  acceptSegmentLoss,
  findRecoverableRanges,
  rebuildRetainedEvents,
  requireNoKnownSource
} from './unverified-repair.js'

export interface IntegrityManagerOptions extends Pick<CoreOptions, 'suffix' | 'scrub' | 'repairWaitMs'> {
  readonly deps: CoreDeps
  readonly checkpointer: Checkpointer
  readonly detachedReader: Pick<DetachedReader, 'sources'>
  /** Returns the files of all running replicas. */
  readonly open: () => OnlineReplicaFiles[]
}

/** A replica on this node that has corrupt files. */
export interface CorruptReplica extends ContextRef {
  readonly isClosed: boolean
  readonly segments: readonly (CorruptSegment & {
    /** The reason why the last attempt to repair the file failed. */
    readonly problem: string | undefined
    readonly supply: RecoverableEvents | undefined
  })[]
}

/** Detects and repairs corruption in the replicas on one node (ADR 28). */
export class IntegrityManager {
  readonly scrubber: Scrubber
  readonly repairer: Repairer
  /** `checks` is the number of files verified on demand by `check`, as opposed to by a scrub. */
  readonly stats = { checks: 0 }
  readonly #repairDirectories: RepairDirectories
  /** Replicas that cannot be opened because of corruption, by group. */
  readonly #closed = new Map<number, OfflineReplicaFiles>()
  /** Stub checks in progress, by group and segment. */
  readonly #stubChecks = new Map<string, Promise<void>>()

  constructor(private readonly options: IntegrityManagerOptions) {
    const { deps, scrub, repairWaitMs = defaultNumber('myelin.event.secondary-timeout') } = options
    this.scrubber = new Scrubber({
      ...deps,
      intervalMs: scrub?.intervalMs ?? defaultNumber('myelin.scrub.interval'),
      bytesPerSecondMax: scrub?.bytesPerSecondMax ?? defaultNumber('myelin.scrub.rate-max'),
      stores: () => options.open().map(({ store }) => store)
    })
    this.#repairDirectories = new RepairDirectories(deps.store)
    this.repairer = new Repairer({
      ...deps,
      corruptReplicas: () => this.#corruptReplicas(),
      findSources: ({ definition }) => this.repairSources(definition),
      waitMs: repairWaitMs,
      onRepaired: (replica, segment) => this.#forgetRepairedRange(replica, segment),
      onAttempt: () => this.#publishChanges()
    })
  }

  /** Starts the scrubber. Call it once the replicas are open. */
  async start(): Promise<void> {
    await this.#repairDirectories.load()
    this.options.deps.getManager().onCorruptionChanged()
    await this.scrubber.start()
  }

  get corrupt(): CorruptReplica[] {
    return this.#corruptReplicas().map(replica => ({
      name: replica.definition.name,
      group: replica.definition.group,
      isClosed: replica.isClosed,
      segments: replica.corrupt.map(one => ({
        ...one,
        problem: this.repairer.lastFailure(replica, one.segment),
        supply: this.#repairDirectories.findRecoverable(replica.definition.contextId, one.ranges)
      }))
    }))
  }

  /** Returns the local replica as a source of records, even if it cannot be opened because of corruption. */
  recordSource(context: ContextRef): RecordSource | undefined {
    return this.#find(context)?.source
  }

  /** Returns all sources that a repair of the context can use, in order of preference: `directories`, detached replicas, other members. */
  async repairSources(context: ContextRef, directories: readonly string[] = []): Promise<RepairSources> {
    const detached = await this.options.detachedReader.sources(context.name).catch((error: unknown) => {
      this.options.deps.log.warn(
        { context: context.name, error },
        'failed to list detached replicas for a repair'
      )
      return []
    })
    return this.#withPeers(context, directories, detached)
  }

  async hasEventFiles(directories: readonly string[]): Promise<boolean> {
    const { deps, suffix } = this.options
    const names = (await Promise.all(directories.map(directory => deps.fs.list(directory)))).flat()
    return names.some(name => parseEventFileName(name, suffix) !== undefined)
  }

  /** Returns the hooks through which a running replica's segments report corruption and wait for repairs. */
  repairCoordinator(replica: OnlineReplicaFiles): RepairCoordinator {
    return {
      changed: () => this.changed(),
      wait: (segment, closing) => this.repairer.wait(replica, segment, closing)
    }
  }

  /** Schedules the repair of a replica that failed to open, and reopens it afterwards. Returns false if the file is in fact intact. */
  async repairClosedReplica(
    definition: ContextDefinition,
    options: Pick<OfflineReplicaFilesOptions, 'expected' | 'reopen'> & {
      readonly location: StorageLocation
    }
  ): Promise<boolean> {
    const { group } = definition
    const { deps, checkpointer } = this.options
    const reopen = async () => {
      await options.reopen()
      // Reopening may have found another corrupt file and replaced this entry.
      if (this.#closed.get(group) === closed) this.#closed.delete(group)
    }
    const closed: OfflineReplicaFiles | undefined = await OfflineReplicaFiles.inspect({
      ...deps,
      ...options.location,
      definition,
      checkpointer,
      expected: options.expected,
      reopen
    })
    if (closed !== undefined) this.#closed.set(group, closed)
    this.changed()
    return closed !== undefined
  }

  /** Stops repairing a closed replica, and resolves once no repair can reopen it. Call it before a replica is closed or removed. */
  async release(group: number): Promise<void> {
    for (let closed = this.#closed.get(group); closed !== undefined; closed = this.#closed.get(group)) {
      await closed.release()
      if (this.#closed.get(group) === closed) this.#closed.delete(group)
      this.changed()
    }
  }

  /** Refreshes the repair queue and notifies listeners. Call it when a replica has found corruption or was opened with corrupt files. */
  changed(): void {
    this.repairer.refresh()
    this.#publishChanges()
  }

  /** Verifies the files of a running replica that overlap `ranges`, and records any corruption. Stubs are also passed to `checkStub`. */
  async check(context: ContextRef, ranges: readonly TokenRange[]): Promise<void> {
    const segments = this.#findState(context)?.segments
    for (const { segment, nextToken } of segments?.summaries() ?? []) {
      if (!ranges.some(([from, to]) => from < nextToken && segment < to)) continue
      this.stats.checks++
      await segments!.integrity.check(segment)
      if (segments!.retention.isOffloaded(segment)) await this.checkStub(context, segment)
    }
  }

  /** Returns the locally offloaded segments that overlap a token range. */
  findStubs(context: ContextRef, [from, to]: TokenRange): SegmentSummary[] {
    const stubs = this.#findState(context)?.segments.retention.offloaded ?? []
    return stubs.filter(({ segment, nextToken }) => from < nextToken && segment < to)
  }

  /** Updates a stub if the members that hold the full segment have replaced lost events with placeholders. Never rejects. */
  checkStub(context: ContextRef, segment: number): Promise<void> {
    const { log } = this.options.deps
    const state = this.#findState(context)
    if (state === undefined) return Promise.resolve()
    const fields = { context: context.name, segment }
    const key = `${context.group}/${segment}`
    const checking =
      this.#stubChecks.get(key) ??
      updateOutdatedStub(state, segment, this.options.deps.getManager().repairSources(context))
        .then(isAdopted => {
          if (isAdopted)
            log.warn(
              fields,
              'offloaded events were declared lost on other members; this node now reads the placeholders that replaced them'
            )
        })
        .catch((error: unknown) =>
          log.warn(
            { ...fields, reason: reasonOf(error) },
            'failed to compare the stub of an offloaded segment with the files of other members; the next read will retry'
          )
        )
        .finally(() => this.#stubChecks.delete(key))
    this.#stubChecks.set(key, checking)
    return checking
  }

  /**
   * Immediately tries to repair a context's corrupt files, and returns the repaired token ranges. The sources include `directory` and any
   * repair directories that an operator specified earlier.
   */
  repairNow(context: ContextRef, directory?: RepairDirectory): Promise<TokenRange[]> {
    const corruptTokens = () => this.#find(context)?.corrupt.flatMap(({ ranges }) => ranges) ?? []
    return this.repairer.runCommand(async () => {
      const replica = this.#find(context)
      if (replica === undefined) return []
      const before = corruptTokens()
      const directories = await this.#listDirectories(replica, directory)
      for (const { segment } of replica.corrupt) {
        const sources = await this.repairSources(context, directories)
        const error = await this.repairer.attempt(replica, segment, sources)
        if (error !== undefined) await this.#recordRepairDirectory(directory, { replica, segment, error })
      }
      return mergeRanges(subtractRanges(before, corruptTokens()))
    })
  }

  /** Returns the events that are still corrupt in the local replica, but were found intact in this node's repair directories. */
  async findRecoverable(context: ContextRef): Promise<RecoverableEvents | undefined> {
    await this.#repairDirectories.load()
    const replica = this.#find(context)
    const corrupt = replica?.corrupt.flatMap(({ ranges }) => ranges) ?? []
    return replica && this.#repairDirectories.findRecoverable(replica.definition.contextId, corrupt)
  }

  /** Forgets a context's repair directories, so that accepting a loss neither uses nor requires them. */
  forgetRepairDirectories(contextId: number): Promise<void> {
    return this.repairer.runCommand(() => this.#repairDirectories.forget(contextId))
  }

  /**
   * Writes placeholders for lost events, and returns their token ranges. An event is lost if there is no intact copy on any member, in
   * `directory`, or in an earlier repair directory. Rejects with AXONIQ-7000 while a member is unreachable, because that member may have
   * the events. Also rejects if any member has previously found one of the events in a repair directory.
   */
  acceptLoss(context: ContextRef, directory?: RepairDirectory): Promise<TokenRange[]> {
    return this.repairer.runCommand(async () => {
      const lost: TokenRange[] = []
      const replica = this.#find(context)
      if (replica === undefined) return lost
      const directories = await this.#listDirectories(replica, directory)
      try {
        await requireNoKnownSource(replica, this.#withPeers(context, directories))
        for (const { segment } of replica.corrupt) {
          lost.push(...(await acceptSegmentLoss(replica, segment, this.#withPeers(context, directories))))
          await this.#forgetRepairedRange(replica, segment)
        }
      } catch (error) {
        if (!(error instanceof ForeignRecordsError))
          for (const { segment } of replica.corrupt)
            await this.#recordRepairDirectory(directory, { replica, segment, error })
        throw error
      }
      if (lost.length > 0)
        this.options.deps.log.warn(
          { context: context.name, tokens: formatRanges(lost) },
          'an operator accepted the loss of events; they have been replaced with placeholders'
        )
      return mergeRanges(lost)
    })
  }

  /** Rebuilds a partially deleted segment to replace its stub. The original file may no longer exist on any other member. */
  restoreStub(context: ContextRef, segment: number): Promise<void> {
    return this.repairer.runExclusive(async () => {
      const replica = this.#find(context)
      if (replica !== undefined) await rebuildRetainedEvents(replica, segment, this.#withPeers(context, []))
    })
  }

  /** Stops scrubbing and repairs. Resolves once no closed replica can be reopened. */
  async stop(): Promise<void> {
    this.repairer.stop()
    await this.scrubber.stop()
    for (const group of [...this.#closed.keys()]) await this.release(group)
  }

  #withPeers(
    context: ContextRef,
    directories: readonly string[],
    detached: readonly RecordSource[] = []
  ): RepairSources {
    const peers = this.options.deps.getManager().repairSources(context)
    return { ...peers, records: [...this.#directorySources(directories), ...detached, ...peers.records] }
  }

  #directorySources(directories: readonly string[]): RecordSource[] {
    const { deps, suffix } = this.options
    return directories.map(directory =>
      Object.assign(LocalRecordSource.inDirectory(deps.fs, directory, [suffix, BACKUP_SUFFIX]), {
        origin: 'named' as const
      })
    )
  }

  async #listDirectories(
    { definition }: RepairableFiles,
    directory: RepairDirectory | undefined
  ): Promise<string[]> {
    await this.#repairDirectories.load()
    const all = [directory, ...this.#repairDirectories.list(definition.contextId)]
    return [...new Set(all.flatMap(one => one?.directories ?? []))]
  }

  /**
   * After a failed repair, records which of the corrupt events are intact in a repair directory. Nothing is recorded if the directory has
   * all of those events and the repaired file still had the wrong checksum. Such a directory belongs to a different history.
   */
  async #recordRepairDirectory(
    directory: RepairDirectory | undefined,
    { replica, segment, error }: { replica: RepairableFiles; segment: number; error: unknown }
  ): Promise<void> {
    if (directory === undefined) return
    const sources = this.#directorySources(directory.directories)
    const supplied = await findRecoverableRanges(sources, replica, segment)
    const { ranges = [] } = replica.corrupt.find(one => one.segment === segment) ?? {}
    if (error instanceof ForeignRecordsError && subtractRanges(ranges, supplied).length === 0) return
    await this.#repairDirectories.add(replica.definition.contextId, directory, supplied)
  }

  /** Errors are only logged, because a stale repair directory record matters only if the same events become corrupt again. */
  async #forgetRepairedRange(replica: RepairableFiles, segment: number): Promise<void> {
    const { nextToken = segment } = replica.expected(segment) ?? {}
    await this.#repairDirectories
      .forget(replica.definition.contextId, [segment, nextToken])
      .catch((error: unknown) =>
        this.options.deps.log.debug({ error }, 'failed to update the list of repair directories')
      )
  }

  #findState({ group }: ContextRef) {
    return this.options.open().find(({ definition }) => definition.group === group)?.store.state
  }

  #corruptReplicas(): RepairableFiles[] {
    return [...this.#closed.values(), ...this.options.open().filter(({ corrupt }) => corrupt.length > 0)]
  }

  #find({ name, group }: ContextRef): RepairableFiles | undefined {
    const isIt = ({ definition }: RepairableFiles) => definition.group === group && definition.name === name
    return [...this.#closed.values(), ...this.options.open()].find(isIt)
  }

  #publishChanges(): void {
    this.scrubber.saveSuspects(
      this.#corruptReplicas().flatMap(({ definition, corrupt }) =>
        corrupt.map(({ segment }) => [definition.contextId, segment] as const)
      )
    )
    this.options.deps.getManager().onCorruptionChanged()
  }
}

/**
 * Updates a stub after the members that hold the full segment have replaced lost events with placeholders. A stub identifies its segment by
 * checksum, so reads through an outdated stub would fail on every member. The stub is updated only if the old file is gone and the new file
 * has placeholders. A file that differs for any other reason may hold erased content or a different history. Returns whether the stub was
 * updated.
 */
async function updateOutdatedStub(
  state: ContextState,
  segment: number,
  { summaries }: RepairSources
): Promise<boolean> {
  const { segments, manifest, options } = state
  const findStub = () => segments.retention.offloaded.find(stub => stub.segment === segment)
  const stub = findStub()
  // A transformation in progress updates the stubs itself.
  if (stub === undefined || state.isRewritingSegments) return false
  const remote = await summaries(segment, stub.nextToken)
  if (remote.some(({ recordsCrc }) => recordsCrc === stub.recordsCrc)) return false
  const [newest] = remote
  if (newest === undefined || (newest.version ?? 0) < (stub.version ?? 0)) return false
  if (!(await hasPlaceholders(state, newest))) return false
  let isAdopted = false
  await segments.retention.runExclusive(async () => {
    if (findStub()?.recordsCrc !== stub.recordsCrc) return
    await state.eventsLost(segment)
    const path = join(options.directory, REPLACEMENT_FILE)
    await manifest.replaceSegment(segments, newest, () => segments.versions.updateStub(newest, path))
    isAdopted = true
  })
  return isAdopted
}

async function hasPlaceholders({ segments }: ContextState, summary: SegmentSummary): Promise<boolean> {
  let isFound = false
  await segments.versions.scanRemote(summary, record => {
    isFound ||= findPlaceholderTokens(record).length > 0
  })
  return isFound
}
