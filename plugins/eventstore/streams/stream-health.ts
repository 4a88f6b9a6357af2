import {
  type ContextStore,
  type EventStore,
  type StreamRecord,
  streamFeature
} from '../../../src/eventstore/index.js'
import { type HealthCheck, healthOf, type Problem } from '../../../src/kernel/index.js'

const RETRY_REMEDY =
  'Fix the cause. Failed events are retried automatically, and you can also retry or discard them now'

/** Creates the `persistentStreams` component of /actuator/health, which is WARN while a stream of a local replica needs attention. */
export function streamHealth(eventStore: Pick<EventStore, 'stores'>): HealthCheck {
  return {
    name: 'persistentStreams',
    check: () => {
      const problems: Problem[] = []
      let inError = 0
      for (const store of eventStore.stores())
        for (const record of store.feature(streamFeature).records.values()) {
          const problem = problemOf(store, record)
          if (problem === undefined) continue
          problems.push(problem)
          if (problem.kind === 'streamFailing' && problem.quote) inError++
        }
      return healthOf(problems, { inError })
    }
  }
}

/** Returns the most pressing problem of a stream. It follows from the replicated state, so all replicas report the same. */
function problemOf(store: ContextStore, record: StreamRecord): Problem | undefined {
  const { monitor, deliveries } = store.feature(streamFeature)
  if (monitor.isPaused(record)) return undefined
  const { id, errors, stalls = {}, parked = [], abandonedSinceMs } = record
  const failing = Object.keys(errors).find(segment => errors[+segment] !== '')
  const problem = (kind: Problem['kind'], state: string, meaning: string, remedy: string): Problem => ({
    kind,
    severity: 'degraded',
    context: store.name,
    subject: id,
    isClusterWide: true,
    title: `A persistent stream of ${store.name} ${state}: ${id}`,
    meaning: `Its projections may be out of date. ${meaning}`,
    quote: failing && errors[+failing],
    remedy: `${remedy} (see docs/how-to/unblock-a-persistent-stream.md). For details`,
    command: ['streams', '-c', store.name]
  })
  const stuck = failing ?? Object.keys(stalls).find(segment => monitor.isOverdue(stalls[+segment]!.sinceMs))
  const cause = stuck === undefined ? 'No application has it open' : describeSegment(record, +stuck)
  if (monitor.isOverdue(abandonedSinceMs))
    return problem(
      'streamAbandoned',
      'has no client',
      cause,
      'Start its application, or pause or delete the stream'
    )
  const remedy = 'Fix the cause in the application, or skip the event'
  const waiting = describeWaiting(parked, () => deliveries.roomOf(id) <= 0)
  // A segment that waits for a parked event is stalled too, but that event is the cause.
  if (waiting !== undefined && failing === undefined && (waiting.isStopping || stuck === undefined)) {
    const { meaning, quote } = waiting
    return { ...problem('streamFailing', 'is in error', '', RETRY_REMEDY), meaning, quote }
  }
  if (stuck !== undefined)
    return problem('streamFailing', failing === undefined ? 'is stalled' : 'is in error', cause, remedy)
  if (parked.every(({ keyHash, isRetrying }) => keyHash !== undefined && isRetrying)) return undefined
  return problem(
    'eventsParked',
    'has parked events',
    `It has skipped ${parked.length}, starting with event ${parked[0]!.token}`,
    'Fix the handler and retry them, or discard them'
  )
}

/** Describes the event that stops a stream which keeps the order, or else the first one that waits for a retry. */
function describeWaiting(parked: NonNullable<StreamRecord['parked']>, hasNoRoom: () => boolean) {
  const failed = parked.filter(({ keyHash, attempts }) => keyHash !== undefined && attempts > 0)
  const isFull = failed.length > 0 && hasNoRoom()
  const first = failed.find(each => each.stopsSegment) ?? failed.find(each => each.isRetrying || isFull)
  if (first === undefined) return undefined
  const { token, type, id, attempts, stopsSegment, error } = first
  const failure = `Event ${token} (${type}, id ${id}) has failed ${attempts === 1 ? 'once' : `${attempts} times`}`
  const effect = isFull
    ? `The stream has reached its limit of ${parked.length} parked events, and stops until it has fewer`
    : `${stopsSegment ? 'All later events of its segment' : 'The later events of its entity'} wait for it`
  return { meaning: `${failure}. ${effect}`, quote: error, isStopping: isFull || stopsSegment }
}

function describeSegment({ stalls, positions }: StreamRecord, segment: number): string {
  const { token = positions[segment]! + 1, type, id, isIsolated, attempts } = stalls?.[segment]?.suspect ?? {}
  const place = isIsolated ? `at event ${token} (${type}, id ${id})` : `at or after event ${token}`
  const count = attempts ? ` after ${attempts} ${attempts === 1 ? 'attempt' : 'attempts'}` : ''
  return `Segment ${segment} is stuck ${place}${count}`
}
