/**
 * The end of every message that advises to let a node begin empty. A node cannot know whether it has the last copy of a context, so no
 * message advises to delete data.
 */
export const REPLACE_ADVICE =
  'If all its contexts have a leader on other nodes ("myelin contexts" there), this node can also join again with empty directories: move the old ones aside, and keep them until it has caught up. Otherwise it may have the last copy: delete nothing, and see docs/recovery.md. A SECONDARY may always have the last copy of old events'

/** For a member of a group that has lost votes or acknowledged entries. It must not take part under its old member id again. */
export const REJOIN_ADVICE =
  'Stop this node, move only its journal away and start it: it keeps its events, and joins again as a new member'

/** Follows every advice to restore directories from a copy. With its old journal, a member would vote as if it had lost nothing. */
export const COLD_COPY_ADVICE =
  'A member of a cluster must be restored without its journal, so that it joins again as a new member'
