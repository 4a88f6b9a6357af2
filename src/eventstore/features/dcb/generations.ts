/**
 * A generation is a period in which the same read below a head returns the same events, on every node. A client that caches events passes
 * it with its reads and appends (ADR 64). It has the form `<counters>/<history>`; see `DcbState.counters` and `history.ts`.
 */

import { FieldReader, ServerError } from '../../../wire/index.js'
import type { ApiServices } from '../../core/feature.js'
import {
  continuesHistory,
  currentHistory,
  type HistoryStore,
  holdsOnceCaughtUp,
  identityOf,
  loadHistory
} from '../../core/read/history.js'
import type { LiveState } from '../../core/state/replaceable-state.js'

/** The feature version from which every member enforces generations. */
export const GENERATION_FEATURE_VERSION = 8
/** The number of the field `generation` in `ConsistencyCondition`, `SourceEventsRequest` and `SourceEventsResponse`. */
export const GENERATION_FIELD = 1003
/** Its protobuf tag, as a length-delimited field. */
const GENERATION_TAG = (GENERATION_FIELD << 3) | 2
const GENERATION_BYTES_MAX = 256
const GENERATION = /^[\w.-]{1,120}\/\d{1,15}\.\d{1,15}\.[!-~]{1,100}$/

/** The part of `DcbState` that generations need. */
type State = HistoryStore['state'] & { readonly counters: string; readonly isTransforming: boolean }

/** Issues generations, and checks them before a read or a proposal. For an append, `apply` compares the counters once more. */
export class Generations {
  readonly #replica: HistoryStore

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<State>
  ) {
    this.#replica = {
      name: store.name,
      options: store.options,
      get state() {
        return state.current
      },
      caughtUp: () => store.caughtUp(),
      read: read => state.read(read)
    }
  }

  /**
   * Returns the generation of a read that has passed its barrier, and has read no event yet. It is empty if the events must not be cached.
   * Rejects like `check`, unless `known` is empty.
   */
  async issue(known: string): Promise<string> {
    await loadHistory(this.#replica)
    if (known !== '') {
      await this.check(known)
      // Newer counters would hide from the client a change that has been applied since the check.
      return this.extend(known)
    }
    const { counters, isTransforming } = this.state.current
    return this.#isEnforced && !isTransforming ? `${counters}/${currentHistory(this.#replica)}` : ''
  }

  /** Returns a generation that has passed `check`, with a history that covers all events of this replica. */
  extend(generation: string): string {
    return `${countersOf(generation)}/${currentHistory(this.#replica)}`
  }

  /** Rejects with AXONIQ-2021 if a generation has ended or cannot be enforced, and with AXONIQ-2311 if it is malformed. */
  async check(generation: string): Promise<void> {
    if (!GENERATION.test(generation))
      throw new ServerError(
        'AXONIQ-2311',
        'The generation is malformed. Pass it exactly as you have received it'
      )
    const counters = countersOf(generation)
    const history = generation.slice(counters.length + 1)
    const isCurrent = async () =>
      this.#isEnforced &&
      counters === this.state.current.counters &&
      // A history alone survives a point-in-time recovery, which may undo tag changes without lowering their count.
      history.endsWith(`.${identityOf(this.#replica)}`) &&
      continuesHistory(this.#replica, history)
    if (!(await holdsOnceCaughtUp(this.#replica, isCurrent))) throw generationEndedError(this.store.name)
  }

  get #isEnforced(): boolean {
    return this.store.featureVersion >= GENERATION_FEATURE_VERSION
  }
}

/** Returns the generation in a validated condition or request, if it has one. One that is too long is cut off, and stays malformed. */
export function readGeneration(message: Buffer): string | undefined {
  const reader = new FieldReader(message)
  let last: Buffer | undefined
  while (reader.find(GENERATION_TAG)) last = reader.view()
  return last?.toString('latin1', 0, GENERATION_BYTES_MAX)
}

export function countersOf(generation: string): string {
  return generation.slice(0, generation.indexOf('/'))
}

export function generationEndedError(context: string): ServerError {
  return new ServerError(
    'AXONIQ-2021',
    `The generation has ended, so the events of context ${context} may differ from those that were read in it. Nothing was stored. Drop the cached events, and read them again`
  )
}
