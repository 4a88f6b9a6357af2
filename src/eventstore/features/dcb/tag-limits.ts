import {
  FieldReader,
  type MessageSchema,
  messageSchema,
  ServerError,
  validateMessageWithLists
} from '../../../wire/index.js'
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

const TAGGED_EVENT = messageSchema('event.dcb.TaggedEvent')
/** `RemoveTagsRequest` has the same fields. */
const TAG_CHANGE = messageSchema('event.dcb.AddTagsRequest')

/** Validates a `TaggedEvent`, and counts its tags and metadata entries. Throws if a limit is exceeded or if a reader could not decode it. */
export function validateTaggedEvent(event: Buffer, options: DcbOptions): { tags: number; entries: number } {
  return validateWithTags(event, TAGGED_EVENT, options)
}

/** Like `validateTaggedEvent`, for an `AddTagsRequest` or a `RemoveTagsRequest`. */
export function validateTagChange(request: Buffer, options: DcbOptions): void {
  validateWithTags(request, TAG_CHANGE, options)
}

function validateWithTags(message: Buffer, schema: MessageSchema, { eventTagsMax, tagBytesMax }: DcbOptions) {
  const limit = { entriesMax: eventTagsMax, error: () => tooManyTagsError(eventTagsMax) }
  const entries = validateMessageWithLists(message, schema, limit)
  return { tags: countTags(message, tagBytesMax), entries }
}

/** Counts the tags and checks their size. All three messages keep their tags in the same field. */
function countTags(message: Buffer, tagBytesMax: number): number {
  const reader = new FieldReader(message)
  let tags = 0
  let events = 0
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === TaggedEventField.event && ++events > 1)
      throw reader.malformed('a tagged event contains more than one event')
    if (field !== TaggedEventField.tag) {
      reader.skip(field)
      continue
    }
    tags++
    const tag = reader.message()
    if (tag.end - tag.position > tagBytesMax && tagBytes(tag) > tagBytesMax)
      throw new ServerError(
        'AXONIQ-2001',
        `The key and value of a tag may have at most ${tagBytesMax} bytes in total (myelin.dcb.max-tag-size). Shorten the tag`
      )
  }
  return tags
}

export function tooManyTagsError(tagsMax: number): ServerError {
  return new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${tagsMax} tags (myelin.dcb.max-tags-per-event). Use fewer tags or raise the limit`
  )
}
