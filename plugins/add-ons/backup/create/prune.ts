import { join } from 'node:path'
import { BACKUP_SUFFIX, firstTokenOfCheckpoint, formatRanges } from '../../../../src/eventstore/index.js'
import { reasonOf } from '../../../../src/kernel/index.js'
import type { BackupReport, RetainedBackup } from '../backup-status.js'
import type { ThrottleHook } from '../files.js'
import { headerOf } from '../header.js'
import { CONTEXTS_DIRECTORY, contextDirectoriesOf } from '../manifest.js'
import { type Backup, type BackupRepository, skipUnreadable } from '../repository/backup-repository.js'
import { isUrl } from '../repository/locations.js'
import { openBackup } from '../verify.js'
import { type ListedBackup, listSiblings } from './earlier-backups.js'
import { findPredecessors } from './predecessors.js'
import { FileChecks } from './prune-checks.js'
import { type PruneChecks, type PrunePlan, planPruning, tokenRangesLostByPruning } from './prune-plan.js'
import { findLeftovers, reduceBackup } from './reduce.js'
import { type RetentionPolicy, selectRetained } from './retention-policy.js'

export type PruneResult = Pick<BackupReport, 'removed' | 'reduced' | 'kept' | 'pruningFailure' | 'warnings'>

export interface PruneOptions extends RetentionPolicy {
  readonly pause: ThrottleHook
  /** What the previous run has retained, if that may stand without another look. The backups of predecessors are then left alone too. */
  readonly settled?: readonly RetainedBackup[] | undefined
}

const REASONS_MAX = 5

/**
 * Removes the sibling backups that the policy does not retain, and those that were interrupted. One that holds data that no other backup has
 * stays, but is reduced to the contexts with that data, so that it does not preserve what has been erased from the others.
 */
export async function prune(created: Backup, options: PruneOptions): Promise<PruneResult> {
  const { repository, directory, manifest } = created
  const { owner } = manifest
  const { own, others, interrupted } = await listSiblings(repository, directory, owner)
  const predecessors = options.settled ? [] : await findPredecessors(created, others)
  const listed = [{ directory, header: headerOf(manifest) }, ...own, ...predecessors]
  const settled =
    options.settled?.filter(({ folder }) => [...own, ...others].some(other => other.directory === folder)) ??
    []
  const staying = new Set([...selectRetained(listed, options), ...settled.map(({ folder }) => folder)])
  const candidates = new Set(listed.map(({ directory }) => directory).filter(other => !staying.has(other)))
  const checks = new FileChecks(created, options.pause)
  const planWith = async (others: readonly ListedBackup[]) => {
    const backups = [created, ...(await openAll(repository, others))]
    return { backups, ...(await planPruning(backups, { ...options, candidates }, checks)) }
  }
  // Usually the new backup alone covers the candidates, and no other manifest has to be read.
  const needsAll =
    interrupted.length > 0 || (!options.settled && listed.some(({ header }) => header.removedContexts))
  const quick = needsAll
    ? undefined
    : await planWith(listed.filter(({ directory }) => candidates.has(directory)))
  const plan = quick && isCoveredBy(created, quick) ? quick : await planWith(listed.slice(1))
  const { backups, remove, remaining, retained } = plan
  const kept = [...settled, ...retained]
  const removed: string[] = []
  const reduced: { folder: string; contexts: readonly string[] }[] = []
  const failures: string[] = []
  const attempt = (what: string, work: () => Promise<void>) =>
    work().catch((error: unknown) => void failures.push(`Failed to remove ${what}: ${reasonOf(error)}`))
  const discard = (directory: string) =>
    attempt(`the older backup ${directory}`, async () => {
      await repository.remove(directory, owner)
      removed.push(directory)
    })
  const reduce = (folder: string, contexts: readonly string[], work: () => Promise<void>) =>
    attempt(`${contexts.join(', ')} from the older backup ${folder}`, async () => {
      await work()
      reduced.push({ folder, contexts })
    })

  const toReduce: Backup[] = []
  // A backup that the plan leaves as it is has leftovers if an earlier run was interrupted.
  for (const backup of remaining.filter(({ manifest }) => manifest.removedContexts))
    if (!backups.includes(backup) || (await findLeftovers(backup)).length > 0) toReduce.push(backup)
  const alter = async () => {
    for (const { directory } of remove) await discard(directory)
    for (const backup of toReduce)
      await reduce(backup.directory, backup.manifest.removedContexts!, () => reduceBackup(backup))
  }
  const altered = [...remove, ...toReduce].map(({ directory }) => directory)
  await attempt('unused blocks', () => repository.altering?.(altered, true, alter) ?? alter())
  for (const directory of interrupted) {
    const { reasons, redundant } = await evaluateInterrupted(repository, directory, remaining)
    if (reasons.length > 0) kept.push({ folder: directory, reasons })
    if (reasons.length === 0) await discard(directory)
    else if (redundant.length > 0)
      await reduce(directory, redundant, async () => repository.removeContexts?.(directory, redundant))
  }
  const expired = options.pruneExpired ? await describeExpired(backups, remaining, checks) : []
  const warnings = [...kept.map(describeRetained), ...failures, ...expired]
  return { removed, reduced, kept, ...(failures[0] && { pruningFailure: failures[0] }), warnings }
}

/** Skips a backup that has become unreadable since it was listed. */
async function openAll(repository: BackupRepository, listed: readonly ListedBackup[]): Promise<Backup[]> {
  const backups: Backup[] = []
  for (const { directory } of listed) {
    const backup = await openBackup(repository, directory).catch(skipUnreadable)
    if (backup !== undefined) backups.push(backup)
  }
  return backups
}

/** Returns whether a plan removes all its candidates, and none of them has events that retention has deleted since. */
function isCoveredBy({ manifest }: Backup, { remove, retained }: PrunePlan): boolean {
  const firstTokens = new Map(
    manifest.contexts.map(({ group, checkpoint }) => [group, firstTokenOfCheckpoint(checkpoint)])
  )
  const contexts = remove.flatMap(backup => backup.manifest.contexts)
  return (
    retained.length === 0 &&
    contexts.every(({ group, checkpoint }) => firstTokenOfCheckpoint(checkpoint) >= firstTokens.get(group)!)
  )
}

/**
 * Returns the reasons to retain an interrupted backup, and the context directories that none of them needs. Such a backup cannot be
 * restored, but may hold the last copy of event files.
 */
async function evaluateInterrupted(
  repository: BackupRepository,
  directory: string,
  remaining: readonly Backup[]
): Promise<{ reasons: string[]; redundant: string[] }> {
  const saved = new Set(remaining.flatMap(({ manifest }) => contextDirectoriesOf(manifest)))
  const reasons: string[] = []
  const redundant: string[] = []
  for (const name of await repository.list(join(directory, CONTEXTS_DIRECTORY))) {
    const files = saved.has(name) ? [] : await repository.list(join(directory, CONTEXTS_DIRECTORY, name))
    if (files.some(file => file.endsWith(BACKUP_SUFFIX)))
      reasons.push(`it has event files of ${name}, which no complete backup holds`)
    else redundant.push(name)
  }
  return { reasons, redundant }
}

/** Returns the message for the operator that says why a backup was retained, and whether it is known to predate an erasure. */
export function describeRetained({
  folder: directory,
  reasons,
  erasedContexts = []
}: RetainedBackup): string {
  const more = reasons.length > REASONS_MAX ? [`${reasons.length - REASONS_MAX} more reasons`] : []
  const because = [...reasons.slice(0, REASONS_MAX), ...more].join('; ')
  const erasure =
    erasedContexts.length > 0
      ? `It predates an erasure in ${erasedContexts.join(', ')}, and MAY STILL HOLD THE ERASED DATA.`
      : 'Later erasures do not reach it.'
  const advice = isUrl(directory)
    ? 'To free the space, restore it or copy the whole prefix, and then run myelin backup delete.'
    : 'To free the space, move that directory to other storage.'
  return `The older backup ${directory} was retained because ${because}. ${erasure} It may be the only copy of the data that it is retained for. ${advice}`
}

async function describeExpired(
  backups: readonly Backup[],
  remaining: readonly Backup[],
  checks: PruneChecks
): Promise<string[]> {
  const warnings: string[] = []
  for (const { name, group } of remaining[0]!.manifest.contexts) {
    const lost = await tokenRangesLostByPruning(group, backups, remaining, checks)
    if (lost.length > 0)
      warnings.push(
        `Events ${formatRanges(lost)} of ${name} are no longer in any backup: retention had deleted them.`
      )
  }
  return warnings
}
