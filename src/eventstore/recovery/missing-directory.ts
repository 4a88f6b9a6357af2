import { REPLACE_ADVICE, StorageDamagedError } from '../../storage/index.js'

/** For a directory that is missing or empty. Throws a StorageDamagedError if the checkpoint of the context has events there. */
export function requireNoEvents(
  context: string,
  directory: string,
  { firstToken, nextToken }: { readonly firstToken: number; readonly nextToken: number }
): void {
  if (nextToken <= firstToken) return
  throw new StorageDamagedError(
    `${directory} is missing or empty, but context ${context} has ${nextToken - firstToken} events there. Nothing was changed. If its volume is not mounted, mount it and restart this node. If the files are lost, restore this node from a backup. ${REPLACE_ADVICE}`
  )
}
