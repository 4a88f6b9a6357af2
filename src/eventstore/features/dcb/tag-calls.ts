import { FieldReader, GrpcStatus, readTagText, ServerError } from '../../../wire/index.js'
import { requireDcb } from '../../core/context-kind.js'
import type { ContextStore } from '../../core/context-store.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { DcbEntry, encodeTagChange } from './dcb-entries.js'
import { type EventTags, encodeEventTags, storedTags, visibleTags } from './event-tags.js'
import { eventAt } from './match-reader.js'
import { checkTagged } from './tag-limits.js'

/** dcb.proto: protobuf tag of the field `sequence` in all three requests. */
const SEQUENCE = 8

/** The operations of the service DcbEventStore on the tags of a stored event. Each takes its encoded request. */
export class TagCalls {
  constructor(private readonly store: ContextStore) {}

  /** GetTags: each tag once, as an encoded `Tag`. */
  async get(request: Buffer): Promise<Buffer[]> {
    const token = readPosition(request)
    const stored = await this.#stored(token)
    const changed = await this.store.read(state => state.parts.dcb.changes.current(token))
    return visibleTags(changed ?? stored)
  }

  /** The tags that an event has now, as `key=value`. Undefined when it still has those with which it was stored. */
  async changed(token: number): Promise<string[] | undefined> {
    const now = await this.store.read(state => state.parts.dcb.changes.current(token))
    return now && visibleTags(now).map(readTagText)
  }

  /** AddTags: a tag that the event has is no error. */
  add(request: Buffer): Promise<void> {
    return this.#change(DcbEntry.addTags, request)
  }

  /** RemoveTags: a tag that the event lacks is no error. */
  remove(request: Buffer): Promise<void> {
    return this.#change(DcbEntry.removeTags, request)
  }

  async #change(kind: number, request: Buffer): Promise<void> {
    const { store } = this
    checkTagged(request, store.options.tags)
    const token = readPosition(request)
    const original = encodeEventTags(await this.#stored(token))
    const change = { token, tagsMax: store.options.tags.eventTagsMax, original, request }
    throwIfRefused(await store.propose(encodeTagChange(store.header(kind), change)))
  }

  async #stored(token: number): Promise<EventTags> {
    const { store } = this
    requireDcb(store)
    const head = (await store.currentLastToken()) + 1
    if (token < store.firstToken() || token >= head)
      throw new ServerError(
        'AXONIQ-2000',
        `Context ${store.name} has no event ${token}: name a sequence of at least ${store.firstToken()} and below the head, ${head}`,
        { status: GrpcStatus.NOT_FOUND }
      )
    return store.read(async ({ segments }) => storedTags(await eventAt(segments, token)))
  }
}

function readPosition(request: Buffer): number {
  const reader = new FieldReader(request)
  let token = 0
  while (reader.find(SEQUENCE)) token = reader.int64()
  return token
}
