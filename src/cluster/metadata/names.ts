import { ServerError } from '../../wire/index.js'

export const ADMIN_CONTEXT = '_admin'
export const ADMIN_GROUP = 0

/** The names are also used for directories. */
const NAME_LENGTH_MAX = 128
const NAME = /^[a-zA-Z][a-zA-Z_\-0-9]*$/

/** Of a context or a replication group. Throws AXONIQ-2308. */
export function checkName(name: string): void {
  if (NAME.test(name) && name.length <= NAME_LENGTH_MAX) return
  throw new ServerError(
    'AXONIQ-2308',
    `"${name.slice(0, NAME_LENGTH_MAX)}" is no name for a context or replication group: a letter, then letters, digits, "-" or "_", at most ${NAME_LENGTH_MAX} in all`
  )
}
