import { dirname, join } from 'node:path'
import { type Logger, reasonOf } from '../../../src/kernel/index.js'
import { readFile } from '../../../src/storage/index.js'
import { BadRequest, ServerError } from '../../../src/wire/index.js'
import type {
  BackupProgress,
  BackupReport,
  BackupRequest,
  BackupStatus,
  RetainedBackup
} from './backup-status.js'
import { BackupWriter, type BackupWriterOptions } from './create/backup-writer.js'
import { currentOwner, type NodeStateOptions, requireOwner } from './create/node-state.js'
import { describeRetained, type PruneResult, prune } from './create/prune.js'
import { createBackupThrottle, type ThrottleOptions } from './create/throttle.js'
import { replaceFile, sha256Of, type ThrottleHook } from './files.js'
import { backupName } from './format-time.js'
import type { NodeDirectories } from './node-directories.js'
import { BackupCache } from './repository/backup-cache.js'
import { type Backup, type BackupDraft, LostDataError } from './repository/backup-repository.js'
import { type BackupStorage, isUrl, parseBucketUrl, repositoryOf } from './repository/locations.js'
import { resolveTargetDirectory } from './repository/target-directory.js'

export interface BackupServiceOptions
  extends NodeStateOptions,
    ThrottleOptions,
    Omit<BackupStorage, 'clock'> {
  readonly node: string
  /** Directory that contains all backups (`axoniq.axonserver.controldb-backup-location`). */
  readonly location: string
  readonly directories: NodeDirectories
  readonly freeBytesMin: number
  readonly verifyIntervalMs: number
  /** The time zone in which pruning counts days and months. */
  readonly timeZone?: string | undefined
  readonly log: Logger
}

/** A backup in progress. */
export interface BackupRun {
  readonly progress: BackupProgress
  /** Rejects with AXONIQ-7000 if the backup fails. Callers need not await it. */
  readonly done: Promise<BackupReport>
}

/** How a run differs from one that an operator has asked for. */
interface RunMode {
  readonly isScheduled?: boolean
  /** Whether it may write to a bucket without a backup key, although `myelin.backup.allow-unsealed` is not set. */
  readonly mayBeUnsealed?: boolean
}

type WriteRun = Omit<BackupWriterOptions, keyof BackupServiceOptions | 'repository' | 'previous'> & {
  readonly trustsCache: boolean
}

/** Between two audits, a schedule relies on what it has seen of its bucket, and leaves the backups alone that it has had to retain. */
const AUDIT_INTERVAL_MS = 3_600_000
const ATTEMPTS_MAX = 3
export const NO_KEY =
  'A backup to a bucket needs a backup key, which encrypts and authenticates it. Set myelin.backup.key on the node, or else myelin.backup.allow-unsealed=true; see docs/how-to/back-up-to-a-bucket.md'

const NAME_IN_BUCKET = /\/[\d-]{10}T\d{6}Z-[^/]+-[0-9a-f]{8}(\/|$)/
const NOTHING_PRUNED: PruneResult = { removed: [], reduced: [], kept: [], warnings: [] }

/** Creates backups of a running node, one at a time, and records the result of the latest backup. */
export class BackupService {
  readonly #stopped = new AbortController()
  #running: BackupRun | undefined
  #tenantRun: { readonly interrupted: AbortController; readonly done: Promise<BackupReport> } | undefined
  #last: BackupReport | undefined
  #failed: BackupStatus['failed']
  /** What the latest pruning of each directory has retained. */
  #retained: readonly RetainedBackup[] = []
  /** The last audit, provided that nothing has failed since. */
  #audit: { readonly parent: string; readonly atMs: number } | undefined
  readonly #cache: BackupCache

  constructor(private readonly options: BackupServiceOptions) {
    this.#cache = options.cache ?? new BackupCache()
  }

  get node(): string {
    return this.options.node
  }

  get status(): Omit<BackupStatus, 'contexts'> {
    return { running: this.#running?.progress, last: this.#last, failed: this.#failed }
  }

  /** Loads the report of the last backup. A missing or unreadable report is treated as if there had been no backup. */
  async open(): Promise<void> {
    this.#last = await readFile(this.options.fs, this.options.directories.lastBackupFile)
      .then(parseReport)
      .catch(() => undefined)
    this.#retained = this.#last?.kept ?? []
  }

  /** Explains why pruning has retained a backup. After a restart, this is known at first only for the directory of the last backup. */
  whyRetained(folder: string): string | undefined {
    const retained = this.#retained.find(backup => backup.folder === folder)
    return retained && describeRetained(retained)
  }

  /**
   * Starts a backup. If a backup to the same directory is already running, returns that run instead. Throws a BadRequest if the directory
   * cannot be used, and AXONIQ-7000 while a backup to another directory is running.
   */
  async start(request: BackupRequest): Promise<BackupRun> {
    // Read `#running` before the await. Otherwise a backup that completes during the directory check would be written a second time.
    const before = this.#running
    this.#requireKey(request.folder, {})
    const folder = await this.#resolve(request.folder)
    const running = before ?? this.#running
    const targetOf = (directory: string) => (isUrl(directory) ? dirname(directory) : directory)
    if (running !== undefined && targetOf(running.progress.folder) === targetOf(folder)) return running
    if (running !== undefined)
      throw new ServerError(
        'AXONIQ-7000',
        `The node is already writing the backup ${running.progress.folder}: try again when it has finished`
      )
    return this.#begin(folder, request, {})
  }

  /**
   * Creates a backup and verifies it, once any running backup has ended. If the node has left an incomplete backup beside the requested
   * directory, resumes that one instead, so that repeated failures cannot fill the disk. Rejects like `start` and `BackupRun.done`.
   */
  async createVerified(request: BackupRequest, mayBeUnsealed = false): Promise<BackupReport> {
    const mode = { isScheduled: true, mayBeUnsealed }
    this.#requireKey(request.folder, mode)
    for (;;) {
      while (this.#running !== undefined) await this.#running.done.catch(() => {})
      const requested = await this.#resolve(request.folder)
      const interrupted = isUrl(requested) ? undefined : await this.#findInterrupted(dirname(requested))
      const folder = interrupted === undefined ? requested : await this.#resolve(interrupted)
      if (this.#running === undefined) return this.#begin(folder, request, mode).done
    }
  }

  /**
   * Creates a backup that a tenant has asked for. It must not stand in the way of the operator's backups, or pass for one of them. It
   * therefore pauses while one of those runs, and has no effect on `status`. Only one call may be pending. Rejects with AXONIQ-7000.
   */
  async createForTenant(request: BackupRequest): Promise<BackupReport> {
    const { log } = this.options
    const folder = await this.#resolve(request.folder)
    for (;;) {
      while (this.#running !== undefined) await this.#running.done.catch(() => {})
      const interrupted = new AbortController()
      const signal = AbortSignal.any([this.#stopped.signal, interrupted.signal])
      this.#tenantRun = {
        interrupted,
        done: this.#create({ folder, writtenBytes: 0, reusedBytes: 0 }, request, {}, signal)
      }
      try {
        return await this.#tenantRun.done
      } catch (error) {
        if (interrupted.signal.aborted) continue
        log.warn({ folder, reason: reasonOf(error) }, 'a backup that an application asked for has failed')
        // The reason may name other contexts.
        throw new ServerError('AXONIQ-7000', `The backup in ${folder} failed. The node's log has the reason`)
      } finally {
        this.#tenantRun = undefined
      }
    }
  }

  /** Interrupts the running backup, if any. It can be resumed after the node restarts. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    await Promise.allSettled([this.#running?.done, this.#tenantRun?.done])
  }

  #requireKey(folder: string, { mayBeUnsealed }: RunMode): void {
    const { current, allowsUnsealed } = this.options.keyring ?? {}
    if (!isUrl(folder) || current || allowsUnsealed || mayBeUnsealed) return
    throw new BadRequest(NO_KEY)
  }

  /** Returns the directory of a new backup. Under a URL, it gets a name that no other run has, so that no write needs to be conditional. */
  async #resolve(folder: string): Promise<string> {
    const { fs, location, directories, node, eventStore, clock } = this.options
    if (!isUrl(folder)) return resolveTargetDirectory(fs, folder, location, directories)
    const parent = parseBucketUrl(folder)
    // Refuse an unknown scheme before the run starts.
    repositoryOf(this.options, parent)
    // No search would find a backup inside another.
    if (NAME_IN_BUCKET.test(parent))
      throw new BadRequest(`${parent} names a backup. Specify only its prefix, also to resume it`)
    const nowMs = clock.now()
    return `${parent}/${backupName(nowMs, node)}-${sha256Of(`${currentOwner(eventStore)} ${nowMs}`).slice(0, 8)}`
  }

  async #findInterrupted(parent: string): Promise<string | undefined> {
    const { fs, eventStore } = this.options
    const owner = currentOwner(eventStore)
    for (const name of (await fs.list(parent)).toReversed())
      if ((await repositoryOf({ fs }, parent).incompleteOwner(join(parent, name))) === owner)
        return join(parent, name)
    return undefined
  }

  #begin(folder: string, request: BackupRequest, mode: RunMode): BackupRun {
    const progress = { folder, writtenBytes: 0, reusedBytes: 0 }
    this.#running = { progress, done: this.#run(progress, request, mode) }
    this.#running.done.catch(() => {})
    return this.#running
  }

  async #run(progress: BackupProgress, request: BackupRequest, mode: RunMode): Promise<BackupReport> {
    const { fs, log, directories } = this.options
    const { folder } = progress
    this.#tenantRun?.interrupted.abort()
    await this.#tenantRun?.done.catch(() => {})
    try {
      const report = await this.#create(progress, request, mode, this.#stopped.signal)
      await replaceFile(fs, directories.lastBackupFile, JSON.stringify(report)).catch((error: unknown) =>
        log.warn({ reason: reasonOf(error) }, 'failed to save the backup report; it will be lost on restart')
      )
      this.#last = report
      this.#failed = undefined
      const fields = { ...progress, removed: report.removed }
      if (report.current) log.info(fields, 'backup completed')
      else log.warn(fields, 'backup was written, but is not current')
      return report
    } catch (error) {
      const reason = this.#stopped.signal.aborted ? 'The node is shutting down' : reasonOf(error)
      this.#failed = { folder, reason }
      // Its uploads may have lost their marker to `myelin backup delete`.
      this.#audit = undefined
      log.warn({ folder, reason }, 'backup failed; run the same command again to resume it')
      throw new ServerError('AXONIQ-7000', `The backup in ${folder} failed: ${reason}`)
    } finally {
      this.#running = undefined
    }
  }

  async #create(
    progress: BackupProgress,
    request: BackupRequest,
    mode: RunMode,
    signal: AbortSignal
  ): Promise<BackupReport> {
    const { options } = this
    const { folder } = progress
    const takenAtMs = options.clock.now()
    const audit = mode.isScheduled ? this.#takeAudit(folder) : undefined
    const pause = createBackupThrottle(options, signal, isUrl(folder))
    const { created, draft } = await this.#write({
      directory: folder,
      owner: await requireOwner(options),
      takenAtMs,
      storedOnly: request.storedOnly ?? false,
      isScheduled: mode.isScheduled ?? false,
      trustsCache: audit !== undefined,
      pause,
      progress,
      signal
    })
    const { manifest } = created
    let pruned = await this.#prune(created, request, pause, audit !== undefined && isUrl(folder))
    await draft.collectGarbage?.().catch((error: unknown) => {
      pruned = withFailure(pruned, `Failed to delete unused blocks: ${reasonOf(error)}`)
    })
    if (mode.isScheduled && pruned.pruningFailure === undefined)
      this.#audit = audit ?? { parent: dirname(folder), atMs: options.clock.monotonicMs() }
    const warnings = [...manifest.warnings, ...pruned.warnings]
    for (const fields of pruned.reduced ?? [])
      options.log.info(fields, 'removed contexts from an older backup')
    // A frequent schedule would otherwise repeat them every minute.
    for (const warning of warnings)
      if (audit === undefined || !this.#last?.warnings.includes(warning))
        options.log.warn({ folder }, warning)
    const { gaps } = manifest
    const current = gaps.length === 0
    const lastCurrentAtMs = current ? takenAtMs : this.#last?.lastCurrentAtMs
    return {
      ...progress,
      takenAtMs,
      current,
      gaps,
      ...(lastCurrentAtMs !== undefined && { lastCurrentAtMs }),
      contexts: manifest.contexts.map(({ name, group, checkpoint }) => ({
        name,
        group,
        lastToken: checkpoint.segments.nextToken - 1
      })),
      ...pruned,
      warnings
    }
  }

  /** Returns the last audit if it is recent enough for a backup to `folder`. The caller puts it back after a success. */
  #takeAudit(folder: string): { readonly parent: string; readonly atMs: number } | undefined {
    const audit = this.#audit
    this.#audit = undefined
    const isRecent =
      audit?.parent === dirname(folder) && this.options.clock.monotonicMs() - audit.atMs < AUDIT_INTERVAL_MS
    return isRecent ? audit : undefined
  }

  /** Writes a backup, and starts again if `myelin backup delete` has taken data away from it. */
  async #write(run: WriteRun): Promise<{ created: Backup; draft: BackupDraft }> {
    const { directory } = run
    for (let attempt = 1; ; attempt++) {
      const failed = new AbortController()
      const storage = { ...this.options, cache: this.#cache, trustsCache: run.trustsCache && attempt === 1 }
      const repository = repositoryOf(storage, directory, AbortSignal.any([run.signal, failed.signal]))
      const options = { ...this.options, ...run, repository, previous: this.#last?.folder }
      try {
        const draft = await repository.begin(options)
        return {
          created: { repository, directory, manifest: await new BackupWriter(options, draft).write() },
          draft
        }
      } catch (error) {
        // Cancel the other uploads.
        failed.abort()
        if (!(error instanceof LostDataError) || attempt === ATTEMPTS_MAX) throw error
      }
    }
  }

  /** Removes older backups. Never rejects, because the new backup is complete even if pruning fails. */
  async #prune(
    created: Backup,
    request: BackupRequest,
    pause: ThrottleHook,
    isBetweenAudits: boolean
  ): Promise<PruneResult> {
    this.#retained = this.#retained.filter(({ folder }) => folder !== created.directory)
    const { keep } = request
    if (keep === undefined) return NOTHING_PRUNED
    try {
      const settled = isBetweenAudits ? this.#retained : undefined
      const result = await prune(created, {
        ...request,
        keep,
        timeZone: this.options.timeZone,
        pause,
        settled
      })
      const elsewhere = this.#retained.filter(({ folder }) => dirname(folder) !== dirname(created.directory))
      this.#retained = [...elsewhere, ...result.kept]
      return result
    } catch (error) {
      return withFailure(NOTHING_PRUNED, `Failed to remove older backups: ${reasonOf(error)}`)
    }
  }
}

function withFailure(result: PruneResult, pruningFailure: string): PruneResult {
  return { pruningFailure, ...result, warnings: [...result.warnings, pruningFailure] }
}

/** Parses a stored report. One without `gaps` describes a backup that is too old for this version to restore. */
function parseReport(json: Buffer): BackupReport | undefined {
  const stored = JSON.parse(json.toString('utf8')) as BackupReport
  return 'gaps' in stored ? stored : undefined
}
