import { join } from 'node:path'
import { ADMIN_CONTEXT } from '../../../src/cluster/index.js'
import { type Clock, SingleFlight } from '../../../src/kernel/index.js'
import type { FileSystem } from '../../../src/storage/index.js'
import { BadRequest, ServerError } from '../../../src/wire/index.js'
import type { BackupService } from './backup-service.js'
import type { BackupReport, BackupRequest } from './backup-status.js'
import { type BackupGap, describeGaps, isContextMissing } from './gaps.js'
import { type ContextManifest, MANIFEST_FILES } from './manifest.js'
import { DirectoryRepository } from './repository/directory-repository.js'
import { openBackup } from './verify.js'

export interface BackupScriptSessionsOptions {
  readonly backups: BackupService
  /** Returns whether this node stores the events of a context, or undefined if the context is unknown. */
  readonly stores: (context: string) => boolean | undefined
  readonly fs: FileSystem
  readonly clock: Clock
}

/** A backup script's request for a list of files. */
export interface BackupFileListRequest {
  /** Identifies the file list. A script requests each list once per run, so a repeated request means that a new run has started. */
  readonly list: string
  /** Whether the caller accepts a backup that is not current. */
  readonly allowStale: boolean
  /** Set if the caller may not create backups. It tells which contexts the caller may know about. */
  readonly tenant?: { sees(context: string): boolean } | undefined
}

interface Session {
  readonly report: BackupReport
  readonly endedMs: number
  /** The lists that have been requested from this backup. */
  readonly lists: Set<string>
}

/** Requests for file lists share a backup for this long. The Axon Server manual gives a script this long to make all its requests. */
const SAME_BACKUP_MS = 30 * 60_000
/**
 * The number of backups to retain. Scripts copy the files elsewhere and do not expect backups to accumulate. The previous backup is
 * retained because a script may still be copying it.
 */
const KEEP = 2
const LISTS_MAX = 100_000

/**
 * Serves backup scripts that were written for Axon Server. A script lists files in several requests, which must all see the same backup. If
 * the backup is not current, it is still written, but the request fails. An HTTP error is the only signal that scripts notice.
 */
export class BackupScriptSessions {
  #newest: Session | undefined
  readonly #creation = new SingleFlight<Session>()
  /** The last backup for callers who may not create one, even if it failed. `endedMs` is infinite while it is running. */
  #shared: { readonly report: Promise<BackupReport>; endedMs: number } | undefined

  constructor(private readonly options: BackupScriptSessionsOptions) {}

  /**
   * Creates a backup that starts after this call, and returns its directory. Throws AXONIQ-7000 if it fails, or if it is not current and
   * `allowStale` is false.
   */
  async create(allowStale: boolean): Promise<string> {
    // Do not join a running backup, because it may lack data that was acknowledged after it started. Wait for it, then start another.
    await this.#creation.current?.catch(() => {})
    const { report } = await this.#joinOrCreate()
    rejectGaps(report, report.gaps, allowStale)
    return report.folder
  }

  /** Returns the directory of the backup for the current script run, creating the backup if needed. Throws AXONIQ-7000 like `create`. */
  async directory(request: BackupFileListRequest): Promise<string> {
    const report = await this.#reportFor(request)
    const gaps = report.gaps.filter(
      ({ context }) => context === ADMIN_CONTEXT || (request.tenant?.sees(context) ?? true)
    )
    rejectGaps(report, gaps, request.allowStale)
    return report.folder
  }

  /**
   * Returns a context from the backup for the current script run. Throws AXONIQ-1302 if the context is unknown, and a BadRequest if this
   * node does not store it. Throws AXONIQ-7000 if the context is missing from the backup, or is stale and `allowStale` is false.
   */
  async context(
    name: string,
    request: BackupFileListRequest
  ): Promise<{ directory: string; saved: ContextManifest }> {
    const isStored = this.options.stores(name)
    if (isStored === undefined)
      throw new ServerError('AXONIQ-1302', `The context ${name} is not known to this node`)
    if (!isStored)
      throw new BadRequest(
        `This node does not store the events of ${name}: send the request to a node that does`
      )
    const report = await this.#reportFor(request)
    const directory = report.folder
    const gaps = report.gaps.filter(({ context }) => context === name || context === ADMIN_CONTEXT)
    if (gaps.some(isContextMissing))
      throw new ServerError('AXONIQ-7000', `${directory} is not current. ${describeGaps(gaps).join(' ')}`)
    rejectGaps(report, gaps, request.allowStale)
    const { manifest } = await openBackup(new DirectoryRepository(this.options.fs), directory)
    const saved = manifest.contexts.find(context => context.name === name)
    if (saved !== undefined) return { directory, saved }
    throw new ServerError(
      'AXONIQ-7000',
      `The backup in ${directory} was taken before this node stored ${name}: run the backup script again`
    )
  }

  /**
   * Callers who may not create backups share one backup per `SAME_BACKUP_MS`, in a separate directory. They can therefore neither keep the
   * node busy, nor cause the removal of a backup that an administrator's script is still copying.
   */
  async #reportFor({ list, tenant }: BackupFileListRequest): Promise<BackupReport> {
    if (tenant === undefined) return (await this.#sessionFor(list)).report
    const { backups, clock } = this.options
    if (this.#shared === undefined || clock.monotonicMs() - this.#shared.endedMs >= SAME_BACKUP_MS) {
      const report = backups.createForTenant(this.#request('application-backups')).finally(() => {
        this.#shared!.endedMs = clock.monotonicMs()
      })
      this.#shared = { report, endedMs: Number.POSITIVE_INFINITY }
    }
    return this.#shared.report
  }

  async #sessionFor(list: string): Promise<Session> {
    const { fs, clock } = this.options
    let session = (await this.#creation.current) ?? this.#newest
    if (
      session === undefined ||
      session.lists.has(list) ||
      session.lists.size >= LISTS_MAX ||
      clock.monotonicMs() - session.endedMs >= SAME_BACKUP_MS ||
      !(await fs.exists(join(session.report.folder, MANIFEST_FILES[0])))
    )
      session = await this.#joinOrCreate()
    session.lists.add(list)
    return session
  }

  #joinOrCreate(): Promise<Session> {
    return this.#creation.run(() => this.#create())
  }

  async #create(): Promise<Session> {
    const { backups, clock } = this.options
    // If this backup fails, later requests must not receive the files of the previous backup.
    this.#newest = undefined
    const { done } = await backups.start(this.#request('controldb-backups'))
    this.#newest = { report: await done, endedMs: clock.monotonicMs(), lists: new Set() }
    return this.#newest
  }

  /** Sets `storedOnly` because a script chooses its own contexts, and `pruneExpired` because a script keeps its own copies of events. */
  #request(parent: string): BackupRequest {
    const folder = `${parent}/controldb${this.options.clock.now()}`
    return { folder, keep: KEEP, storedOnly: true, pruneExpired: true }
  }
}

function rejectGaps({ folder }: BackupReport, gaps: readonly BackupGap[], isAllowed: boolean): void {
  if (gaps.length === 0 || isAllowed) return
  throw new ServerError(
    'AXONIQ-7000',
    `The backup in ${folder} was written, but is not current. ${describeGaps(gaps).join(' ')} Back up another node, or add allowStale=true to use this backup anyway`
  )
}
