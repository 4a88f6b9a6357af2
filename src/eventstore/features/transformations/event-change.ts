import { readEventContent, replaceFields, toDcbEvent, wrapMessage } from '../../../wire/index.js'
import { validateClassicEvent } from '../../core/append/append-limits.js'
import {
  asClassicEvent,
  encodeAggregateApiEvent,
  isAggregateApiEvent,
  isTagged,
  scanStoredEvent,
  withDcbEvent
} from '../../core/append/stored-event.js'
import { eventName } from '../../core/tags/terms.js'
import { FOOTER_BYTES_PER_CHANGE } from './disk-space.js'
import { type ChangeBounds, transformationError } from './transformation.js'
import type { EventChange } from './transformation-store.js'

/** Field number of `Event.payload` in event.proto. The lower fields are identifier, aggregate id, sequence number, type and timestamp. */
const PAYLOAD_FIELD = 6
/** Clients recognize a deleted event by this payload type. */
const EMPTY_PAYLOAD = wrapMessage(PAYLOAD_FIELD, wrapMessage(1, Buffer.from('empty')))

/** The fields that a replacement must not change, by their names in errors. */
type FixedFields = Readonly<Record<string, (event: ReturnType<typeof readEventContent>['event']) => unknown>>

const CLASSIC_FIELDS: FixedFields = {
  'aggregate identifier': event => event.aggregateIdentifier,
  'aggregate type': event => event.aggregateType,
  'sequence number': event => event.aggregateSequenceNumber
}
/** A tagged event keeps its name, so that every condition and every source matches the same events as before. */
const TAGGED_FIELDS: FixedFields = {
  identifier: event => event.messageIdentifier,
  timestamp: event => event.timestamp,
  'payload type': event => event.payload?.type ?? ''
}

export interface CheckedChange extends EventChange {
  readonly bounds: ChangeBounds
  readonly keepsName: boolean
}

/**
 * Builds the change that replaces a stored event with `replacement`: an encoded `Event` of event.proto. Without a replacement, the change
 * removes the payload and metadata. Throws if the change is not allowed.
 */
export function prepareChange(token: number, stored: Buffer, replacement: Buffer | undefined): CheckedChange {
  const event = isTagged(stored)
    ? asTaggedReplacement(token, stored, replacement)
    : asClassicReplacement(token, stored, replacement)
  const { timestampMs } = scanStoredEvent(event)
  const bounds = {
    from: token,
    to: token + 1,
    growthBytes: Math.max(0, event.length + FOOTER_BYTES_PER_CHANGE - stored.length),
    eventBytesMax: event.length,
    postdated: timestampMs > scanStoredEvent(stored).timestampMs ? { token, timestampMs } : undefined
  }
  return { token, event, bounds, keepsName: eventName(event) === eventName(stored) }
}

/** Returns a tagged event with the version, payload and metadata of an `Event` of event.proto, the only kind that the protocol can send. */
function asTaggedReplacement(token: number, stored: Buffer, replacement: Buffer | undefined): Buffer {
  if (replacement === undefined)
    throw transformationError(
      `Event ${token} was appended with tags (DCB), and cannot be deleted, because decisions may depend on it. Replace it with an event of the same type, or mask its fields with "myelin erase --field"`
    )
  checkReplacement(token, asClassicEvent(stored, token), replacement, TAGGED_FIELDS)
  return withDcbEvent(stored, toDcbEvent(replacement, { keepsEmptyVersion: true }))
}

function asClassicReplacement(token: number, stored: Buffer, replacement: Buffer | undefined): Buffer {
  const before = asClassicEvent(stored, token)
  if (replacement !== undefined) checkReplacement(token, before, replacement, CLASSIC_FIELDS)
  const after = replacement ?? withContent(before, EMPTY_PAYLOAD)
  return isAggregateApiEvent(stored) ? encodeAggregateApiEvent(after) : after
}

function checkReplacement(token: number, original: Buffer, replacement: Buffer, fixed: FixedFields): void {
  validateClassicEvent(replacement)
  const before = readEventContent(original).event
  const after = readEventContent(replacement).event
  for (const [name, read] of Object.entries(fixed)) {
    if (read(before) === read(after)) continue
    throw transformationError(
      `The replacement for event ${token} has the ${name} "${String(read(after)).slice(0, 200)}", but the stored event has a different value. A transformation cannot change this field. Check the token, and copy the field from the stored event`
    )
  }
}

/** Returns whether a change deletes its event. */
export function isDeletion({ token, event }: EventChange): boolean {
  return !isTagged(event) && asClassicReplacement(token, event, undefined).equals(event)
}

function withContent(event: Buffer, content: Buffer): Buffer {
  return replaceFields(event, tag => tag >>> 3 >= PAYLOAD_FIELD, content)
}
