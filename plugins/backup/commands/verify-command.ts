import { contextProblems, openBackup } from '../verify.js'
import { describeBackup, describeContext, lines } from './texts.js'

/** Describes an intact backup. Throws for a damaged one, with all problems and what can still be used. */
export async function verifyCommand(folder: string): Promise<string> {
  const { manifest, problems } = await openBackup(folder)
  const report = [describeBackup(manifest), ...problems.map(problem => `  ${problem}`)]
  const intact: string[] = []
  for (const context of manifest.contexts) {
    const { name, checkpoint } = context
    const found = await contextProblems(folder, context)
    if (found.length === 0) {
      intact.push(name)
      report.push(describeContext(name, checkpoint.segments.nextToken - 1))
    } else report.push(`  ${name}: DAMAGED`, ...found.map(problem => `    ${problem}`))
  }
  report.push(...manifest.warnings)
  if (problems.length === 0 && intact.length === manifest.contexts.length)
    return lines([...report, 'All files are intact.'])
  const usable =
    intact.length === 0
      ? 'No context can be restored as it is.'
      : `The configuration and the intact contexts can still be used: myelin backup restore ${folder} --context ${intact.join(',')}`
  const repair =
    'A full event file can be replaced by the file of the same name from another backup or node. Verify again after that.'
  throw new Error([`${folder} is damaged.`, ...report, usable, repair].join('\n'))
}
