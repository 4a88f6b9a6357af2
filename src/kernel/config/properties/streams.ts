import { duration, flag, group, int } from '../property.js'

const TITLE = 'Persistent streams'
const WAIT = { min: 0, max: 2_147_483_647 }

export const STREAM_PROPERTIES = [
  ...group(TITLE, 'axoniq.axonserver.streams', [
    flag(
      '.buffer-progress',
      false,
      'Persist acknowledgements in batches. This reduces writes, but more events are redelivered after a crash.'
    ),
    duration(
      '.buffer-time-millis',
      1000,
      'How long acknowledgements are buffered if `buffer-progress` is enabled.',
      WAIT
    ),
    duration(
      '.segment-close-seconds',
      10,
      'How long a client has to release a segment before the segment is reassigned.',
      { ...WAIT, unit: 's' }
    )
  ]),
  ...group(TITLE, 'myelin.streams', [
    duration(
      '.lost-client-wait',
      1000,
      "Delay before a segment is reassigned after its client's connection breaks or the leader changes.",
      WAIT
    ),
    duration(
      '.stall-timeout',
      60_000,
      'How long a persistent stream may have no client, or make no progress despite having work, before it is reported. Progress is sampled six times as often.',
      { ...WAIT, min: 1000 }
    ),
    int('.parked-max', 1000, 'Maximum number of parked and waiting events per persistent stream.', {
      min: 1,
      max: 1000
    }),
    int('.streams-max', 1000, 'Maximum number of persistent streams per context.', { min: 1 }),
    int('.segments-max', 256, 'Maximum number of segments per persistent stream.', { min: 1, max: 1024 }),
    int('.clients-max', 1000, 'Maximum number of clients per persistent stream.', { min: 1 })
  ])
]
