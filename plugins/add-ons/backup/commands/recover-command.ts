import { isDeepStrictEqual } from 'node:util'
import { type NamedCommand, parseTimeOrAge, UsageError } from '../../../../src/cli/index.js'
import type { CutPoint } from '../../../../src/eventstore/index.js'
import type { RecoveryReport, RecoveryRequest, RecoveryStatus, Transaction } from '../recovery/schemas.js'
import { explainNotLoaded } from './not-loaded.js'
import { joinLines } from './output.js'
import { pollUntilEnded } from './poll.js'

const PATH = '/internal/backups/recovery'
const ADVICE = 'Run the command again'

/** Implements `myelin recover-context`: starts a recovery on the node, and polls until it has finished. */
export const recoverCommand: NamedCommand['run'] = async (args, server, warn) => {
  const request: RecoveryRequest = {
    context: args.required('context'),
    into: args.required('into'),
    ...(args.isGiven('until') && parseCutPoint(args.required('until'))),
    ...(args.isGiven('backup') && { backup: args.required('backup') }),
    ignoreErasures: args.has('ignore-erasures'),
    dryRun: args.has('dry-run')
  }
  await server.change('POST', PATH, request).catch(explainNotLoaded)
  const { node, report, failure } = await pollUntilEnded<RecoveryStatus>(server, warn, {
    path: PATH,
    advice: ADVICE,
    progressOf(status) {
      if (!isDeepStrictEqual(status.request, request))
        throw new Error(`${status.node} is no longer running this recovery. ${ADVICE}`)
      return (status.report ?? status.failure) === undefined
        ? `${status.copiedEvents} events copied`
        : undefined
    }
  })
  if (report === undefined) throw new Error(`No copy was made. ${failure}`)
  for (const warning of report.warnings) warn(`Warning: ${warning}`)
  return joinLines(server.isJson ? [JSON.stringify({ node, ...report })] : describe(request, report, node))
}

function parseCutPoint(text: string): CutPoint {
  if (/^\d{1,15}$/.test(text)) return { untilToken: Number(text) }
  const untilMs = parseTimeOrAge(text)
  if (untilMs !== undefined) return { untilMs }
  throw new UsageError(
    `--until must be a token, a time with its zone such as 2026-03-01T14:30:00Z, or an age such as 1h, not "${text}"`
  )
}

function describe(
  { context, into, dryRun }: RecoveryRequest,
  report: RecoveryReport,
  node: string
): string[] {
  const { lastIncluded, firstExcluded, excludedEvents, hasAllErasures, dcb } = report
  const lines = [
    `Last transaction of the copy: ${describeTransaction(lastIncluded)}`,
    ...(firstExcluded ? [`First transaction left out:   ${describeTransaction(firstExcluded)}`] : []),
    `Events left out:              ${excludedEvents}`,
    ...(hasAllErasures ? [`All erasures and shreds that ${context} has had so far apply to the copy.`] : [])
  ]
  if (dryRun) return [...lines, 'Nothing was changed.']
  return [
    ...lines,
    `The copy is on ${node}. Create its context, with that node as a primary:`,
    `  myelin register-context -c ${into}${dcb ? ' --dcb' : ''}`,
    ...(into === context
      ? []
      : [
          `It is disarmed until it takes the place of ${context}:`,
          `  myelin switch-context -c ${context} --to ${into}`
        ])
  ]
}

function describeTransaction({ firstToken, lastToken, storedAtMs }: Transaction): string {
  return `tokens ${firstToken} to ${lastToken}, stored at ${new Date(storedAtMs).toISOString()}`
}
