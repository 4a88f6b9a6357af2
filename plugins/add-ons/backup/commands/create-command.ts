import { type NamedCommand, UsageError } from '../../../../src/cli/index.js'
import type { BackupProgress, BackupReport, BackupStarted, BackupStatus } from '../backup-status.js'
import { isContextMissing, NOT_CURRENT_EXIT_CODE } from '../gaps.js'
import { isUrl, parseBucketUrl } from '../repository/locations.js'
import { explainNotLoaded } from './not-loaded.js'
import { describeContext, joinLines } from './output.js'
import { pollUntilEnded } from './poll.js'

const STATUS_PATH = '/v1/backups'
const COUNT_OPTIONS = {
  keep: 'keep',
  'keep-hourly': 'keepHourly',
  'keep-daily': 'keepDaily',
  'keep-monthly': 'keepMonthly'
}
const ADVICE = 'Run the same command again to resume the backup'

/** Implements `myelin backup create`: starts a backup on the node and polls until it has finished. */
export const createCommand: NamedCommand['run'] = async (options, server, warn) => {
  const counts = Object.entries(COUNT_OPTIONS).filter(([option]) => options.isGiven(option))
  if (counts.length > 0 && !options.isGiven('keep')) throw new UsageError(`--${counts[0]![0]} needs --keep`)
  const target = options.operands[0]!
  const request = {
    ...(isUrl(target) ? { url: parseBucketUrl(target) } : { folder: target }),
    ...Object.fromEntries(counts.map(([option, member]) => [member, Number(options.text(option))])),
    ...(options.has('prune-expired') && { pruneExpired: true }),
    ...(options.has('stored-only') && { storedOnly: true })
  }
  const waitFor = (folder: string) =>
    pollUntilEnded<BackupStatus>(server, warn, {
      path: STATUS_PATH,
      advice: ADVICE,
      progressOf: ({ running }) => (running?.folder === folder ? describeBytes(running) : undefined)
    })
  // If a backup is running under the same prefix, the node would answer with that one, which lacks the latest events.
  const { running } = isUrl(target) ? await server.get<BackupStatus>(STATUS_PATH).catch(explainNotLoaded) : {}
  if (running !== undefined) {
    warn(`Waiting for the node to finish ${running.folder}`)
    await waitFor(running.folder)
  }
  const { folder, warning } = JSON.parse(
    await server.change('POST', '/internal/backups', request).catch(explainNotLoaded)
  ) as BackupStarted
  if (warning !== undefined) warn(warning)
  const { last, failed } = await waitFor(folder)
  if (failed?.folder === folder) throw new Error(`${failed.reason}. ${ADVICE}`)
  if (last?.folder !== folder) throw new Error(`The node is no longer writing ${folder}. ${ADVICE}`)
  for (const warning of last.warnings) warn(warning)
  const text = joinLines(server.isJson ? [JSON.stringify(last)] : describeReport(last))
  return { text, exitCode: last.gaps.length > 0 ? NOT_CURRENT_EXIT_CODE : 0 }
}

function describeReport(report: BackupReport): string[] {
  const { gaps, reduced = [] } = report
  return [
    `The backup in ${report.folder} ${gaps.length === 0 ? 'is complete' : 'was written, but is NOT CURRENT'}: ${describeBytes(report)}`,
    ...report.contexts.map(({ name, lastToken }) => describeContext(name, lastToken, gaps)),
    ...gaps.filter(isContextMissing).map(({ context }) => `  ${context}: missing`),
    ...report.removed.map(folder => `Removed the older backup ${folder}`),
    ...reduced.map(({ folder, contexts }) => `Removed ${contexts.join(', ')} from the older backup ${folder}`)
  ]
}

function describeBytes({ writtenBytes, reusedBytes }: BackupProgress): string {
  return `${(writtenBytes / 1e6).toFixed(1)} MB written, ${(reusedBytes / 1e6).toFixed(1)} MB reused`
}
