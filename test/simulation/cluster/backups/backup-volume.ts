import { isDeepStrictEqual } from 'node:util'
import type { BackupReport, BackupRequest } from '../../../../plugins/add-ons/backup/backup-status.js'
import type { Manifest } from '../../../../plugins/add-ons/backup/manifest.js'
import type { NodeDirectories } from '../../../../plugins/add-ons/backup/node-directories.js'
import { type DestructiveOperation, FaultyFileSystem } from '../../../../src/storage/testing.js'
import { randomFor } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EVENTS_DIRECTORY, JOURNAL_DIRECTORY, STATE_DIRECTORY } from '../machines/disks.js'
import { type ParsedBackup, type ParsedContext, parseBackups } from './backup-parser.js'

export const BACKUP_LOCATION = '/backups'
/** The directory to which a node writes its own backups. */
export const DAILY = `${BACKUP_LOCATION}/daily`

export const NODE_DIRECTORIES: NodeDirectories = {
  events: EVENTS_DIRECTORY,
  state: STATE_DIRECTORY,
  journal: JOURNAL_DIRECTORY,
  lastBackupFile: '/_last-backup.json',
  backupTimesFile: '/_backup-times.json',
  scheduleFile: '/control/_backup-schedule.json',
  restoringFile: '/_restoring'
}

/** The most recently started backup on a volume. */
interface Run {
  readonly request: BackupRequest
  /** The complete backups that it has started to remove. */
  readonly pruned: string[]
  /** The complete backups from which it has removed contexts. */
  readonly reduced: Set<string>
  /** The contexts for which it has removed the last backup of expired events. */
  readonly expired: Set<string>
}

/**
 * The backup disk of one machine, which survives the loss of its other disks. On every destructive operation and power loss, it checks that
 * complete backups change only by losing contexts, and that pruning loses no data.
 */
export class BackupVolume {
  readonly fs: FaultyFileSystem
  #backups = new Map<string, ParsedBackup>()
  /** The backups that were reported to the operator as complete. Others may not be durable yet. */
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
    // An interrupted run may have marked a backup as incomplete. That is not a destructive operation, so it has not been checked yet.
    this.#check('the previous backup')
    this.#run = { request, pruned: [], reduced: new Set(), expired: new Set() }
  }

  /** Checks a report against the backups on the volume, and returns the new backup. */
  reported(report: BackupReport): ParsedBackup {
    const { folder, removed, kept, warnings } = report
    const { request, pruned, reduced, expired } = this.#run!
    const what = `the backup ${folder} on ${this.node}`
    this.#check(what)
    const created = this.#backups.get(folder)
    demand(
      created?.contexts.every(({ isIntact }) => isIntact) === true,
      'current backup',
      () => `${what} was reported as written, but is incomplete, corrupt or not durable`
    )
    this.#reported.add(folder)
    const mentions = (text: string) => warnings.some(warning => warning.includes(text))
    const unnamed =
      pruned.find(other => !removed.includes(other) && !mentions(other)) ??
      [...reduced].find(
        other =>
          !report.reduced?.some(each => each.folder === other) && !mentions(`from the older backup ${other}`)
      ) ??
      [...expired].find(context => !mentions(`of ${context} are no longer in any backup`))
    demand(unnamed === undefined, 'backup retention', () => `${what} pruned ${unnamed} without reporting it`)
    const own = this.backups.filter(({ manifest }) => manifest.owner === created.manifest.owner)
    const unexplained = own.filter(other => kept.every(each => each.folder !== other.folder))
    const { keep = Number.POSITIVE_INFINITY } = request
    demand(
      (pruned.length === 0 || own.length >= keep) &&
        (unexplained.length <= keep || mentions('Failed to remove')),
      'backup retention',
      () =>
        `${what} should keep ${keep} backups, but left ${own.length} and reported ${kept.length} of them as kept`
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

  /** Corrupts every backup that shares the file, without counting that as a violation. */
  flipBit(path: string, offset: number, bit: number): void {
    this.#check('an operation before the bit flip')
    this.fs.flipBit(path, offset, bit)
    this.#backups = parseBackups(this.fs, DAILY)
  }

  #destroyed({ operation, path }: DestructiveOperation): void {
    const isOfBackup = [...this.#backups.keys()].some(folder => path.startsWith(`${folder}/`))
    // A write can reach a complete backup through a hard link, and removing the `incomplete` marker completes a backup.
    if (isOfBackup || operation !== 'remove' || path.endsWith('/incomplete'))
      this.#check(`${operation} of ${path} on ${this.node}`)
  }

  #check(cause: string): void {
    const before = this.#backups
    this.#backups = parseBackups(this.fs, DAILY)
    for (const backup of before.values()) {
      const now = this.#backups.get(backup.folder)
      const counterpart = ({ group }: ParsedContext) => now?.contexts.find(other => other.group === group)
      const lost = backup.contexts.filter(context => counterpart(context) === undefined)
      if (now === undefined) {
        this.#run!.pruned.push(backup.folder)
        this.#reported.delete(backup.folder)
      } else {
        if (lost.length > 0) this.#run!.reduced.add(backup.folder)
        demand(
          now.manifest === backup.manifest || isSameBackup(now.manifest, backup.manifest),
          'backup retention',
          () => `${cause} changed the manifest of ${backup.folder}`
        )
      }
      if (now === undefined || lost.length > 0) this.#checkPruned(backup, lost, cause)
      const harmed = backup.contexts.find(
        context => context.isIntact && counterpart(context)?.isIntact === false
      )
      demand(!harmed, 'backup retention', () => `${cause} corrupted ${harmed!.name} in ${backup.folder}`)
    }
  }

  #checkPruned(backup: ParsedBackup, lost: readonly ParsedContext[], cause: string): void {
    const require = (holds: boolean, what: string) =>
      demand(
        holds,
        'backup retention',
        () => `${cause} removed [${lost.map(({ name }) => name)}] of ${backup.folder}, ${what}`
      )
    const { request, expired } = this.#run!
    require(request.keep !== undefined, 'without --keep')
    const remaining = this.backups.flatMap(({ contexts }) => contexts).filter(({ isIntact }) => isIntact)
    for (const { name, group, tokens } of lost.filter(({ isIntact }) => isIntact)) {
      const others = remaining.filter(other => other.group === group)
      require(others.length > 0, `the last intact backup of ${name}`)
      const hasGap = this.backups.some(
        ({ folder, manifest }) =>
          folder === request.folder && manifest.gaps.some(({ context }) => context === name)
      )
      require(!hasGap ||
        !isCurrentFor(backup, group) ||
        this.backups.some(other => isCurrentFor(other, group)), `the last current backup of ${name}`)
      for (const id of tokens.keys()) {
        if (others.some(other => other.tokens.has(id))) continue
        const event = this.world.ledger.events[id]!
        const isExpired = event.sentAtMs <= event.history.expiredAtMs
        require(request.pruneExpired === true && isExpired, `the last backup of ${event}`)
        expired.add(name)
      }
    }
    const isOutdated = ({ name }: ParsedContext) =>
      this.backups.some(other => isTransformedBetween(backup, other, name))
    require(!isUsable(backup) ||
      lost.some(isOutdated) ||
      this.backups.some(isUsable), 'the last backup that was both intact and current')
  }
}

/** Returns whether two manifests are equal, or differ only in that one has fewer contexts and says so. A power loss can undo a reduction. */
function isSameBackup(a: Manifest, b: Manifest): boolean {
  if (a.contexts.length === b.contexts.length) return isDeepStrictEqual(a, b)
  if (a.contexts.length > b.contexts.length) return isSameBackup(b, a)
  const contexts = b.contexts.filter(
    ({ name }) => !a.gaps.some(gap => gap.context === name && a.removedContexts?.includes(name))
  )
  const { gaps, warnings, removedContexts } = a
  return isDeepStrictEqual(a, { ...b, contexts, gaps, warnings, removedContexts })
}

function isTransformedBetween(earlier: ParsedBackup, later: ParsedBackup, name: string): boolean {
  const [before, after] = [earlier, later].map(({ manifest }) => {
    const context = manifest.contexts.find(other => other.name === name)
    return (
      context && [
        context.checkpoint.transformations,
        context.segments.flatMap(({ summary }) => summary.version || [])
      ]
    )
  })
  return after !== undefined && !isDeepStrictEqual(before, after)
}

function isCurrentFor({ manifest, contexts }: ParsedBackup, group: number): boolean {
  const context = contexts.find(other => other.group === group)
  return context?.isIntact === true && manifest.gaps.every(gap => gap.context !== context.name)
}

function isUsable({ manifest, contexts }: ParsedBackup): boolean {
  return manifest.gaps!.length === 0 && contexts.every(({ isIntact }) => isIntact)
}
