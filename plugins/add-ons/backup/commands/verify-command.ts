import { NOT_CURRENT_EXIT_CODE } from '../gaps.js'
import { isSealed, type OpenedBackup, verifyContext } from '../verify.js'
import { backupJson, describeBackup, describeContext, joinLines, stalenessWarnings } from './output.js'

/**
 * Implements `myelin backup verify`. Returns a description of an intact backup, with exit code 0 if it is current and 3 otherwise. If the
 * backup is corrupt, throws an error that lists every problem and what can still be restored.
 */
export async function verifyCommand(
  backup: OpenedBackup,
  isJson = false
): Promise<{ text: string; exitCode: number }> {
  const { repository, directory, manifest } = backup
  const problems = [...backup.problems, ...((await repository.verifyRest?.(backup)) ?? [])]
  const { gaps } = manifest
  const report = [describeBackup(manifest), ...problems.map(problem => `  ${problem}`)]
  const intact: string[] = []
  for (const context of manifest.contexts) {
    const { name, checkpoint } = context
    const fileProblems = await verifyContext(backup, context)
    if (fileProblems.length === 0) {
      intact.push(name)
      report.push(describeContext(name, checkpoint.segments.nextToken - 1, gaps))
    } else report.push(`  ${name}: CORRUPT`, ...fileProblems.map(problem => `    ${problem}`))
  }
  report.push(...stalenessWarnings(manifest))
  if (problems.length === 0 && intact.length === manifest.contexts.length)
    return {
      text: joinLines(
        isJson
          ? [JSON.stringify(backupJson(backup))]
          : [...report, `All files are intact${isSealed(backup) ? ' and authentic' : ''}.`]
      ),
      exitCode: gaps.length > 0 ? NOT_CURRENT_EXIT_CODE : 0
    }
  const usable =
    intact.length === 0
      ? 'No context can be restored from the backup in this state.'
      : `The cluster metadata and the intact contexts can still be restored: myelin backup restore ${directory} --context ${intact.join(',')}`
  const repair = repository.isRemote
    ? 'Delete any corrupt block. If the node still has the data, myelin backup create then uploads what is missing, which also repairs this one.'
    : 'If a full segment is corrupt, replace its file with the file of the same name from another backup or node, then verify the backup again.'
  throw new Error([`${directory} is corrupt.`, ...report, usable, repair].join('\n'))
}
