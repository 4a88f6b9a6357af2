import { messageSchema, readAggregateKey, ServerError, validateMessage } from '../../../wire/index.js'

const CLASSIC_EVENT = messageSchema('event.Event')

/** In a DCB context, each append to an aggregate copies the aggregate's stored type into the log, however small the append is. */
const AGGREGATE_TYPE_BYTES_MAX = 1000

/**
 * Validates an `Event` of event.proto before it is stored, because a reader that cannot decode it would be blocked forever. Returns and
 * throws like `validateMessage`. Also throws AXONIQ-2001 if the aggregate type is too long.
 */
export function validateClassicEvent(event: Buffer): number {
  const entries = validateMessage(event, CLASSIC_EVENT)
  const typeBytes = event.length > AGGREGATE_TYPE_BYTES_MAX ? (readAggregateKey(event)?.type.length ?? 0) : 0
  if (typeBytes > AGGREGATE_TYPE_BYTES_MAX)
    throw new ServerError(
      'AXONIQ-2001',
      `An aggregate type may have at most ${AGGREGATE_TYPE_BYTES_MAX} bytes, but this one has ${typeBytes}. Use a shorter name`
    )
  return entries
}
