import type { Property } from '../property.js'

const PREFIX = 'axoniq.axonserver'

/** Properties of features that this version does not have yet. When you add a feature, remove its properties here. */
const TO_COME: readonly (readonly [reason: string, names: readonly string[]])[] = [
  [
    'This version does not use it.',
    [
      '.cluster.connection-check-delay',
      '.cluster.connection-check-interval',
      '.cluster.connection-wait-time',
      '.enterprise.context-configuration-sync-rate',
      '.context-validation.rate',
      '.context-validation.initial-delay'
    ]
  ],
  ['No other page may show the dashboard in a frame.', ['.accesscontrol.same-origin']],
  [
    'The dashboard gets the newest state once a second.',
    ['.websocket-update.rate', '.websocket-update.initial-delay']
  ],
  [
    'This version does not accept uploaded plugins.',
    [
      '.plugin-package-directory',
      'spring.servlet.multipart.max-file-size',
      'spring.servlet.multipart.max-request-size'
    ]
  ]
]

const REASONS = new Map(
  TO_COME.flatMap(([reason, names]) =>
    names.map(name => [name.startsWith('.') ? PREFIX + name : name, reason] as const)
  )
)

/** Marks a property whose feature is missing as accepted without effect. */
export function markToCome(property: Property): Property {
  const accepted = REASONS.get(property.name)
  return accepted === undefined ? property : { ...property, accepted }
}
