import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { BackedUpMetadata } from '../../../../src/cluster/index.js'
import { haveSameTermStarts } from '../../../../src/consensus/index.js'
import { findPlaceholderTokens } from '../../../../src/eventstore/index.js'
import { isSameSegment, verifySegmentChunks } from '../../../../src/storage/index.js'
import { drain, fileProblem, type ThrottleHook, throttleChunks } from '../files.js'
import { clusterOf } from '../header.js'
import { type BackupFile, essentialFiles, type SegmentFile } from '../manifest.js'
import { type Backup, skipUnreadable } from '../repository/backup-repository.js'
import { parseBlock } from '../repository/block-pool.js'
import type { ContextInBackup, PruneChecks } from './prune-plan.js'

/** Answers the questions of the planner by reading files. */
export class FileChecks implements PruneChecks {
  /** The results so far, by `partsOf`. */
  readonly #isIntact = new Map<string, boolean>()

  constructor(
    private readonly created: Backup,
    private readonly pause: ThrottleHook
  ) {}

  /** The new backup is assumed to be intact, because its files were verified as they were written or shared. */
  async isIntact({ backup, context }: ContextInBackup): Promise<boolean> {
    const { created } = this
    if (backup.directory === created.directory) return true
    if (this.#isIntact.size === 0)
      for (const file of created.manifest.contexts.flatMap(essentialFiles))
        for (const { identity } of partsOf(created, file)) this.#isIntact.set(identity, true)
    for (const { identity, part } of essentialFiles(context).flatMap(file => partsOf(backup, file))) {
      if (!this.#isIntact.has(identity))
        this.#isIntact.set(identity, (await drain(this.#read(backup, part)).catch(fileProblem)) === undefined)
      if (!this.#isIntact.get(identity)) return false
    }
    return true
  }

  /**
   * Compares each pair of segments that start at the same token. If a transformation has rewritten one segment of a pair, only the
   * transaction metadata can be compared. If the pairs do not cover the end of the shorter history, the logs must match instead.
   */
  async haveSameHistory(a: ContextInBackup, b: ContextInBackup): Promise<boolean> {
    // Two clusters give the same ids to different contexts, and each goes on counting from the log index at which they parted.
    if (clusterOf(a.backup.manifest) !== clusterOf(b.backup.manifest) && !isContinuedBy(a, b)) return false
    const counterparts = new Map(b.context.segments.map(file => [file.summary.segment, file]))
    let comparedBefore = 0
    for (const file of a.context.segments) {
      const other = counterparts.get(file.summary.segment)
      if (other === undefined) continue
      const before = Math.min(file.summary.nextToken, other.summary.nextToken)
      if (before > file.summary.segment) comparedBefore = before
      if (other.summary.version !== file.summary.version) {
        const ours = await this.#transactionDigest(a.backup, file, before)
        if (ours === undefined || ours !== (await this.#transactionDigest(b.backup, other, before)))
          return false
        continue
      }
      const isSame = await (file.bytes <= other.bytes
        ? this.#isPrefix(file, other, a.backup, b.backup)
        : this.#isPrefix(other, file, b.backup, a.backup))
      if (!isSame) return false
    }
    const end = Math.min(a.context.checkpoint.segments.nextToken, b.context.checkpoint.segments.nextToken)
    return comparedBefore >= end || haveSameTermStarts(a.context.position, b.context.position)
  }

  /**
   * Hashes the data that transformations never change: the log position of each transaction, and the tokens of placeholders for lost
   * events. Returns undefined if the file cannot be read.
   */
  async #transactionDigest(backup: Backup, file: SegmentFile, before: number): Promise<string | undefined> {
    const hash = createHash('sha256')
    try {
      await verifySegmentChunks(file.path, this.#read(backup, file), file.summary, record => {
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
  async #isPrefix(shorter: SegmentFile, longer: SegmentFile, of: Backup, backup: Backup): Promise<boolean> {
    // The hashes of a file differ between the formats.
    if (hasBlocks(of) !== hasBlocks(backup) && shorter.bytes === longer.bytes)
      return isSameSegment(shorter.summary, longer.summary)
    const expected = partsOf(of, shorter).map(({ part }) => part)
    const parts = partsOf(backup, longer).map(({ part }) => part)
    const differing = expected.findIndex(({ sha256 }, i) => sha256 !== parts[i]?.sha256)
    if (differing < 0 || expected[differing]!.bytes === parts[differing]!.bytes) return differing < 0
    let hash = createHash('sha256')
    let [next, left] = [differing, expected[differing]!.bytes]
    try {
      for (const part of parts.slice(differing)) {
        for await (let chunk of this.#read(backup, part)) {
          while (chunk.length >= left) {
            if (hash.update(chunk.subarray(0, left)).digest('hex') !== expected[next]!.sha256) return false
            if (++next === expected.length) return true
            ;[chunk, left, hash] = [chunk.subarray(left), expected[next]!.bytes, createHash('sha256')]
          }
          hash.update(chunk)
          left -= chunk.length
        }
      }
    } catch (error) {
      skipUnreadable(error)
    }
    return false
  }

  #read(backup: Backup, file: BackupFile): AsyncIterable<Buffer> {
    return throttleChunks(backup.repository.read(backup, file), this.pause)
  }
}

function hasBlocks({ repository, manifest }: Backup): boolean {
  return repository.isRemote && manifest.format > 1
}

/** Divides a file into the smallest parts that can be read and verified alone. Parts with the same identity are stored once. */
function partsOf(backup: Backup, file: BackupFile): { identity: string; part: BackupFile }[] {
  const { repository, directory, manifest } = backup
  if (!repository.isRemote) return [{ identity: join(directory, file.path), part: file }]
  if (!hasBlocks(backup)) return [{ identity: `${manifest.owner} ${file.sha256}`, part: file }]
  return (file.blocks ?? []).map(ref => ({
    identity: `${manifest.owner} ${ref}`,
    part: { path: file.path, ...parseBlock(ref), blocks: [ref] }
  }))
}

/** Returns whether a context in another cluster is the same one, and has the log of `earlier`, as it does after a restore. */
function isContinuedBy(earlier: ContextInBackup, later: ContextInBackup): boolean {
  const [ours, theirs] = [earlier, later].map(
    ({ backup, context }) =>
      new BackedUpMetadata(backup.manifest.admin).state.contexts.find(({ group }) => group === context.group)
        ?.uid
  )
  return ours === theirs && haveSameTermStarts(earlier.context.position, later.context.position)
}
