import type { BackupEntry, BackupList } from '../../../../src/api/index.js'
import { autoWidthTable, type NamedCommand } from '../../../../src/cli/index.js'
import { BackupCatalog } from '../backup-catalog.js'
import { formatTime } from '../format-time.js'
import { locate, prepareKernel } from './locate.js'
import { explainNotLoaded } from './not-loaded.js'
import { joinLines } from './output.js'

/** The node reads every manifest the first time. */
const TIMEOUT_MS = 120_000

/** Implements `myelin backup list`. The table goes to standard output, and any problems to standard error. */
export async function listCommand(
  ...[options, server, warn]: Parameters<NamedCommand['run']>
): Promise<string> {
  const [operand] = options.operands
  const list: Omit<BackupList, 'node'> & { node?: string } =
    operand === undefined
      ? await server.get<BackupList>('/internal/backups/list', TIMEOUT_MS).catch(explainNotLoaded)
      : await new BackupCatalog(
          await locate(operand, () => prepareKernel([]), options.has('allow-unsealed'))
        ).list()
  if (server.isJson) return joinLines([JSON.stringify(list)])
  const { node, location, backups, isTruncated, schedule } = list
  for (const { name, folder, problem, removedContexts, retained } of backups) {
    if (problem !== undefined) warn(problem.includes(folder) ? problem : `${name}: ${problem}`)
    if (removedContexts !== undefined)
      warn(`${name}: Pruning removed ${removedContexts.join(', ')}, and retained the rest.`)
    if (retained !== undefined) warn(retained)
  }
  const former = backups.filter(({ needsFormerKey }) => needsFormerKey)
  if (former.length > 0)
    warn(`A former key is still needed for ${former.length} of these backups, such as ${former[0]!.folder}`)
  if (isTruncated) warn(`The list may be incomplete, because ${location} has too many entries`)
  if (schedule?.failure !== undefined) warn(schedule.failure)
  const table =
    backups.length === 0
      ? `${node === undefined ? 'There are' : `${node} has`} no backups in ${location}\n`
      : autoWidthTable([
          ['Directory', 'Taken', 'Node', 'State', 'Size', 'Contexts', 'Events'],
          ...backups.map(toRow)
        ])
  if (schedule?.nextAtMs === undefined) return table
  return `${table}The next scheduled backup starts at ${formatTime(schedule.nextAtMs)}\n`
}

function toRow({ folder, takenAtMs, node = '-', state, bytes, contexts }: BackupEntry): unknown[] {
  if (takenAtMs === undefined || bytes === undefined) return [folder, '-', node, state, '-', '-', '-']
  const events = contexts.reduce((sum, { lastToken }) => sum + lastToken + 1, 0)
  return [
    folder,
    formatTime(takenAtMs),
    node,
    state,
    `${(bytes / 1e6).toFixed(1)} MB`,
    contexts.length,
    events
  ]
}
