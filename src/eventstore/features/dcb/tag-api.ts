import { FieldReader, GrpcStatus, readTagText, ServerError } from '../../../wire/index.js'
import type { ApiServices } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { throwIfServerError } from '../../core/storage-error.js'
import { DcbEntry, encodeTagChange } from './dcb-entries.js'
import type { DcbState } from './dcb-state.js'
import { type EventTags, encodeEventTags, storedTags, visibleTags } from './event-tags.js'
import { readEventAt } from './match-reader.js'
import { type DcbOptions, validateAndCountTags } from './tag-limits.js'

/** Protobuf tag of the `sequence` field, which is the same in all three requests (dcb.proto). */
const SEQUENCE = 8

/** Implements the DcbEventStore RPCs that read and change the tags of a stored event. Requests are passed in encoded form. */
export class TagApi {
  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
  ) {}

  /** Returns an event's distinct tags, each as an encoded `Tag` (GetTags). */
  async get(request: Buffer): Promise<Buffer[]> {
    const token = readPosition(request)
    const stored = await this.#stored(token)
    const changed = await this.state.read(state => state.changes.current(token))
    return visibleTags(changed ?? stored)
  }

  /** Returns an event's current tags as `key=value` strings, or undefined if they have never been changed. */
  async changed(token: number): Promise<string[] | undefined> {
    const now = await this.state.read(state => state.changes.current(token))
    return now && visibleTags(now).map(readTagText)
  }

  /** Returns whether the tags of any event at or after this token have been changed. */
  hasChangesFrom(token: number): boolean {
    return token < this.state.current.changes.unchangedFrom
  }

  /** Adds tags to an event (AddTags). Tags that it already has are ignored. */
  add(request: Buffer): Promise<void> {
    return this.#change(DcbEntry.addTags, request)
  }

  /** Removes tags from an event (RemoveTags). Tags that it does not have are ignored. */
  remove(request: Buffer): Promise<void> {
    return this.#change(DcbEntry.removeTags, request)
  }

  async #change(kind: number, request: Buffer): Promise<void> {
    const { store } = this
    validateAndCountTags(request, this.options)
    const token = readPosition(request)
    const original = encodeEventTags(await this.#stored(token))
    const change = { token, tagsMax: this.options.eventTagsMax, original, request }
    throwIfServerError(await store.propose(encodeTagChange(store.header(kind), change)))
  }

  async #stored(token: number): Promise<EventTags> {
    const { store } = this
    this.state.current.requireActive()
    const head = (await store.currentLastToken()) + 1
    if (token < store.firstToken() || token >= head)
      throw new ServerError(
        'AXONIQ-2000',
        `Context ${store.name} has no event ${token}. The sequence must be at least ${store.firstToken()} and less than the head (${head})`,
        { status: GrpcStatus.NOT_FOUND }
      )
    return this.state.read(async ({ segments }) => storedTags(await readEventAt(segments, token)))
  }
}

function readPosition(request: Buffer): number {
  const reader = new FieldReader(request)
  let token = 0
  while (reader.find(SEQUENCE)) token = reader.int64()
  return token
}
