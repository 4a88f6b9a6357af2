import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { haveSameTermStarts } from '../../../../src/consensus/index.js'
import { BACKUP_SUFFIX, findPlaceholderTokens, formatRanges } from '../../../../src/eventstore/index.js'
import { reasonOf } from '../../../../src/kernel/index.js'
import { verifySegmentChunks } from '../../../../src/storage/index.js'
import type { BackupReport, RetainedBackup } from '../backup-status.js'
import { drain, type ThrottleHook, throttleChunks } from '../files.js'
import {
  type BackupFile,
  CONTEXTS_DIRECTORY,
  contextDirectoriesOf,
  contextFiles,
  type SegmentFile
} from '../manifest.js'
import {
  type Backup,
  type BackupRepository,
  fileProblem,
  skipUnreadable
} from '../repository/backup-repository.js'
import { isUrl } from '../repository/locations.js'
import { readEarlierBackups } from './earlier-backups.js'
import {
  type ContextInBackup,
  type PruneChecks,
  type PrunePolicy,
  planPruning,
  tokenRangesLostByPruning
} from './prune-plan.js'
import { findLeftovers, reduceBackup } from './reduce.js'

export type PruneResult = Pick<BackupReport, 'removed' | 'reduced' | 'kept' | 'pruningFailure' | 'warnings'>

const REASONS_MAX = 5

/**
 * Removes sibling backups that exceed `keep` or were interrupted. One that holds data that no other backup has is retained, but is reduced to
 * the contexts with that data, so that it does not preserve what has been erased from the others.
 */
export async function prune(created: Backup, policy: PrunePolicy, pause: ThrottleHook): Promise<PruneResult> {
  const { repository } = created
  const { owner } = created.manifest
  const complete: Backup[] = []
  const interrupted: string[] = []
  for await (const { directory, manifest } of readEarlierBackups(repository, created.directory, owner))
    if (manifest === undefined) interrupted.push(directory)
    else complete.push({ repository, directory, manifest })
  const backups = [created, ...complete.sort((a, b) => b.manifest.takenAtMs - a.manifest.takenAtMs)]
  const checks = new FileReplicaChecks(created, pause)
  const { remove, remaining, retained } = await planPruning(backups, policy, checks)
  const kept = [...retained]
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

  for (const { directory } of remove) await discard(directory)
  for (const backup of remaining) {
    const { removedContexts } = backup.manifest
    // A backup that the plan leaves as it is has leftovers if an earlier run was interrupted.
    if (removedContexts && (!backups.includes(backup) || (await findLeftovers(backup)).length > 0))
      await reduce(backup.directory, removedContexts, () => reduceBackup(backup))
  }
  for (const directory of interrupted) {
    const { reasons, redundant } = await evaluateInterrupted(repository, directory, remaining)
    if (reasons.length > 0) kept.push({ folder: directory, reasons })
    if (reasons.length === 0) await discard(directory)
    else if (redundant.length > 0)
      await reduce(directory, redundant, async () => repository.removeContexts?.(directory, redundant))
  }
  const expired = policy.pruneExpired ? await describeExpired(backups, remaining, checks) : []
  const warnings = [...kept.map(describeRetained), ...failures, ...expired]
  return { removed, reduced, kept, ...(failures[0] && { pruningFailure: failures[0] }), warnings }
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
    ? 'Its data is shared, so before you delete it, restore it or copy the whole prefix.'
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

class FileReplicaChecks implements PruneChecks {
  /** The results so far, by `#identityOf`. */
  readonly #isIntact = new Map<string, boolean>()

  /** The new backup, `created`, is assumed to be intact, because its files were verified as they were written or shared. */
  constructor(
    private readonly created: Backup,
    private readonly pause: ThrottleHook
  ) {
    for (const file of created.manifest.contexts.flatMap(contextFiles))
      this.#isIntact.set(this.#identityOf(created.directory, file), true)
  }

  async isIntact({ directory, context }: ContextInBackup): Promise<boolean> {
    for (const file of contextFiles(context)) {
      const identity = this.#identityOf(directory, file)
      if (!this.#isIntact.has(identity))
        this.#isIntact.set(
          identity,
          (await drain(this.#read(directory, file)).catch(fileProblem)) === undefined
        )
      if (!this.#isIntact.get(identity)) return false
    }
    return true
  }

  /**
   * Compares each pair of segments that start at the same token. If a transformation has rewritten one segment of a pair, only the
   * transaction metadata can be compared. If the pairs do not cover the end of the shorter history, the logs must match instead.
   */
  async haveSameHistory(a: ContextInBackup, b: ContextInBackup): Promise<boolean> {
    const counterparts = new Map(b.context.segments.map(file => [file.summary.segment, file]))
    let comparedBefore = 0
    for (const file of a.context.segments) {
      const other = counterparts.get(file.summary.segment)
      if (other === undefined) continue
      const before = Math.min(file.summary.nextToken, other.summary.nextToken)
      if (before > file.summary.segment) comparedBefore = before
      if (other.summary.version !== file.summary.version) {
        const ours = await this.#transactionDigest(a.directory, file, before)
        if (ours === undefined || ours !== (await this.#transactionDigest(b.directory, other, before)))
          return false
        continue
      }
      const isSame = await (file.bytes <= other.bytes
        ? this.#isPrefix(file, other, b.directory)
        : this.#isPrefix(other, file, a.directory))
      if (!isSame) return false
    }
    const end = Math.min(a.context.checkpoint.segments.nextToken, b.context.checkpoint.segments.nextToken)
    return comparedBefore >= end || haveSameTermStarts(a.context.position, b.context.position)
  }

  /**
   * Hashes the data that transformations never change: the log position of each transaction, and the tokens of placeholders for lost
   * events. Returns undefined if the file cannot be read.
   */
  async #transactionDigest(
    directory: string,
    file: SegmentFile,
    before: number
  ): Promise<string | undefined> {
    const hash = createHash('sha256')
    try {
      await verifySegmentChunks(file.path, this.#read(directory, file), file.summary, record => {
        const { firstToken, count, logIndex, logTerm, storedAtMs } = record
        if (firstToken < before)
          hash.update(
            JSON.stringify([firstToken, count, logIndex, logTerm, storedAtMs, findPlaceholderTokens(record)])
          )
      })
    } catch (error) {
      return skipUnreadable(error)
    }
    return hash.digest('hex')
  }

  /** Returns whether `shorter` is a prefix of `longer`. This is true for any two copies of a segment, because segments are append-only. */
  async #isPrefix(shorter: SegmentFile, longer: SegmentFile, directory: string): Promise<boolean> {
    if (shorter.bytes === longer.bytes) return shorter.sha256 === longer.sha256
    const hash = createHash('sha256')
    let left = shorter.bytes
    try {
      for await (const chunk of this.#read(directory, longer)) {
        hash.update(chunk.subarray(0, left))
        left -= chunk.length
        if (left <= 0) break
      }
    } catch (error) {
      skipUnreadable(error)
    }
    return hash.digest('hex') === shorter.sha256
  }

  #read(directory: string, file: BackupFile): AsyncIterable<Buffer> {
    const { repository, manifest } = this.created
    return throttleChunks(repository.read(directory, manifest.owner, file), this.pause)
  }

  /** Files with the same identity are stored once. */
  #identityOf(directory: string, { path, sha256 }: BackupFile): string {
    return this.created.repository.isRemote ? sha256 : join(directory, path)
  }
}
