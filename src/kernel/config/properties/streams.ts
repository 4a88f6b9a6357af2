import { duration, flag, group, int } from '../property.js'

const TITLE = 'Persistent streams'
const WAIT = { min: 0, max: 2_147_483_647 }

export const STREAM_PROPERTIES = [
  ...group(TITLE, 'axoniq.axonserver.streams', [
    flag(
      '.buffer-progress',
      false,
      'Stores acknowledgements less often. After a crash, more events are then delivered again.'
    ),
    duration(
      '.buffer-time-millis',
      1000,
      'How long acknowledgements are collected with buffer-progress.',
      WAIT
    ),
    int(
      '.thread-count',
      4,
      'Most processes that evaluate the filters and payload paths of persistent streams.',
      { min: 1 }
    ),
    duration(
      '.segment-close-seconds',
      10,
      'How long a client may take to let go of a segment before the next one gets it.',
      { ...WAIT, unit: 's' }
    )
  ]),
  ...group(TITLE, 'myelin.streams', [
    duration(
      '.lost-client-wait',
      1000,
      'How long segments rest after the call of their client broke, and after a change of leader.',
      WAIT
    ),
    int('.streams-max', 1000, 'Most persistent streams of one context.', { min: 1 }),
    int('.segments-max', 256, 'Most segments of one persistent stream.', { min: 1, max: 1024 }),
    int('.clients-max', 1000, 'Most clients of one persistent stream.', { min: 1 })
  ])
]
