import { parseSegmentFileName } from '../../../storage/index.js'

/** Backups name their event files like this, whatever the node's suffix is. */
export const BACKUP_SUFFIX = '.events'

/** Returns the first token of an event file that a node with this suffix or a backup has named; undefined for any other file. */
export function parseEventFileName(name: string, suffix: string): number | undefined {
  return parseSegmentFileName(name, suffix) ?? parseSegmentFileName(name, BACKUP_SUFFIX)
}
