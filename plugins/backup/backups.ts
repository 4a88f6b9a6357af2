import { type Logger, reasonOf } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { BackupProgress, BackupReport, BackupRequest, BackupStatus } from './backup-status.js'
import { BackupWriter } from './create/backup-writer.js'
import type { Backup } from './create/earlier-backups.js'
import { type NodeStateOptions, pinNodeState } from './create/node-state.js'
import { type Pruned, prune } from './create/prune.js'
import { targetFolder } from './create/target-folder.js'
import { type ThrottleOptions, throttle } from './create/throttle.js'
import { type Pause, readFile, replaceFile } from './files.js'
import { gapsOf } from './gaps.js'
import type { NodeDirectories } from './node-directories.js'

export interface BackupsOptions extends NodeStateOptions, ThrottleOptions {
  readonly node: string
  /** axoniq.axonserver.controldb-backup-location */
  readonly location: string
  readonly directories: NodeDirectories
  readonly freeBytesMin: number
  readonly fs: FileSystem
  readonly log: Logger
}

export interface BackupRun {
  readonly progress: BackupProgress
  /** Rejects with AXONIQ-7000 if no backup was written. Nobody has to wait for it. */
  readonly done: Promise<BackupReport>
}

const NOTHING_PRUNED: Pruned = { removed: [], kept: [], warnings: [] }

/** Makes the backups of a running node, one at a time, and remembers the last one. */
export class Backups {
  readonly #stopped = new AbortController()
  #running: BackupRun | undefined
  #last: BackupReport | undefined
  #failed: BackupStatus['failed']

  constructor(private readonly options: BackupsOptions) {}

  get status(): BackupStatus {
    return { running: this.#running?.progress, last: this.#last, failed: this.#failed }
  }

  /** Without a readable record, the node reports that it has no backup. */
  async open(): Promise<void> {
    this.#last = await readFile(this.options.fs, this.options.directories.lastBackupFile)
      .then(parseReport)
      .catch(() => undefined)
  }

  /**
   * Begins a backup, or returns the one that runs in this folder. Throws a BadRequest for a folder that cannot be used, and AXONIQ-7000
   * while another backup runs.
   */
  async begin(request: BackupRequest): Promise<BackupRun> {
    const { fs, location, directories } = this.options
    // A backup that ends while the folder is checked must not be written a second time.
    const before = this.#running
    const folder = await targetFolder(fs, request.folder, location, directories)
    const running = before ?? this.#running
    if (running?.progress.folder === folder) return running
    if (running !== undefined)
      throw new ServerError(
        'AXONIQ-7000',
        `The node is writing the backup ${running.progress.folder}: repeat this when that has ended`
      )
    const progress = { folder, writtenBytes: 0, reusedBytes: 0 }
    this.#running = { progress, done: this.#run(progress, request) }
    this.#running.done.catch(() => {})
    return this.#running
  }

  /** Interrupts a running backup. It can be continued after the next start. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    await this.#running?.done.catch(() => {})
  }

  async #run(progress: BackupProgress, request: BackupRequest): Promise<BackupReport> {
    const { fs, log, directories } = this.options
    const { folder } = progress
    try {
      const report = await this.#create(progress, request)
      await replaceFile(fs, directories.lastBackupFile, JSON.stringify(report)).catch((error: unknown) =>
        log.warn({ reason: reasonOf(error) }, 'after a restart, this node will not know its last backup')
      )
      this.#last = report
      this.#failed = undefined
      const fields = { ...progress, removed: report.removed }
      if (report.current) log.info(fields, 'the backup is complete')
      else log.warn(fields, 'the backup was written, but is not current')
      for (const warning of report.warnings) log.warn({ folder }, warning)
      return report
    } catch (error) {
      const reason = this.#stopped.signal.aborted ? 'The node stops' : reasonOf(error)
      this.#failed = { folder, reason }
      log.warn({ folder, reason }, 'the backup has failed; the same command continues it')
      throw new ServerError('AXONIQ-7000', `The backup in ${folder} has failed: ${reason}`)
    } finally {
      this.#running = undefined
    }
  }

  async #create(progress: BackupProgress, request: BackupRequest): Promise<BackupReport> {
    const { options } = this
    const { folder } = progress
    const { storedOnly = false } = request
    const takenAtMs = options.clock.now()
    const state = await pinNodeState(options, this.#stopped.signal)
    const pause = throttle(options, this.#stopped.signal)
    const writer = new BackupWriter({ ...options, folder, state, takenAtMs, storedOnly, pause, progress })
    const manifest = await writer.write().finally(() => state.pinned.close())
    const { removed, kept, warnings } = await this.#prune({ folder, manifest }, request, pause)
    const gaps = gapsOf(manifest)
    const current = gaps.length === 0
    const lastCurrentAtMs = current ? takenAtMs : this.#last?.lastCurrentAtMs
    return {
      ...progress,
      takenAtMs,
      current,
      gaps,
      ...(lastCurrentAtMs !== undefined && { lastCurrentAtMs }),
      contexts: manifest.contexts.map(({ name, checkpoint }) => ({
        name,
        lastToken: checkpoint.segments.nextToken - 1
      })),
      removed,
      kept,
      warnings: [...manifest.warnings, ...warnings]
    }
  }

  /** Never rejects: the new backup is complete, whatever becomes of the older ones. */
  async #prune(created: Backup, { keep, pruneExpired }: BackupRequest, pause: Pause): Promise<Pruned> {
    if (keep === undefined) return NOTHING_PRUNED
    return prune(this.options.fs, created, { keep, pruneExpired }, pause).catch((error: unknown) => ({
      ...NOTHING_PRUNED,
      warnings: [`No older backup was removed: ${reasonOf(error)}`]
    }))
  }
}

/** Adds the fields that versions up to 0.3.0 did not write. */
function parseReport(json: Buffer): BackupReport {
  const stored = JSON.parse(json.toString('utf8')) as Omit<BackupReport, 'kept'>
  const gaps = gapsOf(stored)
  const current = gaps.length === 0
  return { kept: [], ...stored, current, gaps, ...(current && { lastCurrentAtMs: stored.takenAtMs }) }
}
