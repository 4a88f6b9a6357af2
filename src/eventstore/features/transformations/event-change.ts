import { readEventContent, replaceFields, scanEvent, wrapMessage } from '../../../wire/index.js'
import { validateClassicEvent } from '../../core/append/append-limits.js'
import {
  asClassicEvent,
  encodeAggregateApiEvent,
  isAggregateApiEvent,
  isTagged
} from '../../core/append/stored-event.js'
import { FOOTER_BYTES_PER_CHANGE } from './disk-space.js'
import { type ChangeBounds, transformationError } from './transformation.js'
import type { EventChange } from './transformation-store.js'

/** Field number of `Event.payload` in event.proto. The lower fields are identifier, aggregate id, sequence number, type and timestamp. */
const PAYLOAD_FIELD = 6
/** Clients recognize a deleted event by this payload type. */
const EMPTY_PAYLOAD = wrapMessage(PAYLOAD_FIELD, wrapMessage(1, Buffer.from('empty')))
const FIXED_FIELDS = [
  ['aggregateIdentifier', 'aggregate identifier'],
  ['aggregateType', 'aggregate type'],
  ['aggregateSequenceNumber', 'sequence number']
] as const

export interface CheckedChange extends EventChange {
  readonly bounds: ChangeBounds
}

/**
 * Builds the change that replaces a stored event with `replacement`, an encoded `Event`. Without a replacement, the change removes the
 * payload and metadata. Throws if the change is not allowed.
 */
export function prepareChange(token: number, stored: Buffer, replacement: Buffer | undefined): CheckedChange {
  if (isTagged(stored))
    throw transformationError(
      `Event ${token} was appended with tags (DCB), and the protocol cannot transform such events. Omit it from the transformation`
    )
  const before = asClassicEvent(stored, token)
  if (replacement !== undefined) checkReplacement(token, before, replacement)
  const after = replacement ?? withContent(before, EMPTY_PAYLOAD)
  const event = isAggregateApiEvent(stored) ? encodeAggregateApiEvent(after) : after
  const { timestampMs } = scanEvent(after)
  const bounds = {
    from: token,
    to: token + 1,
    growthBytes: Math.max(0, event.length + FOOTER_BYTES_PER_CHANGE - stored.length),
    eventBytesMax: event.length,
    postdated: timestampMs > scanEvent(before).timestampMs ? { token, timestampMs } : undefined
  }
  return { token, event, bounds }
}

function checkReplacement(token: number, original: Buffer, replacement: Buffer): void {
  validateClassicEvent(replacement)
  const before = readEventContent(original).event
  const after = readEventContent(replacement).event
  for (const [field, name] of FIXED_FIELDS) {
    if (before[field] === after[field]) continue
    throw transformationError(
      `The replacement for event ${token} has the ${name} "${String(after[field]).slice(0, 200)}", but the stored event has a different value. A transformation cannot change this field. Check the token, and copy the field from the stored event`
    )
  }
}

function withContent(event: Buffer, content: Buffer): Buffer {
  return replaceFields(event, tag => tag >>> 3 >= PAYLOAD_FIELD, content)
}
