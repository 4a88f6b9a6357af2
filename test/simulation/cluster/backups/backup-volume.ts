import type { BackupReport, BackupRequest } from '../../../../plugins/backup/backup-status.js'
import type { NodeDirectories } from '../../../../plugins/backup/node-directories.js'
import { type Destruction, FaultyFileSystem } from '../../../../src/storage/testing.js'
import { randomFor } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EVENTS_DIRECTORY, JOURNAL_DIRECTORY, STATE_DIRECTORY } from '../machines/disks.js'
import { type ParsedBackup, parseBackups } from './backup-parser.js'

export const BACKUP_LOCATION = '/backups'
/** The node writes its own backups here. */
export const DAILY = `${BACKUP_LOCATION}/daily`

export const NODE_DIRECTORIES: NodeDirectories = {
  events: EVENTS_DIRECTORY,
  state: STATE_DIRECTORY,
  journal: JOURNAL_DIRECTORY,
  lastBackupFile: '/_last-backup.json',
  restoringFile: '/_restoring'
}

/** The last backup that was begun on a volume. */
interface Run {
  readonly request: BackupRequest
  /** The complete backups that it has begun to remove. */
  readonly pruned: string[]
  /** The contexts of which it has removed the last backup of expired events. */
  readonly expired: Set<string>
}

/**
 * The backup disk of one machine, which outlasts its other disks. Checks at every destructive operation and power loss that complete
 * backups stay as they are, and that pruning takes nothing with it.
 */
export class BackupVolume {
  readonly fs: FaultyFileSystem
  #backups = new Map<string, ParsedBackup>()
  /** The folders that the operator was told are complete. Others may not be durable yet. */
  readonly #reported = new Set<string>()
  #run: Run | undefined

  constructor(
    private readonly world: ClusterWorld,
    private readonly node: string
  ) {
    this.fs = new FaultyFileSystem({ seed: randomFor(world.config.seed, `backups ${node}`).below(2 ** 31) })
    this.fs.onDestruction = destruction => world.guard(() => this.#destroyed(destruction))
  }

  get backups(): ParsedBackup[] {
    return [...this.#backups.values()]
  }

  begin(request: BackupRequest): void {
    // An interrupted run may have marked a backup as incomplete, which destroys nothing and so was not checked.
    this.#check('the previous backup')
    this.#run = { request, pruned: [], expired: new Set() }
  }

  /** Checks what the report says about the folders, and returns the new backup. */
  reported({ folder, removed, kept, warnings }: BackupReport): ParsedBackup {
    const { request, pruned, expired } = this.#run!
    const what = `the backup ${folder} on ${this.node}`
    this.#check(what)
    const created = this.#backups.get(folder)
    demand(
      created?.contexts.every(({ isIntact }) => isIntact) === true,
      'current backup',
      () => `${what} is reported as written, and is incomplete, corrupt or not synced`
    )
    this.#reported.add(folder)
    const mentions = (words: string) => warnings.some(warning => warning.includes(words))
    const unnamed =
      pruned.find(other => !removed.includes(other) && !mentions(other)) ??
      [...expired].find(context => !mentions(`of ${context} are no longer in any backup`))
    demand(unnamed === undefined, 'kept backups', () => `${what} has pruned ${unnamed} without saying so`)
    const own = this.backups.filter(({ manifest }) => manifest.owner === created.manifest.owner)
    const unexplained = own.filter(other => kept.every(each => each.folder !== other.folder))
    const { keep = Number.POSITIVE_INFINITY } = request
    demand(
      (pruned.length === 0 || own.length >= keep) &&
        (unexplained.length <= keep || mentions('Failed to remove')),
      'kept backups',
      () => `${what} was to keep ${keep}, and has left ${own.length}, of which it names ${kept.length}`
    )
    return created
  }

  losePower(): void {
    this.fs.crash()
    const now = parseBackups(this.fs, DAILY)
    for (const folder of this.#backups.keys())
      if (!this.#reported.has(folder) && !now.has(folder)) this.#backups.delete(folder)
    this.#check(`the power loss on ${this.node}`)
  }

  /** Damages all backups that share the file. The product is not to blame. */
  flipBit(path: string, offset: number, bit: number): void {
    this.#check('the time before a fault')
    this.fs.flipBit(path, offset, bit)
    this.#backups = parseBackups(this.fs, DAILY)
  }

  #destroyed({ operation, path }: Destruction): void {
    const isOfBackup = [...this.#backups.keys()].some(folder => path.startsWith(`${folder}/`))
    // A write may reach a complete backup through a hard link, and the removal of the marker completes one.
    if (isOfBackup || operation !== 'remove' || path.endsWith('/incomplete'))
      this.#check(`${operation} of ${path} on ${this.node}`)
  }

  #check(cause: string): void {
    const before = this.#backups
    this.#backups = parseBackups(this.fs, DAILY)
    for (const backup of before.values()) {
      const now = this.#backups.get(backup.folder)
      if (now === undefined) this.#checkPruned(backup, cause)
      else
        demand(
          now.manifest === backup.manifest ||
            JSON.stringify(now.manifest) === JSON.stringify(backup.manifest),
          'kept backups',
          () => `${cause} has changed the manifest of ${backup.folder}`
        )
      const harmed = now?.contexts.find(({ isIntact }, i) => !isIntact && backup.contexts[i]!.isIntact)
      demand(!harmed, 'kept backups', () => `${cause} has damaged ${harmed!.name} in ${backup.folder}`)
    }
  }

  #checkPruned(backup: ParsedBackup, cause: string): void {
    const { folder } = backup
    const require = (holds: boolean, what: string) =>
      demand(holds, 'kept backups', () => `${cause} has ended ${folder}, ${what}`)
    const { request, pruned, expired } = this.#run!
    require(request.keep !== undefined, 'without --keep')
    pruned.push(folder)
    this.#reported.delete(folder)
    const remaining = this.backups.flatMap(({ contexts }) => contexts).filter(({ isIntact }) => isIntact)
    for (const { name, group, tokens } of backup.contexts.filter(({ isIntact }) => isIntact)) {
      const others = remaining.filter(other => other.group === group)
      require(others.length > 0, `the last intact backup of ${name}`)
      for (const id of tokens.keys()) {
        if (others.some(other => other.tokens.has(id))) continue
        const event = this.world.ledger.events[id]!
        const isExpired = event.sentAtMs <= event.history.expiredAtMs
        require(request.pruneExpired === true && isExpired, `the last backup of ${event}`)
        expired.add(name)
      }
    }
    require(!isUsable(backup) || this.backups.some(isUsable), 'the last intact backup that was current')
  }
}

function isUsable({ manifest, contexts }: ParsedBackup): boolean {
  return manifest.gaps!.length === 0 && contexts.every(({ isIntact }) => isIntact)
}
