import { BadRequest, type Operation } from '../../src/wire/index.js'

/** Parsing, validating and storing a body take time per value, so its size in bytes does not bound them well enough. */
const VALUES_MAX = 5_000
/** Enough for 1,000 ordinary events, or for one message with the most metadata entries. */
const MESSAGE_VALUES_MAX = 15_000
const MESSAGE_OPERATIONS: readonly (Operation | undefined)[] = [
  'APPEND_EVENT',
  'APPEND_SNAPSHOT',
  'DISPATCH_COMMAND',
  'DISPATCH_QUERY'
]

/** Throws a `BadRequest` with status 413 if a JSON text has more members and array elements than `operation` allows. */
export function checkJsonValues(text: string, operation: Operation | undefined): void {
  const max = MESSAGE_OPERATIONS.includes(operation) ? MESSAGE_VALUES_MAX : VALUES_MAX
  if (text.length > max && countValues(text) > max)
    throw new BadRequest(
      `The request body has more than ${max} JSON values. Split it into several requests`,
      413
    )
}

/** Each nested value follows a comma or an opening bracket outside a string. An empty array or object counts as one more. */
function countValues(text: string): number {
  let values = 0
  let isInString = false
  for (let i = 0; i < text.length; i++) {
    const character = text[i]
    if (character === '"') isInString = !isInString
    else if (isInString) i += character === '\\' ? 1 : 0
    else if (character === ',' || character === '[' || character === '{') values++
  }
  return values
}
