import { EventDeletedError, type EventSegments } from '../../../../storage/index.js'
import {
  type BatchFormat,
  batchEncoding,
  type EventBatch,
  encodeMatches
} from '../../../core/read/event-batch.js'
import type { MatchedEvent } from '../../../core/tags/criteria.js'
import { decodeFileOffset, decodeSizeUpperBound, type IndexMatch } from './posting-list.js'

/** Limits on a single read. They bound the memory that a stalled reader holds, unless one event alone exceeds the byte limit. */
export const EVENTS_PER_READ = 128
export const BYTES_PER_READ = 512 * 1024

/** Reads the stored event with this token, which must be below the head. Throws `EventDeletedError` if it has been deleted. */
export async function readEventAt(segments: EventSegments, token: number): Promise<Buffer> {
  if (token < segments.firstToken) throw new EventDeletedError(token, segments.firstToken)
  return (await segments.cursor(token).next(1, 0)).events[0]!
}

/** Returns whether this single event may be larger than `bytes`. */
export function isLargeEvent({ location }: IndexMatch, bytes = BYTES_PER_READ): boolean {
  return location !== undefined && decodeSizeUpperBound(location) > bytes
}

/** Reads the events of `matches`, starting at index `start`. Returns as many events as fit in one read, and at least one. */
export async function readMatches(
  segments: EventSegments,
  matches: readonly IndexMatch[],
  start: number
): Promise<MatchedEvent[]> {
  const next = matches.slice(start, start + EVENTS_PER_READ)
  const first = next[0]!
  if (next.every((match): match is MatchedEvent => match.event !== undefined)) return next
  if (first.location === undefined)
    return [{ token: first.token, event: first.event ?? (await readEventAt(segments, first.token)) }]
  const { nextToken } = segments.segmentOf(first.token)
  const positions: number[] = []
  let bytes = 0
  for (const { token, location } of next) {
    if (location === undefined || token >= nextToken) break
    bytes += decodeSizeUpperBound(location)
    if (bytes > BYTES_PER_READ && positions.length > 0) break
    positions.push(decodeFileOffset(location))
  }
  const events = await segments.eventsAt(first.token, positions, 0, positions.length)
  return events.map((event, i) => ({ token: next[i]!.token, event }))
}

/** Like `readMatches`, but returns the events as a batch. A read worker does the work if it can, and then also reads more events at once. */
export async function readMatchBatch(
  segments: EventSegments,
  format: BatchFormat,
  matches: readonly IndexMatch[],
  usesCache: boolean
): Promise<EventBatch> {
  const tokens: number[] = []
  const positions: number[] = []
  let eventBytesMax = 0
  for (const { token, location } of matches) {
    if (location === undefined || decodeSizeUpperBound(location) > BYTES_PER_READ) break
    tokens.push(token)
    positions.push(decodeFileOffset(location))
    eventBytesMax = Math.max(eventBytesMax, decodeSizeUpperBound(location))
  }
  const locations = { tokens, segmentTokens: tokens, positions, eventBytesMax }
  const reader = usesCache ? segments.cached : segments.jobs
  const batch =
    tokens.length === 0 ? undefined : await reader.points(batchEncoding(format), locations, BYTES_PER_READ)
  return batch?.count ? batch : encodeMatches(format, await readMatches(segments, matches, 0))
}
