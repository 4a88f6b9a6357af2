import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import { stampIn } from '../plugins/server-plugins.js'
import { idIn, secretsIn } from './event-parser.js'
import type { EventRecord, History } from './history.js'

export interface Expectation {
  readonly token?: number | undefined
  /** Events whose transformation was acknowledged before the read started. */
  readonly replaced?: readonly EventRecord[]
}

/** Checks one event that a node has served, and returns its record. */
export function checkEvent(
  world: ClusterWorld,
  history: History,
  bytes: Buffer,
  { token, replaced = [] }: Expectation
): EventRecord {
  const event = world.ledger.events[idIn(bytes) ?? -1]
  demand(event !== undefined, 'complete reads', () => `${history.name} served an event that no client sent`)
  history.stored(event, token)
  const isOriginal = secretsIn(bytes).includes(event.id)
  if (event.entity === '' && isOriginal) event.stamp = stampIn(bytes) ?? event.scheduledStamp
  demand(
    isOriginal || event.transformation !== 'none',
    'complete reads',
    () => `${event} was served without its content`
  )
  demand(
    !isOriginal || !replaced.includes(event),
    'erasure',
    () => `${event} was served with its replaced content`
  )
  return event
}

/** Checks that an entity was served from its first event, without gaps, and including every event in `known` that must be readable. */
export function checkEntity(
  node: string,
  served: readonly EventRecord[],
  known: readonly EventRecord[]
): void {
  for (const [i, event] of served.entries())
    demand(
      event.sequence === i,
      'complete reads',
      () => `${node} served ${event} as event ${i} of its entity`
    )
  const missing = known.find(event => event.mustBeReadable && !served.includes(event))
  demand(missing === undefined, 'linearizable reads', () => `${node} served the entity without ${missing}`)
}

/** Checks that a stream that should have continued at `expected` skipped only deletable events. */
export function checkNoSkip(node: string, history: History, expected: number, token: number): void {
  for (let skipped = expected; skipped < token; skipped++) {
    const event = history.at(skipped)
    const isAllowed = event === undefined ? history.events[0]?.isDeletable : event.isDeletable
    demand(
      isAllowed === true,
      'gapless scans',
      () => `a stream of ${history.name} on ${node} skipped token ${skipped}`
    )
  }
}
