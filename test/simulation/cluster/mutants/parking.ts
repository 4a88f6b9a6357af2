import type { ClusterMutant } from './mutants.js'

/** Mutants of the rules for parking the events of persistent streams. */
export const PARKING_MUTANTS: readonly ClusterMutant[] = [
  {
    name: 'skip-moves-all-segments',
    description: 'a skip moves every segment past the event',
    patches: [
      {
        file: 'src/eventstore/features/streams/parked-events',
        find: "[{ generation, segment, position: token, error: '' }]",
        replace: 'record.positions.map((_, segment) => ({ generation, segment, position: token }))'
      }
    ],
    invariant: 'parked events',
    with: ['streams', 'crash'],
    seed: 1
  },
  {
    name: 'skip-ignores-token',
    description: 'a skip does not check that the segment is stuck at its event',
    patches: [
      {
        file: 'src/eventstore/features/streams/parked-events',
        find: 'suspect?.token !== token',
        replace: 'suspect === undefined'
      }
    ],
    invariant: 'parked events',
    with: ['streams', 'crash'],
    seed: 1
  },
  {
    name: 'failed-retry-unparks',
    description: 'an event whose retry has failed is no longer parked',
    patches: [
      {
        file: 'src/eventstore/features/streams/stream-record',
        find: "retry.kind === 'handled'",
        replace: "retry.kind !== 'moved'"
      }
    ],
    invariant: 'parked events',
    with: ['streams', 'crash'],
    seed: 1
  },
  {
    name: 'parked-not-loaded',
    description: 'a restart forgets the parked events',
    patches: [
      {
        file: 'src/eventstore/features/streams/stream-state',
        find: 'positions: JSON.parse(',
        replace: 'parked: undefined, positions: JSON.parse('
      }
    ],
    invariant: 'parked events',
    with: ['streams', 'crash'],
    seed: 1
  }
]
