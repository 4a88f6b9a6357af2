import { ServerError } from '../../../wire/index.js'
import { trailingNumberOf } from '../../core/state/key-values.js'
import { bucketForContext, decodeSortable, encodeSortable } from '../../core/state/keys.js'
import type { StateOverlay } from '../../core/state/state-overlay.js'
import type { StateCut } from '../../core/state-cut.js'
import type { Term } from '../../core/tags/terms.js'
import type { TagChange } from './dcb-entries.js'
import { decodeEventTags, type EventTags, encodeEventTags, readTags, withoutName } from './event-tags.js'
import type { SearchRange } from './index/posting-list.js'
import { tooManyTagsError } from './tag-limits.js'

/** The state store key kinds that record tag changes. */
export const TagKeyKind = {
  /** Suffix: token of a retagged event. Value: its name and current tags. */
  current: 0x61,
  /** Bucket: one tag. Suffix: token of an event that the tag was added to (it may have been removed since). */
  added: 0x62,
  /** Suffix: zero-based change number. Value: token of the changed event. */
  change: 0x63,
  /** Suffix: token and change number. Value: `u64 head, u64 storedAtMs`, and the tags that the change added or removed. */
  history: 0x60
} as const

/** The checkpoint value of the DCB feature. Stored as JSON. */
export interface SavedTagChanges {
  readonly count: number
  /** No event at or after this token has ever been retagged, so searches over new events skip the state store. */
  readonly unchangedFrom: number
  /** When the newest change was made, in milliseconds since the epoch. It tells changes apart that have the same number after a rollback. */
  readonly changedAtMs?: number | undefined
}

/** When a change was made: the context's next token, and the leader's time in milliseconds since the epoch. */
interface ChangeTime {
  readonly head: number
  readonly storedAtMs: number
}

/** From this feature version on, a change is recorded with its `ChangeTime`, so that a recovery can undo it. */
export const TAG_HISTORY_FEATURE_VERSION = 7

/** An event's tags must fit in one response. `apply` enforces this limit on every replica, so it is not configurable. */
const TAGS_BYTES_MAX = 1024 * 1024
const EMPTY = Buffer.alloc(0)

/**
 * Records tags that were added or removed after an event was stored. These changes never reach the event files or the index, which are
 * immutable, so searches must also consult this class.
 */
export class TagChanges implements SavedTagChanges {
  count: number
  unchangedFrom: number
  changedAtMs: number | undefined

  constructor(
    private readonly overlay: StateOverlay,
    private readonly keySpace: number,
    saved: SavedTagChanges | undefined
  ) {
    this.count = saved?.count ?? 0
    this.unchangedFrom = saved?.unchangedFrom ?? 0
    this.changedAtMs = saved?.changedAtMs
  }

  /** Returns an event's name and current tags, or undefined if its tags have never been changed. */
  async current(token: number): Promise<EventTags | undefined> {
    if (token >= this.unchangedFrom) return undefined
    const value = await this.overlay.get(this.#bucket(TagKeyKind.current), encodeSortable(token))
    return value && decodeEventTags(value)
  }

  /** Returns the retagged events in a range, in ascending order, with their current tags in `TaggedEvent` format. */
  async retagged({ from, to, limit }: SearchRange): Promise<{ token: number; tags: Buffer }[]> {
    const range = { gte: encodeSortable(from), lt: encodeSortable(to), limit }
    const items = await this.overlay.range(this.#bucket(TagKeyKind.current), range)
    return items.map(({ suffix, value }) => ({ token: decodeSortable(suffix), tags: withoutName(value) }))
  }

  /** Returns the tokens of the events that this tag has ever been added to, in ascending order. */
  async tokensWithAddedTag(tag: Term, { from, to, limit }: SearchRange): Promise<number[]> {
    const range = { gte: encodeSortable(from), lt: encodeSortable(to), limit }
    return (await this.overlay.range(this.#addedBucket(tag), range)).map(item => decodeSortable(item.suffix))
  }

  /** Returns the token of the event affected by a change. `change` must be less than `count`, and not predate a recovery. */
  async tokenOf(change: number): Promise<number> {
    return decodeSortable((await this.overlay.get(this.#bucket(TagKeyKind.change), encodeSortable(change)))!)
  }

  /** Adds tags to an event whose current tags are `event`. If that would exceed a limit, changes nothing and returns AXONIQ-2001. */
  add(change: TagChange, event: EventTags, time?: ChangeTime): ServerError | undefined {
    const after = withAddedTags(event, change)
    if (after === undefined || after instanceof ServerError) return after
    for (const [term] of after.added)
      this.overlay.put(this.#addedBucket(term), encodeSortable(change.token), EMPTY)
    this.#store(change.token, after.encoded, after.added, time)
    return undefined
  }

  remove(change: TagChange, event: EventTags, time?: ChangeTime): void {
    const after = withoutRemovedTags(event, change)
    if (after === undefined) return
    const removed = [...event.tags].filter(([term]) => !after.tags.has(term))
    this.#store(change.token, encodeEventTags(after), removed, time)
  }

  /** Returns the checkpoint value, or undefined if no tag was ever changed. The checkpoint then has no field for this feature. */
  save(): SavedTagChanges | undefined {
    const { count, unchangedFrom, changedAtMs } = this
    return count === 0
      ? undefined
      : { count, unchangedFrom, ...(changedAtMs !== undefined && { changedAtMs }) }
  }

  #store(token: number, tags: Buffer, changed: [Term, Buffer][], time: ChangeTime | undefined): void {
    if (time !== undefined) {
      const suffix = Buffer.concat([encodeSortable(token), encodeSortable(this.count)])
      const difference = encodeEventTags({ name: '', tags: new Map(changed) })
      const value = Buffer.concat([encodeSortable(time.head), encodeSortable(time.storedAtMs), difference])
      this.overlay.put(this.#bucket(TagKeyKind.history), suffix, value)
    }
    this.overlay.put(this.#bucket(TagKeyKind.current), encodeSortable(token), tags)
    this.overlay.put(this.#bucket(TagKeyKind.change), encodeSortable(this.count++), encodeSortable(token))
    this.unchangedFrom = Math.max(this.unchangedFrom, token + 1)
  }

  #bucket(kind: number): Buffer {
    return bucketForContext(kind, this.keySpace)
  }

  /** Terms are length-prefixed, so no bucket is a prefix of another. */
  #addedBucket(tag: Term): Buffer {
    return Buffer.concat([this.#bucket(TagKeyKind.added), Buffer.from(tag, 'latin1')])
  }
}

/** Returns an event's encoded tags after an `AddTagsRequest`, and those that are new. Returns undefined if there are none. */
export function withAddedTags(
  event: EventTags,
  { token, request, tagsMax }: Omit<TagChange, 'original'>
): { readonly encoded: Buffer; readonly added: [Term, Buffer][] } | ServerError | undefined {
  const added = [...readTags(request)].filter(([term]) => !event.tags.has(term))
  if (added.length === 0) return undefined
  if (event.tags.size + added.length > tagsMax) return tooManyTagsError(tagsMax)
  const encoded = encodeEventTags({ name: event.name, tags: new Map([...event.tags, ...added]) })
  if (encoded.length > TAGS_BYTES_MAX)
    return new ServerError(
      'AXONIQ-2001',
      `The tags of event ${token} would exceed ${TAGS_BYTES_MAX} bytes in total. Remove some tags first`
    )
  return { encoded, added }
}

/** Returns an event's tags after a `RemoveTagsRequest`, or undefined if it has none of the tags. */
export function withoutRemovedTags(
  event: EventTags,
  { request }: Pick<TagChange, 'request'>
): EventTags | undefined {
  const removed = readTags(request)
  const tags = new Map([...event.tags].filter(([term]) => !removed.has(term)))
  return tags.size < event.tags.size ? { name: event.name, tags } : undefined
}

/** Carries the tags that the events had at the cut. A change from before `TAG_HISTORY_FEATURE_VERSION` always stays in effect. */
export async function cutTagChanges(
  cut: StateCut,
  saved?: SavedTagChanges
): Promise<SavedTagChanges | undefined> {
  await cut.carry(TagKeyKind.added, key => trailingNumberOf(key) < cut.nextToken)
  const history = cut.items(TagKeyKind.history)
  let change = await history.next()
  let unchangedFrom = 0
  for await (const [key, value] of cut.items(TagKeyKind.current)) {
    const token = trailingNumberOf(key)
    if (token >= cut.nextToken) break
    const event = decodeEventTags(value)
    // Both kinds of keys are sorted by token.
    for (; !change.done && decodeSortable(change.value[0], 1) === token; change = await history.next()) {
      const [, record] = change.value
      const [head, storedAtMs] = [decodeSortable(record), decodeSortable(record, 8)]
      if (head < cut.nextToken || (head === cut.nextToken && storedAtMs <= cut.untilMs))
        await cut.put(...change.value)
      else toggleTags(event, decodeEventTags(record.subarray(16)))
    }
    await cut.put(key, encodeEventTags(event))
    unchangedFrom = token + 1
  }
  // The numbering continues, because the history uses it. The keys of kind `change` serve only writes that are in progress.
  return saved && unchangedFrom > 0 ? { count: saved.count, unchangedFrom } : undefined
}

/** Undoes a change. Additions and removals of a tag alternate, so changes can be undone in any order. */
function toggleTags({ tags }: EventTags, changed: EventTags): void {
  for (const [term, tag] of changed.tags) if (!tags.delete(term)) tags.set(term, tag)
}
