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
import { BackupWriter } from './create/backup-writer.js'
import { currentOwner, type NodeStateOptions, pinNodeState } from './create/node-state.js'
import { describeRetained, type PruneResult, prune } from './create/prune.js'
import { createBackupThrottle, type ThrottleOptions } from './create/throttle.js'
import { replaceFile, sha256Of, type ThrottleHook } from './files.js'
import { backupName } from './format-time.js'
import type { NodeDirectories } from './node-directories.js'
import type { Backup } from './repository/backup-repository.js'
import { type BackupStorage, isUrl, parseBucketUrl, repositoryOf } from './repository/locations.js'
import { resolveTargetDirectory } from './repository/target-directory.js'

export interface BackupServiceOptions extends NodeStateOptions, ThrottleOptions, BackupStorage {
  readonly node: string
  /** Directory that contains all backups (`axoniq.axonserver.controldb-backup-location`). */
  readonly location: string
  readonly directories: NodeDirectories
  readonly freeBytesMin: number
  readonly verifyIntervalMs: number
  readonly log: Logger
}

/** A backup in progress. */
export interface BackupRun {
  readonly progress: BackupProgress
  /** Rejects with AXONIQ-7000 if the backup fails. Callers need not await it. */
  readonly done: Promise<BackupReport>
}

type RunRequest = BackupRequest & { readonly isVerified?: boolean }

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

  constructor(private readonly options: BackupServiceOptions) {}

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
    const folder = await this.#resolve(request.folder)
    const running = before ?? this.#running
    const targetOf = (directory: string) => (isUrl(directory) ? dirname(directory) : directory)
    if (running !== undefined && targetOf(running.progress.folder) === targetOf(folder)) return running
    if (running !== undefined)
      throw new ServerError(
        'AXONIQ-7000',
        `The node is already writing the backup ${running.progress.folder}: try again when it has finished`
      )
    return this.#begin(folder, request)
  }

  /**
   * Creates a backup and verifies it, once any running backup has ended. If the node has left an incomplete backup beside the requested
   * directory, resumes that one instead, so that repeated failures cannot fill the disk. Rejects like `start` and `BackupRun.done`.
   */
  async createVerified(request: BackupRequest): Promise<BackupReport> {
    for (;;) {
      while (this.#running !== undefined) await this.#running.done.catch(() => {})
      const requested = await this.#resolve(request.folder)
      const interrupted = isUrl(requested) ? undefined : await this.#findInterrupted(dirname(requested))
      const folder = interrupted === undefined ? requested : await this.#resolve(interrupted)
      if (this.#running === undefined) return this.#begin(folder, { ...request, isVerified: true }).done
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
        done: this.#create({ folder, writtenBytes: 0, reusedBytes: 0 }, request, signal)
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

  #begin(folder: string, request: RunRequest): BackupRun {
    const progress = { folder, writtenBytes: 0, reusedBytes: 0 }
    this.#running = { progress, done: this.#run(progress, request) }
    this.#running.done.catch(() => {})
    return this.#running
  }

  async #run(progress: BackupProgress, request: RunRequest): Promise<BackupReport> {
    const { fs, log, directories } = this.options
    const { folder } = progress
    this.#tenantRun?.interrupted.abort()
    await this.#tenantRun?.done.catch(() => {})
    try {
      const report = await this.#create(progress, request, this.#stopped.signal)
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
      log.warn({ folder, reason }, 'backup failed; run the same command again to resume it')
      throw new ServerError('AXONIQ-7000', `The backup in ${folder} failed: ${reason}`)
    } finally {
      this.#running = undefined
    }
  }

  async #create(progress: BackupProgress, request: RunRequest, signal: AbortSignal): Promise<BackupReport> {
    const { options } = this
    const { folder } = progress
    const { storedOnly = false, isVerified = false } = request
    const takenAtMs = options.clock.now()
    const state = await pinNodeState(options, signal)
    const failed = new AbortController()
    const repository = repositoryOf(options, folder, AbortSignal.any([signal, failed.signal]))
    const pause = createBackupThrottle(options, signal, repository.isRemote)
    const target = { repository, directory: folder }
    const manifest = await BackupWriter.write({
      ...options,
      ...target,
      state,
      takenAtMs,
      storedOnly,
      isVerified,
      pause,
      progress
    })
      .catch((error: unknown) => {
        // Cancel the other uploads.
        failed.abort()
        throw error
      })
      .finally(() => state.pinned.close())
    const created = { ...target, manifest }
    let pruned = await this.#prune(created, request, pause)
    await repository.collectGarbage?.(created).catch((error: unknown) => {
      pruned = withFailure(pruned, `Failed to delete unused blocks: ${reasonOf(error)}`)
    })
    const warnings = [...manifest.warnings, ...pruned.warnings]
    for (const fields of pruned.reduced ?? [])
      options.log.info(fields, 'removed contexts from an older backup')
    for (const warning of warnings) options.log.warn({ folder }, warning)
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

  /** Removes older backups. Never rejects, because the new backup is complete even if pruning fails. */
  async #prune(
    created: Backup,
    { keep, pruneExpired }: BackupRequest,
    pause: ThrottleHook
  ): Promise<PruneResult> {
    this.#retained = this.#retained.filter(({ folder }) => folder !== created.directory)
    if (keep === undefined) return NOTHING_PRUNED
    try {
      const result = await prune(created, { keep, pruneExpired }, pause)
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
