import { ServerError } from '../../../wire/index.js'
import { type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import { decodeTagKey, encodeTerm, eventTerms, type Term } from '../../core/tags/terms.js'
import { BYTES_PER_READ, EVENTS_PER_READ } from './index/match-reader.js'
import { UnusableTableError } from './index/sstable.js'
import type { SearchScope } from './tag-search.js'

const KEYS_MAX = 1000

/**
 * Returns the sorted keys of all tags that have this value. Searches the events with `from` ≤ token < `to`, but may also return keys from
 * outside that range. Omits tags that were added after an event was stored, and keys that the index holds only as a hash. Throws
 * AXONIQ-2001 if there are more than 1,000 keys.
 */
export async function findTagKeysByValue(
  { segments, index }: SearchScope,
  value: Buffer,
  { from, to, slicer }: { readonly from: number; readonly to: number; readonly slicer: TimeSlicer }
): Promise<Buffer[]> {
  const prefix = encodeTerm(value)
  const tags = new Set<Term>()
  const add = (term: Term) => {
    if (term.length > prefix.length && term.startsWith(prefix) && tags.add(term).size > KEYS_MAX)
      throw new ServerError(
        'AXONIQ-2001',
        `More than ${KEYS_MAX} tag keys have the value ${value}, so it does not identify an aggregate. Read its events by tag instead`
      )
  }
  for (let at = Math.max(from, segments.firstToken); at < to; ) {
    const source = index.sourceOf(at)
    try {
      if (source === undefined) {
        const { firstToken, events } = await segments.cursor(at).next(EVENTS_PER_READ, BYTES_PER_READ)
        events.flatMap(eventTerms).forEach(add)
        at = firstToken + events.length
      } else {
        const { nextToken } = source
        for await (const term of source.tagsWithValue(prefix)) add(term)
        at = nextToken
      }
      if (slicer.spend(source?.cost ?? EVENTS_PER_READ * WorkCost.event)) await slicer.pause()
    } catch (error) {
      if (!(error instanceof UnusableTableError)) throw error
      index.discard(error)
    } finally {
      slicer.release()
    }
  }
  return [...tags].flatMap(tag => decodeTagKey(tag) ?? []).sort(Buffer.compare)
}
