import { peekField, ServerError } from '../wire/index.js'

/** Maximum length of a name or an id that a client chooses. The server retains them, and repeats them in lists, errors and logs. */
export const NAME_CHARACTERS_MAX = 1024

/** Throws AXONIQ-2001 if `name` is longer than `NAME_CHARACTERS_MAX`. `what` describes it in the error, as in `client id`. */
export function checkName(what: string, name: string): void {
  if (name.length <= NAME_CHARACTERS_MAX) return
  throw new ServerError(
    'AXONIQ-2001',
    `The ${what} "${truncate(name, 40)}" has ${name.length} characters, but the limit is ${NAME_CHARACTERS_MAX}. Use a shorter one.`
  )
}

/** Shortens `text` to at most `charactersMax` characters, of which the last is an ellipsis. */
export function truncate(text: string, charactersMax: number): string {
  if (text.length <= charactersMax) return text
  // A slice would keep the whole text in memory. The copy also replaces half of a surrogate pair.
  return Buffer.from(`${text.slice(0, charactersMax - 1)}…`).toString()
}

/** Reads a name or an id from a message that may be invalid, to report an error. Returns an empty string if there is none. */
export function peekName(message: Buffer, field: number): string {
  // A character takes at most three bytes, so this is enough to tell whether the name is too long.
  return truncate(
    peekField(message, field).toString('utf8', 0, 3 * NAME_CHARACTERS_MAX + 1),
    NAME_CHARACTERS_MAX
  )
}
