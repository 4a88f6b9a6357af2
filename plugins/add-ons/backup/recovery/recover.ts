import { join } from 'node:path'
import {
  builtInSchema,
  type CopyOrigin,
  CopyWriter,
  type Cut,
  type LaterChanges,
  locateCut,
  renameCheckpoint,
  restoreTarget,
  scheduleFeature,
  transformationFeature,
  transformationsOf,
  writeNote
} from '../../../../src/eventstore/index.js'
import { type Clock, type Logger, reasonOf } from '../../../../src/kernel/index.js'
import type { TransactionRecord } from '../../../../src/storage/index.js'
import { continuesBackup, hasErasedSince, laterChangesOf } from './later-erasures.js'
import {
  type BackupOrigin,
  type LiveOrigin,
  type OriginDeps,
  openBackupOrigin,
  openLiveOrigin
} from './origins.js'
import type { RecoveryReport, RecoveryRequest, Transaction } from './schemas.js'

interface RecoveryDeps extends OriginDeps {
  readonly clock: Clock
  readonly log: Logger
  readonly progress: { copiedEvents: number }
  /** The properties of the source, if it exists in this cluster. */
  readonly properties: Readonly<Record<string, string>> | undefined
}

interface Plan {
  readonly origin: BackupOrigin | LiveOrigin
  readonly cut: Cut
  readonly later: LaterChanges | undefined
}

/** Copies a context up to a cut. The restored store appears atomically, and a failure leaves files only in `scratch`. */
export async function recover(request: RecoveryRequest, options: RecoveryDeps): Promise<RecoveryReport> {
  // The size of the keys is not known in advance, and the node goes on writing too.
  const deps = { ...options, pause: () => options.pause().then(() => checkDiskSpace(options, 0)) }
  const { context, ignoreErasures, untilMs = 0 } = request
  const backup =
    request.backup === undefined ? undefined : await openBackupOrigin(deps, request.backup, context)
  /** Why the copy may have content that its source has erased. */
  let doubt = ignoreErasures ? 'They were ignored on request' : undefined
  let live: LiveOrigin | undefined
  try {
    if (!ignoreErasures) live = await openLiveOrigin(deps, context)
  } catch (error) {
    if (backup === undefined) throw error
    doubt = reasonOf(error)
  }
  try {
    const origin = backup ?? live!
    let cut = await locateCut(origin, request)
    if (backup && live && !(await continuesBackup(live, backup, cut)))
      doubt = `The running context ${context} does not continue the history of this backup`
    const later = live && doubt === undefined ? await laterChangesOf(live, backup, cut) : undefined
    if (later?.mayLackChanges)
      doubt = `The events before token ${live!.firstToken} come from the backup alone, because retention has deleted them since`
    // The running context has also been given schedules after the end of the backup.
    if (backup && later?.supplies(scheduleFeature))
      cut = { ...cut, untilMs: Math.min(cut.untilMs, Math.max(backup.takenAtMs, cut.before.storedAtMs)) }
    await checkDiskSpace(deps, eventBytesOf(origin, cut))
    if (!request.dryRun) await writeCopy(request, { origin, cut, later }, deps)
    if (live && hasErasedMeanwhile(live)) doubt ??= `An erasure in ${context} went on during the recovery`
    const warnings: string[] = []
    if (doubt !== undefined)
      warnings.push(
        `The copy may lack later erasures and shreds. ${doubt}. Repeat them in the copy; see docs/how-to/forget-a-person.md.`
      )
    if (backup && cut.after === undefined && untilMs > backup.takenAtMs)
      warnings.push(
        `The backup ends before that time: it was taken at ${new Date(backup.takenAtMs).toISOString()}.`
      )
    if (origin.firstToken > 0)
      warnings.push(
        `The copy starts at token ${origin.firstToken}: retention has deleted the earlier events.`
      )
    return {
      dcb: origin.dcb,
      lastIncluded: describe(cut.before),
      ...(cut.after && { firstExcluded: describe(cut.after) }),
      excludedEvents: origin.checkpoint.segments.nextToken - cut.nextToken,
      hasAllErasures: doubt === undefined,
      warnings
    }
  } finally {
    await live?.close()
  }
}

function eventBytesOf({ segments }: CopyOrigin, cut: Cut): number {
  const sizes = segments.filter(({ segment }) => segment < cut.nextToken).map(({ fileLength }) => fileLength)
  // One more segment may be in the scratch directory.
  return sizes.reduce((a, b) => a + b) + sizes.reduce((a, b) => Math.max(a, b))
}

/** Throws unless the node keeps its reserve after `bytes` more have been written. */
async function checkDiskSpace({ fs, target }: RecoveryDeps, bytes: number): Promise<void> {
  const { events } = target.directories
  const needed = bytes + target.freeBytesMin
  const free = await fs.freeBytes(events)
  if (free < needed)
    throw new Error(
      `Not enough disk space in ${events}: ${free} bytes are free, and ${needed} are needed. Free up some space`
    )
}

async function writeCopy({ context, into }: RecoveryRequest, plan: Plan, deps: RecoveryDeps): Promise<void> {
  const { fs, scratch, target, clock } = deps
  const { events } = target.directories
  const location = { fs, directory: join(scratch, 'copy'), suffix: target.suffix }
  await new CopyWriter({
    ...deps,
    ...plan,
    ...location,
    features: builtInSchema().all,
    dcb: plan.origin.dcb,
    rename: checkpoint => renameCheckpoint(checkpoint, context, into)
  }).write()
  const properties = deps.properties ?? ('properties' in plan.origin ? plan.origin.properties : {})
  const source = { name: context, properties }
  await writeNote(location, { reason: 'restored', context: into, source, atMs: clock.now() })
  await fs.rename(location.directory, restoreTarget({ directory: events }, into))
  await fs.syncDirectory(events)
}

/** `myelin erase` goes on erasing snapshots until it requests its compaction. */
function hasErasedMeanwhile({ checkpoint, store }: LiveOrigin): boolean {
  const now = store.feature(transformationFeature).progress.saved
  return hasErasedSince(transformationsOf(checkpoint), now) || now.compactions < (now.neededCompactions ?? 0)
}

function describe({ firstToken, count, storedAtMs }: TransactionRecord): Transaction {
  return { firstToken, lastToken: firstToken + count - 1, storedAtMs }
}
