import { join } from 'node:path'
import { ADMIN_CONTEXT } from '../../src/cluster/index.js'
import { type Clock, SingleFlight } from '../../src/kernel/index.js'
import type { FileSystem } from '../../src/storage/index.js'
import { BadRequest, ServerError } from '../../src/wire/index.js'
import type { BackupReport } from './backup-status.js'
import type { Backups } from './backups.js'
import { describeGaps, type Gap, isMissing } from './gaps.js'
import { MANIFEST_FILES, type SavedContext } from './manifest.js'
import { openBackup } from './verify.js'

export interface ScriptBackupsOptions {
  readonly backups: Backups
  /** Whether this node is a member of a context that stores its events; undefined for a context that it does not know. */
  readonly stores: (context: string) => boolean | undefined
  readonly fs: FileSystem
  readonly clock: Clock
}

export interface ListRequest {
  /** Identifies the list. A script asks for each once, so a repetition is its next run. */
  readonly list: string
  /** The caller accepts a backup that is not current. */
  readonly allowStale: boolean
}

interface Session {
  readonly report: BackupReport
  readonly endedMs: number
  /** The lists that were asked for. */
  readonly lists: Set<string>
}

/** The manual of Axon Server gives a script this long for all its requests. */
const SAME_BACKUP_MS = 30 * 60_000
/** Scripts copy the files away, and expect no whole backups to pile up. One may still be copying the previous backup. */
const KEEP = 2
const LISTS_MAX = 100_000

/**
 * Backups for scripts that were written for Axon Server. They ask for files in several requests, which must all see the same backup. They
 * notice nothing but an HTTP error, so a backup that is not current is one, although it is written.
 */
export class ScriptBackups {
  #newest: Session | undefined
  readonly #creation = new SingleFlight<Session>()

  constructor(private readonly options: ScriptBackupsOptions) {}

  /** Makes a backup that begins after this call, and resolves with its folder. Throws AXONIQ-7000 if it fails or is not current. */
  async create(allowStale: boolean): Promise<string> {
    const { report } = await this.#createNext()
    refuseGaps(report, report.gaps, allowStale)
    return report.folder
  }

  /** The folder of the backup of the running script. Makes one if there is none. Throws AXONIQ-7000 if it is not current. */
  async folder({ list, allowStale }: ListRequest): Promise<string> {
    const { report } = await this.#sessionFor(list)
    refuseGaps(report, report.gaps, allowStale)
    return report.folder
  }

  /**
   * A context in the backup of the running script. Throws AXONIQ-1302 for an unknown context, a BadRequest if this node does not store
   * it, and AXONIQ-7000 if the backup lacks it or has a stale state of it.
   */
  async context(name: string, request: ListRequest): Promise<{ folder: string; saved: SavedContext }> {
    const isStored = this.options.stores(name)
    if (isStored === undefined) throw new ServerError('AXONIQ-1302', `This node knows no context ${name}`)
    if (!isStored)
      throw new BadRequest(`This node does not store the events of ${name}: ask a node that does`)
    const { report } = await this.#sessionFor(request.list)
    const { folder } = report
    const gaps = report.gaps.filter(({ context }) => context === name || context === ADMIN_CONTEXT)
    if (gaps.some(isMissing))
      throw new ServerError('AXONIQ-7000', `${folder} is not current. ${describeGaps(gaps).join(' ')}`)
    refuseGaps(report, gaps, request.allowStale)
    const { manifest } = await openBackup(this.options.fs, folder)
    const saved = manifest.contexts.find(context => context.name === name)
    if (saved !== undefined) return { folder, saved }
    throw new ServerError(
      'AXONIQ-7000',
      `The backup in ${folder} is from before this node stored ${name}: run the script again`
    )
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

  /** A backup that is running already may lack what was acknowledged since it began. */
  async #createNext(): Promise<Session> {
    await this.#creation.current?.catch(() => {})
    return this.#joinOrCreate()
  }

  #joinOrCreate(): Promise<Session> {
    return this.#creation.run(() => this.#create())
  }

  /** A script names its contexts itself, and keeps the old event files that it has copied. */
  async #create(): Promise<Session> {
    const { backups, clock } = this.options
    // If this backup fails, the following requests must not get the files of the previous one.
    this.#newest = undefined
    const folder = `controldb-backups/controldb${clock.now()}`
    const { done } = await backups.begin({ folder, keep: KEEP, storedOnly: true, pruneExpired: true })
    this.#newest = { report: await done, endedMs: clock.monotonicMs(), lists: new Set() }
    return this.#newest
  }
}

function refuseGaps({ folder }: BackupReport, gaps: readonly Gap[], isAllowed: boolean): void {
  if (gaps.length === 0 || isAllowed) return
  throw new ServerError(
    'AXONIQ-7000',
    `The backup in ${folder} was written, but is not current. ${describeGaps(gaps).join(' ')} Back up another node, or add allowStale=true to get what this backup has`
  )
}
