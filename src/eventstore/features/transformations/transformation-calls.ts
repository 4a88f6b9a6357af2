import { sleep, type Throttle } from '../../../kernel/index.js'
import { appendAwareThrottle } from '../../core/append/append-aware-throttle.js'
import type { ContextState } from '../../core/context-state.js'
import type { ContextStore } from '../../core/context-store.js'
import { requireFeatureVersion } from '../../core/feature-version.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { type CheckedChange, changeOf } from './event-change.js'
import { checkSpaceToApply } from './space.js'
import {
  mergeChangeBounds,
  NO_CHANGE_BOUNDS,
  refusal,
  refuseUnexpected,
  type Transformation
} from './transformation.js'
import { proposeStep, TRANSFORMATION_FEATURE_VERSION } from './transformation-entries.js'
import type { TransformationState } from './transformation-state.js'

/** event.proto, `TransformRequest` */
export interface ChangeRequest {
  readonly id: string
  readonly sequence: number
  readonly token: number
  /** An encoded `Event`; undefined: the event is deleted. */
  readonly replacement: Buffer | undefined
}

const DESCRIPTION_CHARACTERS_MAX = 2000
/** An entry takes no further change beyond these, so that appends behind it hardly wait. */
const ENTRY_CHANGES_MAX = 16
const ENTRY_BYTES_MAX = 256 * 1024
/** Most compactions take less, and the protocol does not tell a client when one has ended. */
const COMPACTION_WAIT_MS = 5000
const LOOK_AGAIN_MS = 20

/** The operations of the service EventTransformationService. All but `list` need the leader. A refused one changes nothing. */
export class TransformationCalls {
  readonly #throttle: Throttle

  constructor(private readonly store: ContextStore) {
    this.#throttle = appendAwareThrottle(store)
  }

  /** All transformations of the context, the newest first. */
  async list(): Promise<Transformation[]> {
    await this.store.caughtUp()
    return this.store.read(state => state.parts.transformations.list())
  }

  /** Returns the id of the new transformation. */
  async start(description: string): Promise<string> {
    if (description.length > DESCRIPTION_CHARACTERS_MAX)
      throw refusal(
        `The description of a transformation has at most ${DESCRIPTION_CHARACTERS_MAX} characters, this one has ${description.length}`
      )
    await this.#awaitReadiness()
    const id = this.store.options.randomId()
    const filesVersion = this.store.state.segments
      .summaries()
      .reduce((max, { version = 0 }) => Math.max(max, version), 0)
    await proposeStep(this.store, { kind: 'start', id, filesVersion, description })
    return id
  }

  /** Stores the first of these requests, at least one, and returns how many. Throws when the very first is refused. */
  async change(requests: readonly ChangeRequest[]): Promise<number> {
    const { id, sequence } = requests[0]!
    const expected = { id, lastSequence: sequence - 1 }
    const { clock } = this.store.options
    await this.#throttle.wait()
    const beganMs = clock.monotonicMs()
    await this.store.caughtUp()
    throwIfRefused(refuseUnexpected(this.#state.saved.newest, expected))
    const changes = await this.store.read(state => checkFirst(state, requests.slice(0, ENTRY_CHANGES_MAX)))
    const tokens = changes.map(({ token }) => token)
    const extent = changes.map(change => change.extent).reduce(mergeChangeBounds, NO_CHANGE_BOUNDS)
    await proposeStep(
      this.store,
      { kind: 'change', ...expected, tokens, extent },
      changes.map(({ event }) => event)
    )
    this.#throttle.charge(clock.monotonicMs() - beganMs)
    return changes.length
  }

  async cancel(id: string): Promise<void> {
    await this.store.caughtUp()
    throwIfRefused(refuseUnexpected(this.#state.saved.newest, { id }))
    await proposeStep(this.store, { kind: 'cancel', id })
  }

  /** Resolves when the transformation is APPLYING. Too little space on this node fails with AXONIQ-9100. */
  async apply(id: string, lastSequence: number, requester: string): Promise<void> {
    await this.store.caughtUp()
    const { newest } = this.#state.saved
    throwIfRefused(refuseUnexpected(newest, { id, lastSequence }))
    await checkSpaceToApply(this.store.state, newest!)
    await proposeStep(this.store, { kind: 'apply', id, lastSequence, requester })
  }

  /** Resolves when it is certain that every member will erase the old content. */
  async compact(): Promise<void> {
    await this.#awaitReadiness()
    await proposeStep(this.store, { kind: 'compact' })
  }

  get #state(): TransformationState {
    return this.store.state.parts.transformations
  }

  async #awaitReadiness(): Promise<void> {
    const { store } = this
    await requireFeatureVersion(store, TRANSFORMATION_FEATURE_VERSION, 'Transformations')
    for (let waitedMs = 0; this.#state.isCompacting; waitedMs += LOOK_AGAIN_MS) {
      if (waitedMs >= COMPACTION_WAIT_MS)
        throw refusal(
          `Context ${store.name} is being compacted: ${this.#state.obstacle ?? 'try again later'}`
        )
      await sleep(store.options.clock, LOOK_AGAIN_MS)
    }
  }
}

/** Ends before a request that is refused. The next call begins with that one, and throws. */
async function checkFirst(state: ContextState, requests: readonly ChangeRequest[]): Promise<CheckedChange[]> {
  const first = requests[0]!
  const changes: CheckedChange[] = []
  let bytes = 0
  for (const { id, sequence, token, replacement } of requests) {
    if (id !== first.id || sequence !== first.sequence + changes.length || bytes >= ENTRY_BYTES_MAX) break
    try {
      changes.push(changeOf(token, await storedEvent(state, token), replacement))
    } catch (error) {
      if (changes.length === 0) throw error
      break
    }
    bytes += changes.at(-1)!.event.length
  }
  return changes
}

async function storedEvent({ segments, options }: ContextState, token: number): Promise<Buffer> {
  const { firstToken, events } = await segments.cursor(token).next(1, 0)
  if (firstToken === token && events[0] !== undefined) return events[0]
  throw refusal(
    `Context ${options.name} has no event with token ${token}: its events begin at token ${segments.firstToken}, and end before ${segments.nextToken}`
  )
}
