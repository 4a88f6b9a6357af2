import {
  decodeTransactionId,
  FRAME_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  type RecordSource,
  readIntactEvents,
  StorageCorruptionError,
  type TokenRange
} from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import { isPlaceholder } from './placeholders.js'
import { NO_SOURCES, type RepairSources, type ReplicaFiles } from './replica-files.js'
import { formatRanges, intersectRanges, joinRanges, subtractRanges } from './token-ranges.js'

// A file with placeholders cannot have the checksum of its manifest entry. So nothing proves its other records right, and these repairs
// must choose their sources: none from another history, and none with erased content (ADR 28).

/** A record header, and enough of the first event to recognise a placeholder. */
const HEAD_BYTES = 256
const FIRST_EVENT_AT = RECORD_HEADER_BYTES + FRAME_HEADER_BYTES
/** A file may have thousands of gaps, and each comparison is a call to another node. The later ones say the most. */
const ENDS_MAX = 16

/** Repairs a file. If only deleted events are intact nowhere, placeholders take their place, which needs no operator. */
export async function repairSegment(
  replica: ReplicaFiles,
  segment: number,
  sources: RepairSources
): Promise<void> {
  try {
    await replica.repair(segment, sources)
  } catch (error) {
    if (!(error instanceof StorageCorruptionError) || segment >= replica.firstToken) throw error
    await restoreRemaining(replica, segment, sources)
  }
}

/**
 * Writes the file of a partly deleted segment from its remaining events. Members with other segment bounds have removed the deleted ones.
 * Throws a StorageCorruptionError, and changes nothing, unless each remaining event is intact somewhere.
 */
export async function restoreRemaining(
  replica: ReplicaFiles,
  segment: number,
  sources: RepairSources
): Promise<void> {
  const version = replica.expected(segment)?.version ?? 0
  const usable: RecordSource[] = []
  // The events of a later version have other lengths, so they would not be where the indexes expect them.
  for (const source of await chooseSources({ replica, segment }, sources))
    if (!(await hasVersion(source, { replica, segment }, version + 1))) usable.push(source)
  await replica.giveUp(segment, { sources: usable, scope: 'deleted' })
}

/** Gives up the events of a segment that are intact nowhere, and returns their tokens. Refuses where a source is in doubt. */
export async function acceptLossIn(
  replica: ReplicaFiles,
  segment: number,
  sources: RepairSources
): Promise<TokenRange[]> {
  const complete = { ...sources, records: sources.records.map(source => completeOnly(source, sources)) }
  const stubs = await sources.stubs([segment, replica.expected(segment)?.nextToken ?? segment])
  const chosen = await chooseSources({ replica, segment }, complete)
  return replica.giveUp(segment, { sources: chosen, scope: 'any', stubs })
}

/** The corrupt events of a segment that `acceptLossIn` would take from these local sources. None if they contradict the replica. */
export async function suppliedBy(
  records: readonly RecordSource[],
  replica: ReplicaFiles,
  segment: number
): Promise<TokenRange[]> {
  const corrupt = replica.corrupt.find(one => one.segment === segment)?.ranges ?? []
  if (corrupt.length === 0) return []
  const { nextToken = corrupt.at(-1)![1] } = replica.expected(segment) ?? {}
  const chosen = await chooseSources({ replica, segment }, { ...NO_SOURCES, records }).catch(
    (error: unknown) => {
      if (error instanceof ServerError) return []
      throw error
    }
  )
  const intact: TokenRange[] = []
  for (const source of chosen)
    for (const from of new Set([segment, Math.max(segment, replica.firstToken)]))
      for await (const { firstToken, count } of readIntactEvents(source, [from, nextToken]))
        intact.push([firstToken, firstToken + count])
  return intersectRanges(corrupt, joinRanges(intact))
}

/** Throws unless the named sources have each corrupt event that a folder on any member has had. */
export async function requireSupplies(replica: ReplicaFiles, sources: RepairSources): Promise<void> {
  if (replica.corrupt.length === 0) return
  const supplies = await sources.supplies()
  requireAllMembers(sources)
  if (supplies.size === 0) return
  const named = sources.records.filter(({ origin }) => origin === 'named')
  const lacking: TokenRange[] = []
  for (const { segment, ranges } of replica.corrupt)
    lacking.push(...subtractRanges(ranges, await suppliedBy(named, replica, segment)))
  for (const [node, { folders, ranges }] of supplies) {
    const needless = intersectRanges(lacking, ranges)
    if (needless.length > 0)
      throw new ServerError(
        'AXONIQ-7000',
        `The loss is not accepted, because the tokens ${formatRanges(needless)} were in ${folders.join(', ')} on ${node}. Send this command to ${node} while that is in place, or name a copy with --from. If it is gone for good, send the command to ${node} with --forget-folders`
      )
  }
}

interface Place {
  readonly replica: ReplicaFiles
  readonly segment: number
}

/** Spare directories may hold another history, so they count only if an operator names them. Throws if a source contradicts the replica. */
async function chooseSources(place: Place, sources: RepairSources): Promise<RecordSource[]> {
  await sources.excludeForked()
  const version = place.replica.expected(place.segment)?.version ?? 0
  const chosen: RecordSource[] = []
  for (const source of sources.records.filter(({ origin }) => origin !== 'spare')) {
    if (version > 0 && !(await hasVersion(source, place, version))) continue
    const token = await findContradiction(source, place)
    if (token !== undefined) throw contradicted(source, place, token)
    chosen.push(source)
  }
  return chosen
}

function contradicted({ origin }: RecordSource, { segment }: Place, token: number): ServerError {
  const [who, remedy] =
    origin === 'named'
      ? ['the folder', 'Name a backup of this context, or none']
      : ['a member', 'See "myelin status"']
  return new ServerError(
    'AXONIQ-9000',
    `Nothing was changed, because ${who} has another transaction at token ${token} than this replica. ${remedy}. If event file ${segment} of this replica is the wrong one, move it away`
  )
}

/** True if the source has the segment, or its remaining events, in this version or a later one. */
async function hasVersion(
  source: RecordSource,
  { replica, segment }: Place,
  version: number
): Promise<boolean> {
  const { nextToken = segment } = replica.expected(segment) ?? {}
  for (const from of new Set([segment, Math.max(segment, replica.firstToken)]))
    if ((await source.shifts({ segment: from, nextToken, version })).length > 0) return true
  return false
}

/**
 * Compares the transactions around the corrupt ones, and returns a token at which the source has another. Two stores with the same
 * transaction after a gap had the same ones in it (Raft §5.3). Where only one of them has a valid header, nothing is known.
 */
async function findContradiction(
  source: RecordSource,
  { replica, segment }: Place
): Promise<number | undefined> {
  const ends = replica.corrupt.find(one => one.segment === segment)?.ranges.map(([, to]) => to) ?? []
  const tokens = [
    replica.firstToken,
    segment,
    ...ends.slice(-ENDS_MAX),
    replica.expected(segment)?.nextToken ?? segment
  ]
  for (const token of new Set(tokens)) {
    const own = await transactionAt(replica.source, token)
    if (own !== undefined && own !== ((await transactionAt(source, token)) ?? own)) return token
  }
  return undefined
}

/** A record of placeholders may stand for several transactions, and so names none. */
async function transactionAt(source: RecordSource, token: number): Promise<string | undefined> {
  const head = await source.records(token, 0, HEAD_BYTES)
  return isPlaceholder(head.subarray(FIRST_EVENT_AT), token) ? undefined : decodeTransactionId(head)
}

/** A source that ends the work as soon as a member turns out to be unavailable. */
function completeOnly(source: RecordSource, sources: RepairSources): RecordSource {
  const checked = (bytes: Buffer) => {
    requireAllMembers(sources)
    return bytes
  }
  return {
    origin: source.origin,
    shifts: wanted => source.shifts(wanted).then(checked),
    records: (token, offset, length) => source.records(token, offset, length).then(checked)
  }
}

function requireAllMembers(sources: RepairSources): void {
  if (sources.unavailable().length === 0) return
  throw new ServerError(
    'AXONIQ-7000',
    `The loss is not accepted, because a member may still have the events (${sources.unavailable().join('; ')}). Start it, or remove it from the context`
  )
}
