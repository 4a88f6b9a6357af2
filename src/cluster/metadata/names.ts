import { ServerError } from '../../wire/index.js'

/** The name of the internal context that replicates the cluster metadata. */
export const ADMIN_CONTEXT = '_admin'
/** The Raft group number, and the context id, of `_admin`. */
export const ADMIN_GROUP = 0

/** Limited because context names are also used as directory names. */
const NAME_LENGTH_MAX = 128
const NAME = /^[a-zA-Z][a-zA-Z_\-0-9]*$/

/** Returns whether a context or replication group may have this name. */
export function isValidName(name: string): boolean {
  return NAME.test(name) && name.length <= NAME_LENGTH_MAX
}

/** Validates the name of a context or replication group. Throws AXONIQ-2308 if it is invalid. */
export function checkName(name: string): void {
  if (isValidName(name)) return
  throw new ServerError(
    'AXONIQ-2308',
    `"${name.slice(0, NAME_LENGTH_MAX)}" is not a valid name for a context or replication group. A name must start with a letter, contain only letters, digits, "-" and "_", and be at most ${NAME_LENGTH_MAX} characters long`
  )
}

/** Names that Windows reserves for devices, with or without an extension. */
const DEVICE = /^(con|prn|aux|nul|com\d|lpt\d)$/i

/**
 * Returns the generation of the next context with this name, starting at 1. Names are compared case-insensitively, because the data may be
 * on, or later be moved to, a case-insensitive file system.
 */
export function nextGeneration(generations: Readonly<Record<string, number>>, name: string): number {
  let highest = 0
  for (const [known, generation] of Object.entries(generations)) {
    if (known.toLowerCase() !== name.toLowerCase()) continue
    // Upgraded metadata may hold an invalid count for a name inherited from `Object.prototype`, such as "constructor".
    highest = Math.max(highest, Number.isSafeInteger(generation) ? generation : 1)
  }
  return highest + 1
}

/**
 * Returns the name of a context's directory in the event storage. All nodes normally use this name. If unrelated files already occupy it on
 * a node, that node's event store picks a different one.
 */
export function directoryName(name: string, generation: number): string {
  const base = DEVICE.test(name) ? `context.${name}` : name
  return generation === 1 ? base : `${base}.${generation}`
}
