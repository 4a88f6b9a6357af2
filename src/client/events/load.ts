import type { Session } from '../calls/session.js'
import { initialOf, type State } from '../model/state.js'
import { encodeCriteria } from './criteria.js'
import type { Reader } from './reader.js'

/** Folds each state. The marker is valid for a condition on the criteria of all of them. */
export async function loadStates(
  _session: Session,
  reader: Reader,
  states: readonly State[],
  signal: AbortSignal | undefined
): Promise<{ values: unknown[]; marker: number }> {
  const values: unknown[] = []
  let marker = Number.POSITIVE_INFINITY
  for (const state of states) {
    let value = initialOf(state)
    const history = reader.source(encodeCriteria(state.criteria), 0, signal)
    for await (const event of history) value = await state.evolve(value, event)
    values.push(value)
    marker = Math.min(marker, history.marker)
  }
  return { values, marker }
}
