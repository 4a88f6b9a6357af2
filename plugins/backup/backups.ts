import { readFile } from 'node:fs/promises'
import type { EventStore, Sequencer } from '../../src/eventstore/index.js'
import { type Clock, type Logger, reasonOf } from '../../src/kernel/index.js'
import { ServerError } from '../../src/wire/index.js'
import type { BackupProgress, BackupReport, BackupStatus } from './backup-status.js'
import { BackupWriter } from './create/backup-writer.js'
import { earlierBackups, removeBackup } from './create/earlier-backups.js'
import { pinNodeState } from './create/node-state.js'
import { pace } from './create/pace.js'
import { targetFolder } from './create/target-folder.js'
import { writeAnew } from './files.js'
import type { NodeDirectories } from './node-directories.js'

export interface BackupsOptions {
  readonly node: string
  /** axoniq.axonserver.controldb-backup-location */
  readonly location: string
  readonly directories: NodeDirectories
  /** myelin.backup.time-percent */
  readonly timePercent: number
  readonly freeBytesMin: number
  readonly eventStore: EventStore
  readonly sequencer: Sequencer
  readonly clock: Clock
  readonly log: Logger
}

export interface BackupRun {
  readonly progress: BackupProgress
  /** Rejects with AXONIQ-7000. Nobody has to wait for it. */
  readonly done: Promise<BackupReport>
}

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
    this.#last = await readFile(this.options.directories.lastBackupFile, 'utf8')
      .then(JSON.parse)
      .catch(() => undefined)
  }

  /**
   * Begins a backup, or returns the one that runs in this folder. After its success `keep` backups stay, including this one; all if
   * undefined. Throws a BadRequest for a folder that cannot be used, and AXONIQ-7000 while another backup runs.
   */
  async begin(name: string, keep: number | undefined): Promise<BackupRun> {
    // A backup that ends while the folder is checked must not be written a second time.
    const before = this.#running
    const folder = await targetFolder(name, this.options.location, this.options.directories)
    const running = before ?? this.#running
    if (running?.progress.folder === folder) return running
    if (running !== undefined)
      throw new ServerError(
        'AXONIQ-7000',
        `The node is writing the backup ${running.progress.folder}: repeat this when that has ended`
      )
    const progress = { folder, writtenBytes: 0, reusedBytes: 0 }
    this.#running = { progress, done: this.#run(progress, keep) }
    this.#running.done.catch(() => {})
    return this.#running
  }

  /** Interrupts a running backup. It can be continued after the next start. */
  async stop(): Promise<void> {
    this.#stopped.abort()
    await this.#running?.done.catch(() => {})
  }

  async #run(progress: BackupProgress, keep: number | undefined): Promise<BackupReport> {
    const { log, directories } = this.options
    const { folder } = progress
    try {
      const report = await this.#create(progress, keep)
      await writeAnew(directories.lastBackupFile, [JSON.stringify(report)]).catch((error: unknown) =>
        log.warn({ reason: reasonOf(error) }, 'after a restart, this node will not know its last backup')
      )
      this.#last = report
      this.#failed = undefined
      log.info({ ...progress, removed: report.removed }, 'the backup is complete')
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

  async #create(progress: BackupProgress, keep: number | undefined): Promise<BackupReport> {
    const { eventStore, sequencer, clock, timePercent } = this.options
    const { folder } = progress
    const takenAtMs = clock.now()
    const state = await pinNodeState(eventStore, sequencer)
    const pause = pace(timePercent, this.#stopped.signal)
    const writer = new BackupWriter({ ...this.options, folder, state, takenAtMs, pause, progress })
    const manifest = await writer.write().finally(() => state.pinned.close())
    const contexts = manifest.contexts.map(({ name, checkpoint }) => ({
      name,
      lastToken: checkpoint.segments.nextToken - 1
    }))
    const report = {
      ...progress,
      takenAtMs,
      contexts,
      removed: [] as string[],
      warnings: [...state.warnings]
    }
    if (keep === undefined) return report
    const { complete, interrupted } = await earlierBackups(folder, state.owner)
    for (const older of [...complete.slice(keep - 1), ...interrupted])
      await removeBackup(older, state.owner).then(
        () => report.removed.push(older),
        (error: unknown) =>
          report.warnings.push(`The older backup ${older} could not be removed: ${reasonOf(error)}`)
      )
    return report
  }
}
