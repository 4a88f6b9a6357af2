// The server and the browser both compile this file.
import type { PersistentStreamSummary, UnhandledEvent } from './state.js'

type Stream = Pick<PersistentStreamSummary, 'id' | 'segments' | 'parked'>

export function stuckEvents({ id: stream, segments }: Stream): UnhandledEvent[] {
  return segments.flatMap(({ segment, error, suspect }) =>
    suspect ? { ...suspect, state: 'stuck', stream, segment, error } : []
  )
}

export function parkedEvents({ id: stream, parked }: Stream): UnhandledEvent[] {
  return parked.map(event => ({ ...event, state: 'parked', stream }))
}
