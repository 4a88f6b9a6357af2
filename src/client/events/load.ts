/** Reads and folds the states of a decision (ADR 64). */
import type { Receipt } from '../../wire/generated/receipts.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { LoadStatesResponse, StateSnapshots } from '../../wire/generated/states.js'
import type { Call } from '../calls/call.js'
import { failOnMove, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { checkName } from '../check.js'
import { ConnectionError, hasCode } from '../errors.js'
import { isPromise } from '../model/schema.js'
import { initialOf, type State } from '../model/state.js'
import type { EncodedCriteria } from './criteria.js'
import type { Entity } from './entity-cache.js'
import type { Reader } from './reader.js'
import { decodeSnapshot, SnapshotWriter, UNREADABLE } from './snapshots.js'
import { fromSequenced } from './stored-events.js'

export interface LoadRequest {
  readonly states: readonly State[]
  /** Those of each state. */
  readonly criteria: readonly EncodedCriteria[]
  readonly signal: AbortSignal | undefined
  /** Asks for this key's receipt. */
  readonly idempotencyKey?: string | undefined
  /** Asks for a generation, and fails with AXONIQ-2021 if this one has ended. */
  readonly generation?: string | undefined
  /** An empty one for each state. The load fills copies of them. */
  readonly entities?: readonly Entity[] | undefined
}

export interface Loaded {
  readonly values: unknown[]
  readonly marker: number
  /** These three are undefined if they were not asked for, or the server cannot supply them. */
  readonly receipt?: Receipt | undefined
  readonly generation?: string | undefined
  readonly entities?: readonly Entity[] | undefined
}

export class StateLoader {
  readonly #snapshots: SnapshotWriter

  constructor(
    private readonly session: Session,
    private readonly reader: Reader
  ) {
    this.#snapshots = new SnapshotWriter(session)
  }

  /** Folds each state from exactly the events below one marker, which is valid for a condition on the criteria of all of them. */
  async load(request: LoadRequest): Promise<Loaded> {
    try {
      // Each attempt starts over, because the next node has another head and other snapshots.
      return await retrying(new TimedRetry(this.session, request.signal), () => this.#loadTogether(request))
    } catch (error) {
      if (!hasCode(error, 'AXONIQ-1002')) throw error
      return this.#sourceEach(request)
    }
  }

  /** Makes one call per state, which every server supports. The first call sets the marker, and the later ones reach at least as far. */
  async #sourceEach({ states, criteria, signal }: LoadRequest): Promise<Loaded> {
    const values: unknown[] = []
    let marker = Number.POSITIVE_INFINITY
    for (const [i, state] of states.entries()) {
      let value = initialOf(state)
      const history = this.reader.source(criteria[i]!, 0, signal)
      for await (const event of history) {
        if (event.position >= marker) continue
        value = state.evolve(value, event)
        if (isPromise(value)) value = await value
      }
      values.push(value)
      marker = Math.min(marker, history.marker)
    }
    return { values, marker }
  }

  async #loadTogether(request: LoadRequest, ignoresSnapshots = false): Promise<Loaded> {
    const { states, criteria, idempotencyKey, signal } = request
    const queries = states.map((state, i) => ({
      criterion: criteria[i]!,
      snapshotKey: this.#snapshotKeyOf(state)
    }))
    // Every server has `Source`, whose responses are a subset of those of `Load`.
    const isSource = queries.length === 1 && queries[0]!.snapshotKey === '' && idempotencyKey === undefined
    let call: Pick<Call<never, LoadStatesResponse>, 'read' | 'cancel'>
    if (isSource) {
      const source = { fromSequence: 0, criterion: criteria[0]!, generation: request.generation }
      call = failOnMove(await this.session.request(rpcs.DcbEventStore.Source, source, signal))
    } else {
      const state = ignoresSnapshots ? queries.map(query => ({ ...query, snapshotKey: '' })) : queries
      const load = { state, idempotencyKey, generation: request.generation }
      call = failOnMove(await this.session.request(rpcs.States.Load, load, signal))
    }
    try {
      const entities = request.entities?.map(entity => entity.copy())
      let values = isSource ? [initialOf(states[0]!)] : []
      let snapshots: StateSnapshots | undefined
      let receipt: Receipt | undefined
      let generation: string | undefined
      let [index, eventCount, marker] = [0, 0, 0]
      for (let response = await call.read(); response !== undefined; response = await call.read()) {
        signal?.throwIfAborted()
        const { result } = response
        if (result?.$case === 'event') {
          entities?.[index]?.add(result.value)
          const value = states[index]!.evolve(values[index], fromSequenced(result.value))
          values[index] = isPromise(value) ? await value : value
          eventCount++
        } else if (result?.$case === 'snapshots') {
          snapshots = result.value
          values = snapshots.data.map((data, i) =>
            data.length > 0 ? decodeSnapshot(data) : initialOf(states[i]!)
          )
          if (values.includes(UNREADABLE)) return this.#loadTogether(request, true)
        } else if (result?.$case === 'consistencyMarker') {
          marker = result.value
          generation = response.generation
          const { snapshot } = states[index]!
          if (snapshot !== undefined) {
            const load = {
              state: queries[index],
              generation: snapshots!.generation,
              consistencyMarker: marker
            }
            if (eventCount >= snapshot.every)
              this.#snapshots.save(snapshot.key, values[index], load, snapshots!.bytesMax)
            else if (snapshots!.data[index]!.length === 0) this.#snapshots.check(snapshot.key, values[index])
          }
          index++
          eventCount = 0
        } else if (result?.$case === 'receipt') receipt = result.value
      }
      if (index < states.length) throw new ConnectionError('The server ended a read without a marker')
      this.reader.knownHead = Math.max(this.reader.knownHead, marker)
      return { values, marker, receipt, generation, entities }
    } finally {
      call.cancel()
    }
  }

  #snapshotKeyOf({ snapshot }: State): string {
    if (snapshot === undefined) return ''
    // Without access control, only the name tells applications apart.
    const scope = this.session.channel.snapshotScope ?? this.session.options.name
    return JSON.stringify([scope, checkName('snapshot.key', snapshot.key)])
  }
}
