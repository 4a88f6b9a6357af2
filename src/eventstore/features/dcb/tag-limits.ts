import { checkMessage, DCB_EVENT_SHAPE, FieldReader, ServerError } from '../../../wire/index.js'
import { TaggedEventField, tagBytes } from '../../core/tags/terms.js'

/** Limits on tags and criteria. */
export interface DcbOptions {
  /** myelin.dcb.max-tags-per-event */
  readonly eventTagsMax: number
  /** myelin.dcb.max-tags-per-transaction */
  readonly transactionTagsMax: number
  /** myelin.dcb.max-tag-size: the combined size of key and value. */
  readonly tagBytesMax: number
  /** myelin.dcb.max-criteria-terms */
  readonly criteriaTermsMax: number
}

/**
 * Validates a `TaggedEvent` or a tag change request, and returns the number of tags. Both messages keep their tags in the same field.
 * Throws if a limit is exceeded or if clients would be unable to decode the event.
 */
export function validateAndCountTags(message: Buffer, { eventTagsMax, tagBytesMax }: DcbOptions): number {
  const reader = new FieldReader(message)
  let tags = 0
  let events = 0
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === TaggedEventField.event) {
      if (++events > 1) throw reader.malformed('a tagged event contains more than one event')
      checkMessage(reader.message(), DCB_EVENT_SHAPE)
    } else if (field === TaggedEventField.tag) {
      if (++tags > eventTagsMax) throw tooManyTagsError(eventTagsMax)
      if (tagBytes(reader.message()) > tagBytesMax)
        throw new ServerError(
          'AXONIQ-2001',
          `The key and value of a tag may have at most ${tagBytesMax} bytes in total (myelin.dcb.max-tag-size). Shorten the tag`
        )
    } else reader.skip(field)
  }
  return tags
}

export function tooManyTagsError(tagsMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${tagsMax} tags (myelin.dcb.max-tags-per-event). Use fewer tags or raise the limit`
  )
}
