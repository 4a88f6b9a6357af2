import type { Property } from '../property.js'

const PREFIX = 'axoniq.axonserver'

/** Properties of features that this version does not have yet. When you add a feature, remove its properties here. */
const TO_COME: readonly (readonly [reason: string, names: readonly string[]])[] = [
  [
    'Myelin does not use this setting.',
    [
      '.cluster.connection-check-delay',
      '.cluster.connection-check-interval',
      '.cluster.connection-wait-time',
      '.enterprise.context-configuration-sync-rate',
      '.context-validation.rate',
      '.context-validation.initial-delay'
    ]
  ],
  ['The dashboard can never be shown in a frame.', ['.accesscontrol.same-origin']],
  [
    'The dashboard is updated once per second.',
    ['.websocket-update.rate', '.websocket-update.initial-delay']
  ],
  [
    'Myelin does not support uploading plugins.',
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
  const noEffect = REASONS.get(property.name)
  return noEffect === undefined ? property : { ...property, noEffect }
}
