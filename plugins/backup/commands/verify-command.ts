import { type FileSystem, NodeFileSystem } from '../../../src/storage/index.js'
import { gapsOf, NOT_CURRENT_EXIT_CODE } from '../gaps.js'
import { contextProblems, openBackup } from '../verify.js'
import { describeBackup, describeContext, describeCurrency, lines } from './texts.js'

/** Describes an intact backup; the exit code says whether it is current. Throws for a damaged one, with all problems and what can still be used. */
export async function verifyCommand(
  folder: string,
  fs: FileSystem = new NodeFileSystem()
): Promise<{ text: string; exitCode: number }> {
  const { manifest, problems } = await openBackup(fs, folder)
  const gaps = gapsOf(manifest)
  const report = [describeBackup(manifest), ...problems.map(problem => `  ${problem}`)]
  const intact: string[] = []
  for (const context of manifest.contexts) {
    const { name, checkpoint } = context
    const found = await contextProblems(fs, folder, context)
    if (found.length === 0) {
      intact.push(name)
      report.push(
        describeContext(
          name,
          checkpoint.segments.nextToken - 1,
          gaps.some(gap => gap.context === name)
        )
      )
    } else report.push(`  ${name}: DAMAGED`, ...found.map(problem => `    ${problem}`))
  }
  report.push(...describeCurrency(manifest))
  if (problems.length === 0 && intact.length === manifest.contexts.length)
    return {
      text: lines([...report, 'All files are intact.']),
      exitCode: gaps.length > 0 ? NOT_CURRENT_EXIT_CODE : 0
    }
  const usable =
    intact.length === 0
      ? 'No context can be restored as it is.'
      : `The configuration and the intact contexts can still be used: myelin backup restore ${folder} --context ${intact.join(',')}`
  const repair =
    'A full event file can be replaced by the file of the same name from another backup or node. Verify again after that.'
  throw new Error([`${folder} is damaged.`, ...report, usable, repair].join('\n'))
}
