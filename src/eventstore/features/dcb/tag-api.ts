import { Mutex, yieldToEventLoop } from '../../../kernel/index.js'
import {
  FieldReader,
  GrpcStatus,
  messageSchema,
  readTagText,
  ServerError,
  validateMessage
} from '../../../wire/index.js'
import { checkDeliverableWithTags } from '../../core/append/append-limits.js'
import { type ApiServices, throwIfServerError } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { DcbEntry, encodeTagChange } from './dcb-entries.js'
import type { DcbState } from './dcb-state.js'
import { type EventTags, encodeEventTags, storedTags, visibleTags } from './event-tags.js'
import { readEventAt } from './index/match-reader.js'
import { withAddedTags, withoutRemovedTags } from './tag-changes.js'
import { type DcbOptions, validateTagChange } from './tag-limits.js'

/** Protobuf tag of the `sequence` field, which is the same in all three requests (dcb.proto). */
const SEQUENCE = 8
const GET_TAGS_REQUEST = messageSchema('event.dcb.GetTagsRequest')

/** Every entry that changes an event's tags includes its original tags, if they have at most this size. */
const COPIED_TAGS_BYTES_MAX = 4096
/** Takes the place of the original tags if `apply` will not read them. */
const NO_TAGS = encodeEventTags({ name: '', tags: new Map() })
/** After a call has processed an event or tags of this size, other work runs before the next call. */
const LARGE_BYTES = 64 * 1024
/** The tags of each event may take 1 MiB. */
const RETAGGED_PER_PAGE = 16

/** Implements the DcbEventStore RPCs that read and change the tags of a stored event. Requests are passed in encoded form. */
export class TagApi {
  /** A request of a few bytes can load and hash megabytes, so calls run one at a time. The limit on open calls bounds the queue. */
  readonly #mutex = new Mutex()

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
  ) {}

  /** Returns an event's distinct tags, each as an encoded `Tag` (GetTags). */
  async get(request: Buffer): Promise<Buffer[]> {
    validateMessage(request, GET_TAGS_REQUEST)
    const token = await this.#existingToken(request)
    return this.#mutex.run(async () => {
      const changed = await this.#changedTags(token)
      const tags = visibleTags(changed ?? storedTags(await this.#storedEvent(token)))
      await this.#yieldIfLarge(tags.reduce((sum, tag) => sum + tag.length, 0))
      return tags
    })
  }

  /** Like `get`, for an event that the caller has already read. */
  async current(token: number, stored: Buffer): Promise<Buffer[]> {
    const changed = this.hasChangesFrom(token) ? await this.#changedTags(token) : undefined
    return visibleTags(changed ?? storedTags(stored))
  }

  /** Returns an event's current tags as `key=value` strings, or undefined if they have never been changed. */
  async changed(token: number): Promise<string[] | undefined> {
    const now = await this.#changedTags(token)
    return now && visibleTags(now).map(readTagText)
  }

  /** Returns whether the tags of any event at or after this token have been changed. */
  hasChangesFrom(token: number): boolean {
    return token < this.state.current.changes.unchangedFrom
  }

  /** The number of changes of tags that this replica has applied. */
  get changeCount(): number {
    return this.state.current.changes.count
  }

  /** See `TagChanges.tokenOf`. */
  tokenOfChange(change: number): Promise<number> {
    return this.state.read(({ changes }) => changes.tokenOf(change))
  }

  /** Yields the retagged events from `from` until before `to`, with their current tags in `TaggedEvent` format. */
  async *retagged(from: number, to: number): AsyncIterable<{ token: number; tags: Buffer }> {
    for (let next = from; next < to && this.hasChangesFrom(next);) {
      const page = await this.state.read(({ changes }) =>
        changes.retagged({ from: next, to, limit: RETAGGED_PER_PAGE })
      )
      yield* page
      if (page.length < RETAGGED_PER_PAGE) return
      next = page.at(-1)!.token + 1
      await yieldToEventLoop(this.store.options.clock)
    }
  }

  /** Adds tags to an event (AddTags). Tags that it already has are ignored. The event must still fit in a message of `messageBytesMax`. */
  add(request: Buffer, messageBytesMax = Number.POSITIVE_INFINITY): Promise<void> {
    return this.#change(DcbEntry.addTags, request, messageBytesMax)
  }

  /** Removes tags from an event (RemoveTags). Tags that it does not have are ignored. */
  remove(request: Buffer): Promise<void> {
    return this.#change(DcbEntry.removeTags, request, Number.POSITIVE_INFINITY)
  }

  /**
   * `apply` needs the original tags for an event's first change. Large ones are copied into the log at most once per event: only for a
   * change that will take effect, and only while no other change can be proposed.
   */
  async #change(kind: number, request: Buffer, messageBytesMax: number): Promise<void> {
    validateTagChange(request, this.options)
    const token = await this.#existingToken(request)
    const change = { token, tagsMax: this.options.eventTagsMax, request }
    const rule = kind === DcbEntry.removeTags ? 'exempt' : 'limited'
    const propose = async (original: Buffer) =>
      throwIfServerError(
        await this.store.propose(encodeTagChange(this.store.header(kind), { ...change, original }), rule)
      )
    await this.store.requireReadable(token)
    const toInclude = await this.#mutex.run(async () => {
      const stored = await this.#storedEvent(token)
      checkDeliverableWithTags(stored, request, messageBytesMax)
      const tags = storedTags(stored)
      const original = encodeEventTags(tags)
      if (original.length <= COPIED_TAGS_BYTES_MAX) return original
      await this.#yieldIfLarge(original.length)
      if ((await this.#changedTags(token)) !== undefined) return NO_TAGS
      const outcome = (kind === DcbEntry.addTags ? withAddedTags : withoutRemovedTags)(tags, change)
      throwIfServerError(outcome)
      if (outcome !== undefined) await propose(original)
      return undefined
    })
    if (toInclude !== undefined) await propose(toInclude)
  }

  /** Returns the token in the request, after a read barrier. Throws if the context has no such event. */
  async #existingToken(request: Buffer): Promise<number> {
    const { store } = this
    const token = readPosition(request)
    this.state.current.requireActive()
    await store.caughtUp()
    this.#requireEvent(token)
    return token
  }

  #requireEvent(token: number): void {
    const { store } = this
    const head = store.lastToken() + 1
    if (token < store.firstToken() || token >= head)
      throw new ServerError(
        'AXONIQ-2000',
        `Context ${store.name} has no event ${token}. The sequence must be at least ${store.firstToken()} and less than the head (${head})`,
        { status: GrpcStatus.NOT_FOUND }
      )
  }

  async #storedEvent(token: number): Promise<Buffer> {
    // Retention may have deleted the event while the call was waiting for the mutex.
    this.#requireEvent(token)
    const stored = await this.state.read(({ segments }) => readEventAt(segments, token))
    await this.#yieldIfLarge(stored.length)
    return stored
  }

  #changedTags(token: number): Promise<EventTags | undefined> {
    return this.state.read(state => state.changes.current(token))
  }

  #yieldIfLarge(bytes: number): Promise<void> | undefined {
    return bytes < LARGE_BYTES ? undefined : yieldToEventLoop(this.store.options.clock)
  }
}

function readPosition(request: Buffer): number {
  const reader = new FieldReader(request)
  let token = 0
  while (reader.find(SEQUENCE)) token = reader.int64()
  return token
}
