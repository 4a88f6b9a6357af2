import { REPLACE_ADVICE, StorageCorruptionError } from '../../../storage/index.js'
import { LABEL_FILE } from '../removal/replica-label.js'

/** For a directory that is missing or empty. Throws a StorageCorruptionError if the checkpoint of the context has events there. */
export function requireNoEvents(
  context: string,
  directory: string,
  { firstToken, nextToken }: { readonly firstToken: number; readonly nextToken: number }
): void {
  if (nextToken <= firstToken) return
  throw new StorageCorruptionError(
    `${directory} is missing or empty, but context ${context} has ${nextToken - firstToken} events there. Nothing was changed. If its volume is not mounted, mount it and restart this node. If the files are lost, restore this node from a backup. ${REPLACE_ADVICE}`
  )
}

/** The reason for leaving a directory alone that may be a bare mount point, and the way on. */
export function mayBeUnmounted(directory: string): string {
  return `${directory} is missing or empty. If its volume is not mounted, mount it. If the files are lost, create an empty file ${LABEL_FILE} there`
}
