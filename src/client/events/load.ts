/** Reads and folds the states of a decision (ADR 64). */
import { rpcs } from '../../wire/generated/rpcs.js'
import type { StateSnapshots } from '../../wire/generated/states.js'
import { failOnMove, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { checkName } from '../check.js'
import { ConnectionError, hasCode } from '../errors.js'
import { isPromise } from '../model/schema.js'
import { initialOf, type State } from '../model/state.js'
import { encodeCriteria } from './criteria.js'
import type { Reader } from './reader.js'
import { decodeSnapshot, SnapshotWriter, UNREADABLE } from './snapshots.js'
import { fromSequenced } from './stored-events.js'

interface Loaded {
  readonly values: unknown[]
  readonly marker: number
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
  load(states: readonly State[], signal: AbortSignal | undefined): Promise<Loaded> {
    if (states.length === 1 && states[0]!.snapshot === undefined) return this.#sourceEach(states, signal)
    // Each attempt starts over, because the next node has another head and other snapshots.
    return retrying(new TimedRetry(this.session, signal), () => this.#loadTogether(states, signal)).catch(
      error => {
        if (!hasCode(error, 'AXONIQ-1002')) throw error
        return this.#sourceEach(states, signal)
      }
    )
  }

  /** Makes one call per state, which every server supports. The first call sets the marker, and the later ones reach at least as far. */
  async #sourceEach(states: readonly State[], signal: AbortSignal | undefined): Promise<Loaded> {
    const values: unknown[] = []
    let marker = Number.POSITIVE_INFINITY
    for (const state of states) {
      let value = initialOf(state)
      const history = this.reader.source(encodeCriteria(state.criteria), 0, signal)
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

  async #loadTogether(
    states: readonly State[],
    signal: AbortSignal | undefined,
    ignoresSnapshots = false
  ): Promise<Loaded> {
    // Without access control, only the name tells applications apart.
    const scope = this.session.channel.snapshotScope ?? this.session.options.name
    const queries = states.map(({ criteria, snapshot }) => ({
      criterion: encodeCriteria(criteria),
      snapshotKey: snapshot ? JSON.stringify([scope, checkName('snapshot.key', snapshot.key)]) : ''
    }))
    const call = failOnMove(await this.session.open(rpcs.States.Load, signal))
    call.write({ state: ignoresSnapshots ? queries.map(query => ({ ...query, snapshotKey: '' })) : queries })
    call.end()
    let cache: StateSnapshots | undefined
    let values: unknown[] = []
    let [index, eventCount, marker] = [0, 0, 0]
    for await (const { result } of call) {
      if (result?.$case === 'event') {
        const value = states[index]!.evolve(values[index], fromSequenced(result.value))
        values[index] = isPromise(value) ? await value : value
        eventCount++
      } else if (result?.$case === 'snapshots') {
        cache = result.value
        values = cache.data.map((data, i) => (data.length > 0 ? decodeSnapshot(data) : initialOf(states[i]!)))
        if (values.includes(UNREADABLE)) return this.#loadTogether(states, signal, true)
      } else if (result?.$case === 'consistencyMarker') {
        marker = result.value
        const { snapshot } = states[index]!
        const { data, generation, bytesMax } = cache!
        const request = { state: queries[index], generation, consistencyMarker: marker }
        if (snapshot && eventCount >= snapshot.every)
          this.#snapshots.save(snapshot.key, values[index], request, bytesMax)
        else if (snapshot && data[index]!.length === 0) this.#snapshots.check(snapshot.key, values[index])
        index++
        eventCount = 0
      }
    }
    if (index < states.length) throw new ConnectionError('The server ended a read without a marker')
    this.reader.knownHead = Math.max(this.reader.knownHead, marker)
    return { values, marker }
  }
}
