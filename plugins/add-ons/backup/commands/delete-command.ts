import { realpath } from 'node:fs/promises'
import type { ParsedArguments } from '../../../../src/cli/index.js'
import { deleteBackup } from '../delete-backup.js'
import { BLOCKS_DIRECTORY } from '../repository/block-pool.js'
import { isUrl, repositoryOf } from '../repository/locations.js'
import { locate, prepareKernel } from './locate.js'
import { joinLines } from './output.js'

const POOL = new RegExp(`/${BLOCKS_DIRECTORY}/\\w[\\w.-]*(?=/?$)`)

/** Implements `myelin backup delete`. */
export async function deleteCommand(args: ParsedArguments, isJson: boolean): Promise<string> {
  const operand = args.operands[0]!
  const [pool = ''] = (isUrl(operand) && POOL.exec(operand)) || []
  // An unsealed manifest can say only which unsealed blocks to keep.
  const storage = await locate(operand.replace(pool, ''), () => prepareKernel([]), true)
  const folder = isUrl(operand) ? storage.location + pool : await realpath(operand).catch(() => operand)
  // The clock's timers would let the process end while it waits for another deletion.
  const keepAlive = setInterval(() => {}, 60_000)
  await deleteBackup(repositoryOf(storage, folder), folder).finally(() => clearInterval(keepAlive))
  return joinLines([isJson ? JSON.stringify({ folder }) : `Deleted ${folder}`])
}
