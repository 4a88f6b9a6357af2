import { type Throttle, token } from '../../../kernel/index.js'
import { ServerError } from '../../../wire/index.js'
import { checkDeliverableSize } from '../../core/append/append-limits.js'
import { asClassicEvent, isTagged } from '../../core/append/stored-event.js'
import {
  type ApiServices,
  defineFeature,
  type StateServices,
  throwIfServerError
} from '../../core/feature.js'
import { appendAwareThrottle } from '../../core/pacing/append-aware-throttle.js'
import { interceptStaged } from '../../core/staged-events.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { FeatureCheckpoints } from '../../core/state-schema.js'
import { checkSpaceToApply } from './disk-space.js'
import { ERASURE_FEATURE_VERSION, type Erasure } from './erasure.js'
import { type CheckedChange, isDeletion, prepareChange } from './event-change.js'
import { removeTemporaryFile } from './segment-rewrite.js'
import {
  checkPrecondition,
  mergeChangeBounds,
  NO_CHANGE_BOUNDS,
  type RequestPrecondition,
  type Transformation,
  transformationError
} from './transformation.js'
import { cutTransformations } from './transformation-cut.js'
import { proposeStep, TransformationEntry } from './transformation-entries.js'
import { type SavedTransformations, TransformationState } from './transformation-state.js'
import { type EventChange, TransformationKeyKind } from './transformation-store.js'
import type { TransformationSummary } from './transformation-summary.js'

/** A decoded `TransformRequest` (event.proto). */
export interface ChangeRequest {
  readonly id: string
  readonly sequence: number
  readonly token: number
  /** An encoded `Event`, or undefined to delete the event. */
  readonly replacement: Buffer | undefined
  /** The size limit of messages to readers. A tagged event must meet it together with its tags. */
  readonly messageBytesMax?: number
}

/** A live view of a context's transformations. It follows the log until a state transfer replaces the state. */
export type TransformationProgress = Pick<
  TransformationState,
  | 'newest'
  | 'list'
  | 'effectiveCount'
  | 'eventsLeft'
  | 'saved'
  | 'finishedCompactions'
  | 'oldContent'
  | 'obstacle'
  | 'stallReason'
>

const NAME = 'transformations'
const DESCRIPTION_CHARACTERS_MAX = 2000
/** Limits on the changes in one entry. A larger entry would delay the appends that are queued behind it. */
const ENTRY_CHANGES_MAX = 16
const ENTRY_BYTES_MAX = 256 * 1024
const LIST_PAGE_SIZE = 64

/** Implements the RPCs of EventTransformationService. All except `list` require the leader. A rejected request changes nothing. */
export class TransformationApi {
  readonly #throttle: Throttle

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<TransformationState>
  ) {
    this.#throttle = appendAwareThrottle(store)
  }

  /** This node's current view, without a read barrier. */
  get progress(): TransformationProgress {
    return this.#state
  }

  /** Returns a page of up to 64 transformations, newest first. For the next page, pass the last one. The page after the oldest is empty. */
  async list(previous?: Pick<Transformation, 'number'>): Promise<Transformation[]> {
    if (previous !== undefined)
      return this.state.read(({ stored }) => stored.before(previous.number, LIST_PAGE_SIZE))
    await this.store.caughtUp()
    return this.state.read(state => state.list(LIST_PAGE_SIZE))
  }

  /** Returns up to `limit` erasures whose number is below `before`, newest first, without a read barrier. */
  erasures(before: number, limit: number): Promise<Erasure[]> {
    return this.state.read(({ stored }) => stored.erasuresBefore(before, limit))
  }

  /** Returns whether erasures are recorded. In a new context, waits up to 5 s for the members to report their feature versions. */
  async isRecording(): Promise<boolean> {
    await this.store.awaitFirstFeatureVersion()
    return this.store.featureVersion >= ERASURE_FEATURE_VERSION
  }

  /**
   * Returns whether this replica has the newest transformation of another store's checkpoint, and therefore all earlier ones too. If not,
   * the same segment version may stand for different changes, as it does after an older backup has been restored.
   */
  async hasTransformationsOf(checkpoint: FeatureCheckpoints): Promise<boolean> {
    const theirs = (checkpoint[NAME] as SavedTransformations | undefined)?.newest
    if (theirs === undefined) return false
    const [own] = await this.state.read(async ({ newest, stored }) =>
      newest?.number === theirs.number ? [newest] : stored.before(theirs.number + 1, 1)
    )
    return own?.id === theirs.id && (theirs.state === 'ACTIVE' || own.sequence === theirs.sequence)
  }

  /** Starts a transformation and returns its id. */
  async start(description: string): Promise<string> {
    if (description.length > DESCRIPTION_CHARACTERS_MAX)
      throw transformationError(
        `The description of a transformation may have at most ${DESCRIPTION_CHARACTERS_MAX} characters, but has ${description.length}`
      )
    const id = this.store.options.randomId()
    const filesVersion = this.#state.context.segments
      .summaries()
      .reduce((max, { version = 0 }) => Math.max(max, version), 0)
    await proposeStep(this.store, { kind: 'start', id, filesVersion, description })
    return id
  }

  /** Returns an event in stored form, or undefined if retention has deleted it. There is no read barrier. */
  eventAt(token: number): Promise<Buffer | undefined> {
    return this.state.read(async ({ context }) =>
      token < context.segments.firstToken ? undefined : storedEvent(context, token)
    )
  }

  /** Returns the event that a request would leave, in stored form, without storing anything. Throws if the request is invalid. */
  async preview(request: ChangeRequest): Promise<Buffer> {
    await this.store.caughtUp()
    return (await this.state.read(({ context }) => prepareChanges(context, [request])))[0]!.event
  }

  /** Stores a non-empty prefix of the requests and returns its length. Throws if the first request is rejected. */
  async change(requests: readonly ChangeRequest[], interceptedBy?: string): Promise<number> {
    const { id, sequence } = requests[0]!
    const expected = { id, lastSequence: sequence - 1 }
    const { clock } = this.store.options
    await this.#throttle.wait()
    const startedMs = clock.monotonicMs()
    await this.store.caughtUp()
    throwIfServerError(checkPrecondition(this.#state.saved.newest, expected))
    const changes = await this.state.read(({ context }) =>
      prepareChanges(context, requests.slice(0, ENTRY_CHANGES_MAX))
    )
    if (changes.some(({ event }) => isTagged(event)))
      await this.store.requireFeatureVersion(ERASURE_FEATURE_VERSION, 'Replacing tagged events')
    await this.#stage(changes, expected, interceptedBy)
    this.#throttle.charge(clock.monotonicMs() - startedMs)
    return changes.length
  }

  async cancel(id: string): Promise<void> {
    await this.store.caughtUp()
    throwIfServerError(checkPrecondition(this.#state.saved.newest, { id }))
    await proposeStep(this.store, { kind: 'cancel', id })
  }

  /**
   * Starts applying a transformation, and resolves once it is APPLYING. Its changes first pass the plugins that have been activated or
   * reconfigured since they were made. Rejects with AXONIQ-9100 if this node lacks disk space, and with the error of a plugin's hook.
   */
  async apply(id: string, lastSequence: number, requester: string): Promise<void> {
    // The erasure goes ahead either way, but must not miss its record merely because the context is new.
    await this.isRecording()
    await this.store.caughtUp()
    const { newest } = this.#state.saved
    throwIfServerError(checkPrecondition(newest, { id, lastSequence }))
    const { key } = this.store.fence
    for (let from = newest!.extent.from; key !== '' && from < newest!.extent.to;) {
      const page = await this.state.read(({ stored }) => stored.changes(newest!, from, newest!.extent.to))
      await Promise.all(page.changes.map(change => this.#interceptAgain(change, { id, lastSequence }, key)))
      from = page.next
    }
    await checkSpaceToApply(this.#state.context, this.#state.saved.newest!)
    const step = { kind: 'apply', id, lastSequence, requester } as const
    await proposeStep(this.store, step, { events: [], interceptedBy: key })
  }

  /** Requests erasure of the old content. Resolves once the request is committed; each replica then erases in the background. */
  async compact(): Promise<void> {
    await proposeStep(this.store, { kind: 'compact' })
  }

  get #state(): TransformationState {
    return this.state.current
  }

  #stage(
    changes: readonly CheckedChange[],
    fields: RequestPrecondition & { readonly isRepeated?: true },
    interceptedBy: string | undefined
  ): Promise<void> {
    const keepsNames = changes.every(change => change.keepsName)
    const tokens = changes.map(({ token }) => token)
    const extent = changes.map(change => change.bounds).reduce(mergeChangeBounds, NO_CHANGE_BOUNDS)
    const events = changes.map(({ event }) => event)
    return proposeStep(
      this.store,
      { kind: 'change', ...fields, tokens, extent, keepsNames },
      { events, interceptedBy }
    )
  }

  /** Replaces a stored change with what the plugins with this `key` make of it. Hooks never see a deletion. */
  async #interceptAgain(change: EventChange, expected: RequestPrecondition, key: string): Promise<void> {
    const { token } = change
    if (isDeletion(change)) return
    const event = await interceptStaged(this.store, 'replacement', change).catch((error: unknown) => {
      if (!(error instanceof ServerError) || error.code !== 'AXONIQ-3004') throw error
      throw new ServerError(
        error.code,
        `The transformation was not applied, because a plugin now refuses the replacement for event ${token}: ${error.message}. Send another replacement, or cancel the transformation`
      )
    })
    if (event.equals(change.event)) return
    const original = await this.state.read(({ context }) => storedEvent(context, token))
    const checked = prepareChange(token, original, asClassicEvent(event, token))
    await this.#stage([checked], { ...expected, isRepeated: true }, key)
  }
}

/** Validates the requests and returns their changes, stopping at an invalid request. Throws only if the first request is invalid. */
async function prepareChanges(
  context: Pick<StateServices, 'segments' | 'options'>,
  requests: readonly ChangeRequest[]
): Promise<CheckedChange[]> {
  const first = requests[0]!
  const changes: CheckedChange[] = []
  let bytes = 0
  for (const { id, sequence, token, replacement, messageBytesMax = Infinity } of requests) {
    if (id !== first.id || sequence !== first.sequence + changes.length || bytes >= ENTRY_BYTES_MAX) break
    try {
      const change = prepareChange(token, await storedEvent(context, token), replacement)
      if (isTagged(change.event)) checkDeliverableSize('taggedEvent', change.event, messageBytesMax)
      changes.push(change)
    } catch (error) {
      if (changes.length === 0) throw error
      break
    }
    bytes += changes.at(-1)!.event.length
  }
  return changes
}

async function storedEvent(
  { segments, options }: Pick<StateServices, 'segments' | 'options'>,
  token: number
): Promise<Buffer> {
  const { firstToken, events } = await segments.cursor(token).next(1, 0)
  if (firstToken === token && events[0] !== undefined) return events[0]
  throw transformationError(
    `Context ${options.name} has no event with token ${token}. The token must be at least ${segments.firstToken} and less than ${segments.nextToken}`
  )
}

/** Replaces and blanks stored events. */
export const transformationFeature = defineFeature({
  name: NAME,
  entryKinds: TransformationEntry,
  interceptedKinds: [TransformationEntry.step],
  keyKinds: TransformationKeyKind,
  eventKeyKinds: [TransformationKeyKind.transformation],
  featureVersion: ERASURE_FEATURE_VERSION,
  async open(context, saved: SavedTransformations | undefined) {
    const state = new TransformationState(context, saved)
    if (saved !== undefined) await removeTemporaryFile(context.options)
    await state.load()
    return state
  },
  cut: cutTransformations,
  serve: (store, state) => new TransformationApi(store, state),
  lead({ state }) {
    state.isLeading = true
    state.wake()
    return {
      stop() {
        state.isLeading = false
        state.wake()
      }
    }
  },
  removeFiles: removeTemporaryFile
})

/** Summarizes the transformations of each context on this node that has any, for the dashboard. */
export const TransformationStatistics = token<() => Promise<TransformationSummary[]>>(
  'eventstore/TransformationStatistics@1'
)
