import { ServerError } from '../../wire/index.js'

/** The name of the internal context that replicates the cluster metadata. */
export const ADMIN_CONTEXT = '_admin'
/** The Raft group number, and the context id, of `_admin`. */
export const ADMIN_GROUP = 0

/** Limited because context names are also used as directory names. */
const NAME_LENGTH_MAX = 128
const NAME = /^[a-zA-Z][a-zA-Z_\-0-9]*$/

/** Validates the name of a context or replication group. Throws AXONIQ-2308 if it is invalid. */
export function checkName(name: string): void {
  if (NAME.test(name) && name.length <= NAME_LENGTH_MAX) return
  throw new ServerError(
    'AXONIQ-2308',
    `"${name.slice(0, NAME_LENGTH_MAX)}" is not a valid name for a context or replication group. A name must start with a letter, contain only letters, digits, "-" and "_", and be at most ${NAME_LENGTH_MAX} characters long`
  )
}
