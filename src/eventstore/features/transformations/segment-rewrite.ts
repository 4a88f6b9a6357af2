import { join } from 'node:path'
import { type SegmentDirectory, StorageCorruptionError, type TokenRange } from '../../../storage/index.js'
import type { BackgroundServices, StateServices } from '../../core/feature.js'
import type { SegmentRewrite } from '../../core/ports.js'
import type { BacklogItem } from './backlog.js'
import { checkDiskSpace, rewrittenSegmentBytesMax } from './disk-space.js'
import type { Transformation } from './transformation.js'
import type { TransformationPoller } from './transformation-poller.js'
import type { TransformationStore } from './transformation-store.js'

/** The dependencies shared by the steps of the transformation worker. */
export interface TransformationWorkerDeps extends BackgroundServices {
  readonly context: Pick<StateServices, 'options' | 'segments' | 'manifest' | 'keySpace'>
  readonly stored: TransformationStore
  readonly waiter: TransformationPoller
}

/** Name of the temporary file that receives the rewritten segment. The file is in the context's directory. */
const TEMPORARY_FILE = 'rewritten.unfinished'

/** Rewrites each segment that does not yet contain the transformation's changes. The version in each file records the progress. */
export async function rewriteSegments(
  environment: TransformationWorkerDeps,
  item: BacklogItem
): Promise<void> {
  const { stored, context } = environment
  const { segments, options } = context
  const { transformation } = item
  const { from, to } = transformation.extent
  for (;;) {
    environment.waiter.throwIfStopped()
    const start = Math.max(item.rewrittenTo, segments.firstToken)
    const { changes } = await stored.changes(transformation, start, to)
    if (changes[0] === undefined) break
    const { token } = changes[0]
    if (token < segments.firstToken) continue
    const { firstToken: segment, nextToken, version } = segments.segmentOf(token)
    if (version >= transformation.number) item.rewrittenTo = nextToken
    else if (segments.retention.isOffloaded(segment)) await adoptSegment(environment, transformation, segment)
    else {
      await rewriteSegment(environment, transformation, segment).catch(async (error: unknown) => {
        if (!(error instanceof StorageCorruptionError)) throw error
        await segments.integrity.check(segment)
        if (!(await fetchRewritten(environment, transformation, segment))) throw error
      })
      const percent = Math.floor((100 * (Math.min(nextToken, to) - from)) / (to - from))
      options.log.info(
        { context: options.name, transformation: transformation.id, segment, percent },
        'rewrote an event segment'
      )
    }
  }
  // An earlier run may have stopped between a rename and its fsync.
  await options.fs.syncDirectory(options.directory)
  await context.manifest.update(segments)
  item.rewrittenTo = to
}

/** Deletes the temporary file of a segment rewrite, if it exists. */
export function removeTemporaryFile({ fs, directory }: SegmentDirectory): Promise<void> {
  return fs.remove(join(directory, TEMPORARY_FILE))
}

async function rewriteSegment(
  environment: TransformationWorkerDeps,
  transformation: Transformation,
  segment: number
): Promise<void> {
  const { context } = environment
  const { segments, options } = context
  const wasCorrupt = segments.integrity.isCorrupt(segment)
  await checkDiskSpace(options, rewrittenSegmentBytesMax(segments.segmentOf(segment), transformation))
  await withTemporaryFile(context, async path => {
    const replace = await segments.versions.rewrite(segment, {
      version: transformation.number,
      path,
      replacements: replacementLoader(environment, transformation)
    })
    await replaceWhenUnused(environment, replace)
  })
  // The new file inherits the corrupt events of the old one.
  if (wasCorrupt) await segments.integrity.check(segment)
}

/**
 * Fetches the rewritten segment from a peer, and returns false if no peer has it. This is needed if the local segment is too corrupt to
 * rewrite. Normal repair is impossible once the other replicas have rewritten their copies.
 */
async function fetchRewritten(
  environment: TransformationWorkerDeps,
  transformation: Transformation,
  segment: number
): Promise<boolean> {
  const { context, stored } = environment
  const { nextToken } = context.segments.segmentOf(segment)
  const rewrite = await describeRewrite(stored, transformation, [segment, nextToken])
  const { records: sources, summaries } = await environment.repairSources()
  const [expected] = await summaries(segment, nextToken, rewrite)
  if (expected === undefined || (expected.version ?? 0) < transformation.number) return false
  await withTemporaryFile(context, async path => {
    const { replace } = await context.segments.versions.rebuild({ expected, sources, path })
    await replaceWhenUnused(environment, replace)
  })
  return true
}

/**
 * Replaces a segment file once no backup or state transfer is running, because both need the files to stay unchanged. Holds the
 * checkpointer's lock, which prevents a backup or state transfer from starting during the replacement.
 */
function replaceWhenUnused(
  { waiter, checkpointer, isCopying }: TransformationWorkerDeps,
  replace: () => Promise<void>
): Promise<void> {
  return waiter.until("a backup or state transfer is copying this node's files", () =>
    checkpointer.runExclusive(async () => !isCopying() && replace().then(() => true))
  )
}

/**
 * Waits for an offloaded segment to be rewritten on the node that holds it, and adopts the new version. Returns early if retention fetches
 * or deletes the segment in the meantime.
 */
async function adoptSegment(
  { context, stored, waiter, repairSources }: TransformationWorkerDeps,
  transformation: Transformation,
  segment: number
): Promise<void> {
  const { segments } = context
  const { nextToken } = segments.segmentOf(segment)
  const rewrite = await describeRewrite(stored, transformation, [segment, nextToken])
  await waiter.until(`no SECONDARY has rewritten the events starting at token ${segment} yet`, async () => {
    const newer = (await (await repairSources()).summaries(segment, nextToken, rewrite)).find(
      summary => (summary.version ?? 0) >= transformation.number
    )
    if (newer === undefined) return !segments.retention.isOffloaded(segment)
    await withTemporaryFile(context, async path => {
      if (segments.retention.isOffloaded(segment)) await segments.versions.updateStub(newer, path)
    })
    return true
  })
}

async function describeRewrite(
  stored: TransformationStore,
  transformation: Transformation,
  [from, to]: TokenRange
): Promise<SegmentRewrite> {
  let lastChanged = from
  for (let start = from; start < to;) {
    const { changes, next } = await stored.changes(transformation, start, to)
    lastChanged = changes.at(-1)?.token ?? lastChanged
    start = next
  }
  return { versionMin: transformation.number, lastChanged }
}

/** Runs `work` with the path of the temporary file, while retention is paused. */
async function withTemporaryFile(
  { segments, options }: TransformationWorkerDeps['context'],
  work: (path: string) => Promise<void>
): Promise<void> {
  const release = segments.retention.hold()
  try {
    await segments.retention.idle()
    await work(join(options.directory, TEMPORARY_FILE))
  } finally {
    release()
    await removeTemporaryFile(options)
  }
}

/** Returns a function that loads the replacements for a token range. It keeps that range and at most one more page in memory. */
function replacementLoader({ stored, waiter }: TransformationWorkerDeps, transformation: Transformation) {
  const end = transformation.extent.to
  const events = new Map<number, Buffer>()
  let loadedTo = 0
  return async (from: number, to: number): Promise<ReadonlyMap<number, Buffer>> => {
    await waiter.throttle()
    for (const token of events.keys()) if (token < from) events.delete(token)
    while (loadedTo < Math.min(to, end)) {
      const { changes, next } = await stored.changes(transformation, Math.max(from, loadedTo), end)
      for (const { token, event } of changes) events.set(token, event)
      loadedTo = next
    }
    return events
  }
}
