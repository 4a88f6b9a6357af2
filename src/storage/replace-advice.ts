/**
 * The end of every message that advises to let a node begin empty. A node cannot know whether it has the last copy of a context, so no
 * message advises to delete data.
 */
export const REPLACE_ADVICE =
  'If all its contexts have a leader on other nodes ("myelin contexts" there), this node can also join again with empty directories: move the old ones aside, and keep them until it has caught up. Otherwise it may have the last copy: delete nothing, and see docs/recovery.md. A SECONDARY may always have the last copy of old events'
