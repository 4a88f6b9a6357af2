import { join } from 'node:path'
import { REPLACEMENT_FILE, type SegmentSummary } from '../../../storage/index.js'
import type { ContextState } from '../../core/context-state.js'
import type { RepairSources } from '../../core/repair-sources.js'
import { findPlaceholderTokens } from './placeholders.js'

/**
 * Updates a stub after the members that hold the full segment have replaced lost events with placeholders. A stub identifies its segment by
 * checksum, so reads through an outdated stub would fail on every member. The stub is updated only if the old file is gone and the new file
 * has placeholders. A file that differs for any other reason may hold erased content or a different history. Returns whether the stub was
 * updated.
 */
export async function updateOutdatedStub(
  state: ContextState,
  segment: number,
  { summaries }: RepairSources
): Promise<boolean> {
  const { segments, manifest, options } = state
  const findStub = () => segments.retention.offloaded.find(stub => stub.segment === segment)
  const stub = findStub()
  // A transformation in progress updates the stubs itself.
  if (stub === undefined || state.isRewritingSegments) return false
  const remote = await summaries(segment, stub.nextToken)
  if (remote.some(({ recordsCrc }) => recordsCrc === stub.recordsCrc)) return false
  const [newest] = remote
  if (newest === undefined || (newest.version ?? 0) < (stub.version ?? 0)) return false
  if (!(await hasPlaceholders(state, newest))) return false
  let isAdopted = false
  await segments.retention.runExclusive(async () => {
    if (findStub()?.recordsCrc !== stub.recordsCrc) return
    await state.eventsLost(segment)
    const path = join(options.directory, REPLACEMENT_FILE)
    await manifest.replaceSegment(segments, newest, () => segments.versions.updateStub(newest, path))
    isAdopted = true
  })
  return isAdopted
}

async function hasPlaceholders({ segments }: ContextState, summary: SegmentSummary): Promise<boolean> {
  let isFound = false
  await segments.versions.scanRemote(summary, record => {
    isFound ||= findPlaceholderTokens(record).length > 0
  })
  return isFound
}
