import { ServerError } from '../../../wire/index.js'
import { contextBucket, decodeOrdered, encodeOrdered } from '../../core/state/keys.js'
import type { StateOverlay } from '../../core/state/state-overlay.js'
import type { Term } from '../../core/tags/terms.js'
import type { TagChange } from './dcb-entries.js'
import { decodeEventTags, type EventTags, encodeEventTags, tagsIn } from './event-tags.js'
import type { SearchRange } from './index/postings.js'
import { tooManyTags } from './tag-limits.js'

export const TagKey = {
  /** suffix: token of an event whose tags were changed; value: its name and its tags of now */
  current: 0x61,
  /** bucket: one tag; suffix: token of an event that has gained it, and may have lost it again */
  gained: 0x62,
  /** suffix: number of a change, from 0; value: token of its event */
  change: 0x63
} as const

export interface SavedTagChanges {
  readonly count: number
  /** No event from this token on was ever changed, so searches among new events read no keys. */
  readonly unchangedFrom: number
}

/** The tags of an event must fit in one answer. This is a rule of `apply`, so it is no property. */
const TAGS_BYTES_MAX = 1024 * 1024
const NOTHING = Buffer.alloc(0)

/** Tags that were added or removed after their event was stored. Event files and index never change, so searches ask here as well. */
export class TagChanges implements SavedTagChanges {
  count: number
  unchangedFrom: number

  constructor(
    private readonly overlay: StateOverlay,
    private readonly keySpace: number,
    saved: SavedTagChanges | undefined
  ) {
    this.count = saved?.count ?? 0
    this.unchangedFrom = saved?.unchangedFrom ?? 0
  }

  /** Undefined when the event still has the tags with which it was stored. */
  async current(token: number): Promise<EventTags | undefined> {
    if (token >= this.unchangedFrom) return undefined
    const value = await this.overlay.get(this.#bucket(TagKey.current), encodeOrdered(token))
    return value && decodeEventTags(value)
  }

  /** Tokens of the events that have gained the tag at some time, ascending. */
  async gained(tag: Term, { from, to, limit }: SearchRange): Promise<number[]> {
    const range = { gte: encodeOrdered(from), lt: encodeOrdered(to), limit }
    return (await this.overlay.range(this.#gainedBucket(tag), range)).map(item => decodeOrdered(item.suffix))
  }

  /** Token of the event that the change with this number, which is below `count`, was about. */
  async tokenOf(change: number): Promise<number> {
    return decodeOrdered((await this.overlay.get(this.#bucket(TagKey.change), encodeOrdered(change)))!)
  }

  /** `event` has the tags before the change. Beyond a limit nothing changes, and the refusal is returned. */
  add({ token, request, tagsMax }: TagChange, event: EventTags): ServerError | undefined {
    const added = [...tagsIn(request)].filter(([term]) => !event.tags.has(term))
    if (added.length === 0) return undefined
    if (event.tags.size + added.length > tagsMax) return tooManyTags(tagsMax)
    const value = encodeEventTags({ name: event.name, tags: new Map([...event.tags, ...added]) })
    if (value.length > TAGS_BYTES_MAX)
      return new ServerError(
        'AXONIQ-2001',
        `The tags of event ${token} would have more than ${TAGS_BYTES_MAX} bytes together: remove some first`
      )
    for (const [term] of added) this.overlay.put(this.#gainedBucket(term), encodeOrdered(token), NOTHING)
    this.#store(token, value)
    return undefined
  }

  remove({ token, request }: TagChange, event: EventTags): void {
    const removed = tagsIn(request)
    const tags = new Map([...event.tags].filter(([term]) => !removed.has(term)))
    if (tags.size < event.tags.size) this.#store(token, encodeEventTags({ name: event.name, tags }))
  }

  /** Undefined without changes, so that the checkpoints of other contexts stay as they are. */
  save(): SavedTagChanges | undefined {
    return this.count === 0 ? undefined : { count: this.count, unchangedFrom: this.unchangedFrom }
  }

  #store(token: number, tags: Buffer): void {
    this.overlay.put(this.#bucket(TagKey.current), encodeOrdered(token), tags)
    this.overlay.put(this.#bucket(TagKey.change), encodeOrdered(this.count++), encodeOrdered(token))
    this.unchangedFrom = Math.max(this.unchangedFrom, token + 1)
  }

  #bucket(kind: number): Buffer {
    return contextBucket(kind, this.keySpace)
  }

  /** The term of a tag states its own length, so no bucket is the beginning of another. */
  #gainedBucket(tag: Term): Buffer {
    return Buffer.concat([this.#bucket(TagKey.gained), Buffer.from(tag, 'latin1')])
  }
}
