import {
  firstTokenOfCheckpoint,
  formatRanges,
  mergeRanges,
  subtractRanges
} from '../../../../src/eventstore/index.js'
import type { TokenRange } from '../../../../src/storage/index.js'
import type { RetainedBackup } from '../backup-status.js'
import type { ContextManifest, SegmentFile } from '../manifest.js'
import type { Backup } from '../repository/backup-repository.js'
import { withoutContexts } from './reduce.js'
import type { RetentionPolicy } from './retention-policy.js'

export interface ContextInBackup {
  readonly backup: Backup
  readonly context: ContextManifest
}

/** Checks that require reading files. The planner runs them only when a decision depends on the result. */
export interface PruneChecks {
  isIntact(replica: ContextInBackup): Promise<boolean>
  /** Returns false if the histories differ, as after quorum-loss recovery or a disk rollback, or if they cannot be compared. */
  haveSameHistory(a: ContextInBackup, b: ContextInBackup): Promise<boolean>
}

export interface PruneOrder extends Pick<RetentionPolicy, 'pruneExpired'> {
  /** The directories of the backups that the policy does not retain. */
  readonly candidates: ReadonlySet<string>
}

export interface PrunePlan {
  /** The backups to remove, oldest first. */
  readonly remove: readonly Backup[]
  /** The other backups, newest first. One that is to be reduced has its new manifest. */
  readonly remaining: readonly Backup[]
  /** The remaining candidates. */
  readonly retained: readonly RetainedBackup[]
}

/**
 * Decides what happens to the candidates. Each loses the contexts whose content is intact in the remaining backups, and is
 * removed if none is left. `backups` is ordered newest first, starting with the new backup. Candidates are evaluated oldest first, so among
 * equivalent copies of a context, the newest is retained.
 */
export async function planPruning(
  backups: readonly Backup[],
  policy: PruneOrder,
  checks: PruneChecks
): Promise<PrunePlan> {
  const remove: Backup[] = []
  const retained: RetainedBackup[] = []
  const remaining = [...backups]
  for (let i = backups.length - 1; i > 0; i--) {
    const candidate = backups[i]!
    if (!policy.candidates.has(candidate.directory)) continue
    const mayVouch = (other: Backup) => canVouch(other, candidate, backups[0]!)
    const newer = backups.slice(0, i).filter(mayVouch)
    // Other nodes may prune a predecessor's backups at the same time. If each relies only on newer ones, they cannot all go.
    const older = remaining.slice(i + 1).filter(other => mayVouch(other) && haveSameOwner(other, backups[0]!))
    const { reasons, redundant } = await evaluate(candidate, newer, older, policy, checks)
    if (reasons.length === 0) {
      remove.push(...remaining.splice(i, 1))
      continue
    }
    const { directory, manifest } = candidate
    if (redundant.length > 0)
      remaining[i] = { ...candidate, manifest: withoutContexts(manifest, namesOf(redundant)) }
    const erased = remaining[i]!.manifest.contexts.filter(context => predatesErasure(context, newer))
    retained.push({ folder: directory, reasons, erasedContexts: namesOf(erased) })
  }
  return { remove, remaining, retained }
}

/** A node's own backups do not depend on a predecessor's, and sealed ones do not depend on what anyone could have written. */
function canVouch(witness: Backup, candidate: Backup, created: Backup): boolean {
  if (candidate.manifest.dataKeys !== undefined && witness.manifest.dataKeys === undefined) return false
  return haveSameOwner(witness, created) || !haveSameOwner(candidate, created)
}

function haveSameOwner(a: Backup, b: Backup): boolean {
  return a.manifest.owner === b.manifest.owner
}

/** Returns the reasons to retain a backup, and the contexts that none of these reasons needs. */
async function evaluate(
  candidate: Backup,
  newer: readonly Backup[],
  older: readonly Backup[],
  policy: PruneOrder,
  checks: PruneChecks
): Promise<{ reasons: string[]; redundant: ContextManifest[] }> {
  const reasons: string[] = []
  const redundant: ContextManifest[] = []
  const lastCurrent: string[] = []
  for (const replica of replicasOf(candidate)) {
    const { name, group } = replica.context
    // A context that was recreated under the same name has another group number. After a rollback it may not, but its history differs.
    const witnesses = [...newer, ...older].flatMap(other => replicaOf(other, group) ?? [])
    const expiredBefore = policy.pruneExpired
      ? firstTokenOfCheckpoint(replicaOf(newer[0]!, group)?.context.checkpoint)
      : 0
    const reason = await uniqueContent(replica, witnesses, expiredBefore, checks)
    if (reason !== undefined) reasons.push(reason)
    else if (isCurrentFor(candidate, name) && (await lacksCurrentCopy(newer, replica.context, checks)))
      lastCurrent.push(name)
    else redundant.push(replica.context)
  }
  // The last current backup restores the cluster in one step. That is worth its redundant contexts, but not their erased data.
  const hasErasedData = redundant.some(context => predatesErasure(context, newer))
  if (isCurrent(candidate) && !hasErasedData && !(await hasCurrent(newer, checks)))
    return { reasons: [...reasons, 'it is the last backup that was current'], redundant: [] }
  if (lastCurrent.length > 0)
    reasons.push(`it is the last backup that was current for ${lastCurrent.join(', ')}`)
  return { reasons, redundant }
}

/**
 * Returns whether one of the `newer` backups shows that content of a context was erased, shredded or transformed after this copy was taken.
 * Contexts are matched by name, because one that starts from a preserved store or a backup has the same events in another group.
 */
function predatesErasure(context: ContextManifest, newer: readonly Backup[]): boolean {
  const versions = new Map(context.segments.map(({ summary }) => [summary.segment, summary.version ?? 0]))
  // A member's files can lag behind its state, so the counters alone are not enough.
  const isRewritten = ({ summary: { segment, version = 0 } }: SegmentFile) =>
    version > (versions.get(segment) ?? version)
  return newer.some(({ manifest }) => {
    const later = manifest.contexts.find(({ name }) => name === context.name)
    return (
      later !== undefined && (erasureSteps(later) > erasureSteps(context) || later.segments.some(isRewritten))
    )
  })
}

/** Returns a number that grows with every erasure. Until all members record erasures, a shred shows only as a compaction. */
function erasureSteps({ checkpoint }: ContextManifest): number {
  const {
    version = 0,
    compactions = 0,
    erasures = 0
  } = (checkpoint.transformations ?? {}) as Record<string, number | undefined>
  return version + compactions + erasures
}

/** Describes the data that only `replica` holds. Returns undefined if other backups have all its events and an equal or newer state. */
async function uniqueContent(
  replica: ContextInBackup,
  witnesses: readonly ContextInBackup[],
  expiredBefore: number,
  checks: PruneChecks
): Promise<string | undefined> {
  const { name, position } = replica.context
  if (witnesses.length === 0)
    return `it is the last backup of ${name}, which was deleted or replaced, or is missing from later backups`
  let uncovered = subtractRanges([tokensOf(replica)], [[0, expiredBefore]])
  let hasState = false
  let caveat = ''
  for (const witness of witnesses) {
    const rest = subtractRanges(uncovered, [tokensOf(witness)])
    const addsState: boolean = !hasState && witness.context.position.index >= position.index
    if (!addsState && countOf(rest) === countOf(uncovered)) continue
    if (!(await checks.isIntact(witness)))
      caveat ||= ` (the context is corrupt in ${witness.backup.directory})`
    else if (!(await checks.haveSameHistory(replica, witness)))
      caveat ||= ` (${witness.backup.directory} has a different history)`
    else {
      uncovered = rest
      hasState ||= addsState
    }
  }
  if (uncovered.length > 0) return `no other backup has events ${formatRanges(uncovered)} of ${name}${caveat}`
  return hasState ? undefined : `it has the newest state of ${name}${caveat}`
}

async function hasCurrent(backups: readonly Backup[], checks: PruneChecks): Promise<boolean> {
  for (const backup of backups.filter(isCurrent)) {
    let isIntact = true
    for (const replica of replicasOf(backup)) isIntact &&= await checks.isIntact(replica)
    if (isIntact) return true
  }
  return false
}

/** Returns whether the newest of `backups` has a gap for a context, and none of them has a current and intact copy of it. */
async function lacksCurrentCopy(
  backups: readonly Backup[],
  { name, group }: ContextManifest,
  checks: PruneChecks
): Promise<boolean> {
  if (isCurrentFor(backups[0]!, name)) return false
  for (const backup of backups.filter(other => isCurrentFor(other, name))) {
    const replica = replicaOf(backup, group)
    if (replica && (await checks.isIntact(replica))) return false
  }
  return true
}

function isCurrentFor({ manifest }: Backup, name: string): boolean {
  return manifest.gaps.every(({ context }) => context !== name)
}

function isCurrent({ manifest }: Backup): boolean {
  return manifest.gaps.length === 0
}

function namesOf(contexts: readonly ContextManifest[]): string[] {
  return contexts.map(({ name }) => name)
}

function replicasOf(backup: Backup): ContextInBackup[] {
  return backup.manifest.contexts.map(context => ({ backup, context }))
}

function replicaOf(backup: Backup, group: number): ContextInBackup | undefined {
  const context = backup.manifest.contexts.find(other => other.group === group)
  return context && { backup, context }
}

/** Returns the token ranges that a group loses if `backups` are pruned to `remaining`: those with no intact copy left. Sorted ascending. */
export async function tokenRangesLostByPruning(
  group: number,
  backups: readonly Backup[],
  remaining: readonly Backup[],
  checks: Pick<PruneChecks, 'isIntact'>
): Promise<TokenRange[]> {
  const replicasIn = (list: readonly Backup[]) => list.flatMap(backup => replicaOf(backup, group) ?? [])
  const left = new Set(replicasIn(remaining).map(({ backup }) => backup.directory))
  const removed = replicasIn(backups).filter(({ backup }) => !left.has(backup.directory))
  let lost = mergeRanges(removed.map(tokensOf)).filter(([from, to]) => from < to)
  for (const witness of replicasIn(remaining)) {
    const rest = subtractRanges(lost, [tokensOf(witness)])
    if (countOf(rest) < countOf(lost) && (await checks.isIntact(witness))) lost = rest
  }
  return lost
}

function tokensOf({ context: { checkpoint } }: ContextInBackup): TokenRange {
  return [firstTokenOfCheckpoint(checkpoint), checkpoint.segments.nextToken]
}

function countOf(ranges: readonly TokenRange[]): number {
  return ranges.reduce((sum, [from, to]) => sum + to - from, 0)
}
