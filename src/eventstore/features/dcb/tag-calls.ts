import { FieldReader, GrpcStatus, readTagText, ServerError } from '../../../wire/index.js'
import type { StoreCore } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { DcbEntry, encodeTagChange } from './dcb-entries.js'
import type { DcbState } from './dcb-state.js'
import { type EventTags, encodeEventTags, storedTags, visibleTags } from './event-tags.js'
import { eventAt } from './match-reader.js'
import { checkTagged, type DcbOptions } from './tag-limits.js'

/** dcb.proto: protobuf tag of the field `sequence` in all three requests. */
const SEQUENCE = 8

/** The operations of the service DcbEventStore on the tags of a stored event. Each takes its encoded request. */
export class TagCalls {
  constructor(
    private readonly store: Pick<
      StoreCore,
      'name' | 'header' | 'propose' | 'firstToken' | 'currentLastToken'
    >,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
  ) {}

  /** GetTags: each tag once, as an encoded `Tag`. */
  async get(request: Buffer): Promise<Buffer[]> {
    const token = readPosition(request)
    const stored = await this.#stored(token)
    const changed = await this.state.read(state => state.changes.current(token))
    return visibleTags(changed ?? stored)
  }

  /** The tags that an event has now, as `key=value`. Undefined when it still has those with which it was stored. */
  async changed(token: number): Promise<string[] | undefined> {
    const now = await this.state.read(state => state.changes.current(token))
    return now && visibleTags(now).map(readTagText)
  }

  /** Whether any event at or after this token has had its tags changed. */
  hasChangesFrom(token: number): boolean {
    return token < this.state.current.changes.unchangedFrom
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
    checkTagged(request, this.options)
    const token = readPosition(request)
    const original = encodeEventTags(await this.#stored(token))
    const change = { token, tagsMax: this.options.eventTagsMax, original, request }
    throwIfRefused(await store.propose(encodeTagChange(store.header(kind), change)))
  }

  async #stored(token: number): Promise<EventTags> {
    const { store } = this
    this.state.current.requireActive()
    const head = (await store.currentLastToken()) + 1
    if (token < store.firstToken() || token >= head)
      throw new ServerError(
        'AXONIQ-2000',
        `Context ${store.name} has no event ${token}: name a sequence of at least ${store.firstToken()} and below the head, ${head}`,
        { status: GrpcStatus.NOT_FOUND }
      )
    return this.state.read(async ({ segments }) => storedTags(await eventAt(segments, token)))
  }
}

function readPosition(request: Buffer): number {
  const reader = new FieldReader(request)
  let token = 0
  while (reader.find(SEQUENCE)) token = reader.int64()
  return token
}
