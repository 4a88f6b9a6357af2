import { join } from 'node:path'
import { REPLACEMENT_FILE, type SegmentSummary } from '../../../storage/index.js'
import type { ContextState } from '../context-state.js'
import { placeholdersIn } from './placeholders.js'
import type { RepairSources } from './replica-files.js'

/**
 * A stub names its segment by checksum, so nobody can serve it once the members with the file have given up one of its events. This makes
 * the stub stand for their new file. Returns false, and changes nothing, unless the old file is gone and the new one has placeholders: a
 * file that differs for another reason may have erased content, or another history.
 */
export async function adoptLoss(
  state: ContextState,
  segment: number,
  { summaries }: RepairSources
): Promise<boolean> {
  const { segments, manifest, options } = state
  const findStub = () => segments.retention.offloaded.find(stub => stub.segment === segment)
  const stub = findStub()
  // A transformation adopts the files of other members itself.
  if (stub === undefined || state.isRewritingSegments) return false
  const copies = await summaries(segment, stub.nextToken)
  if (copies.some(({ recordsCrc }) => recordsCrc === stub.recordsCrc)) return false
  const [newest] = copies
  if (newest === undefined || (newest.version ?? 0) < (stub.version ?? 0)) return false
  if (!(await hasPlaceholders(state, newest))) return false
  let isAdopted = false
  await segments.retention.runExclusive(async () => {
    if (findStub()?.recordsCrc !== stub.recordsCrc) return
    await state.eventsLost(segment)
    const path = join(options.directory, REPLACEMENT_FILE)
    await manifest.exchange(segments, newest, () => segments.versions.adopt(newest, path))
    isAdopted = true
  })
  return isAdopted
}

async function hasPlaceholders({ segments }: ContextState, copy: SegmentSummary): Promise<boolean> {
  let isFound = false
  await segments.versions.scanRemote(copy, record => {
    isFound ||= placeholdersIn(record).length > 0
  })
  return isFound
}
