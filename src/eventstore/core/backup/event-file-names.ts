import { parseSegmentFileName } from '../../../storage/index.js'

/** Suffix of the event files in a backup, regardless of the suffix that the node is configured with. */
export const BACKUP_SUFFIX = '.events'

/** Parses the first token from the name of an event file that has `suffix` or `BACKUP_SUFFIX`. Returns undefined for any other name. */
export function parseEventFileName(name: string, suffix: string): number | undefined {
  return parseSegmentFileName(name, suffix) ?? parseSegmentFileName(name, BACKUP_SUFFIX)
}
