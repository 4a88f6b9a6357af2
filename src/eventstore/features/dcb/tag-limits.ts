import { checkMessage, DCB_EVENT_SHAPE, FieldReader, ServerError } from '../../../wire/index.js'
import { TaggedEventField, tagBytes } from '../../core/tags/terms.js'

export interface DcbOptions {
  /** myelin.dcb.max-tags-per-event */
  readonly eventTagsMax: number
  /** myelin.dcb.max-tags-per-transaction */
  readonly transactionTagsMax: number
  /** myelin.dcb.max-tag-size: key and value together. */
  readonly tagBytesMax: number
  /** myelin.dcb.max-criteria-terms */
  readonly criteriaTermsMax: number
}

/**
 * Returns the number of tags of a `TaggedEvent`, or of a request that changes tags, which has them in the same field. Throws when it is
 * beyond a limit, or when clients could not decode the event.
 */
export function checkTagged(message: Buffer, { eventTagsMax, tagBytesMax }: DcbOptions): number {
  const reader = new FieldReader(message)
  let tags = 0
  let events = 0
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === TaggedEventField.event) {
      if (++events > 1) throw reader.malformed('a tagged event holds two events')
      checkMessage(reader.message(), DCB_EVENT_SHAPE)
    } else if (field === TaggedEventField.tag) {
      if (++tags > eventTagsMax) throw tooManyTags(eventTagsMax)
      if (tagBytes(reader.message()) > tagBytesMax)
        throw new ServerError(
          'AXONIQ-2001',
          `Key and value of a tag may have at most ${tagBytesMax} bytes together (myelin.dcb.max-tag-size); shorten the tag`
        )
    } else reader.skip(field)
  }
  return tags
}

export function tooManyTags(tagsMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${tagsMax} tags (myelin.dcb.max-tags-per-event); give it fewer, or raise the limit`
  )
}
