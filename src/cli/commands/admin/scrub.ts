import { setTimeout } from 'node:timers/promises'
import type { ScrubStatus } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { queryString } from './members.js'

const POLL_MS = 250
const POLLS_PER_LINE = 20
/** A long timeout, because a scrub puts load on the disk and can slow the node's responses. */
const POLL_TIMEOUT_MS = 120_000

export const scrub: AdminCommand = {
  name: 'scrub',
  summary: 'verify all data on one node now, and repair any corruption',
  description:
    'Every node scrubs its data continuously in the background. This command runs a full pass at myelin.scrub.rate-max on the target node, and shows the progress. The pass continues if the command is interrupted. The exit code is 1 if any data remains corrupt or unreadable.',
  options: [
    { flags: '-c, --context <name>', description: 'verify only this context (default: all contexts)' }
  ],
  run: async (args, client, warn) => {
    const context = args.text('context')
    const before = JSON.parse(
      await client.change('POST', `/v1/scrub${queryString({ context })}`)
    ) as ScrubStatus
    let status = before
    for (let polls = 1; isBusy(status); polls++) {
      await setTimeout(POLL_MS)
      status = await client.get<ScrubStatus>('/v1/scrub', POLL_TIMEOUT_MS)
      if (polls % POLLS_PER_LINE === 0 && isBusy(status)) warn(progressLine(status))
    }
    const isSelected = (one: { readonly context: string }) => (context ?? one.context) === one.context
    const remaining = {
      ...status,
      corrupt: status.corrupt.filter(isSelected),
      closed: status.closed.filter(isSelected)
    }
    const repaired = status.filesRepaired - before.filesRepaired
    const lines = [
      `${status.node} verified ${megabytes(before.bytesTotal)} of events. Files repaired: ${repaired}, still corrupt: ${remaining.corrupt.length}`,
      ...describeCorruption(remaining),
      ...remaining.closed.map(one => `${one.context} is closed and was not verified: ${one.reason}`),
      ...(status.problem === undefined ? [] : [`The scrub is incomplete: ${status.problem}`])
    ]
    const text = `${client.isJson ? JSON.stringify(remaining) : lines.join('\n')}\n`
    const isIntact = remaining.corrupt.length + remaining.closed.length === 0 && status.problem === undefined
    return { text, exitCode: isIntact ? 0 : 1 }
  }
}

/** Formats one line for each corrupt file, followed by a hint. Returns no lines if nothing is corrupt. */
export function describeCorruption({ corrupt }: ScrubStatus): string[] {
  const lines = corrupt.flatMap(({ context, tokens, file, reason, problem, supplied }) => [
    `${context}: tokens ${tokens} in ${file}: ${reason}. Not repaired: ${problem ?? 'repair in progress'}`,
    ...(supplied === undefined
      ? []
      : [
          `  Tokens ${supplied.tokens} are in ${supplied.folders.join(', ')}${supplied.lacking && `; ${supplied.lacking} are not`}. Leave those files in place: --accept-loss restores the events from them`
        ])
  ])
  return lines.length === 0 ? [] : [...lines, 'Run "myelin status" for the next steps']
}

/** Returns true until the pass has finished and a repair has been attempted for every corrupt file. */
function isBusy({ state, corrupt }: ScrubStatus): boolean {
  return state === 'requested' || corrupt.some(({ problem }) => problem === undefined)
}

function progressLine({ state, bytesDone, bytesTotal, corrupt }: ScrubStatus): string {
  if (state !== 'requested') return `files to repair: ${corrupt.length}`
  if (bytesDone >= bytesTotal) return 'events verified; verifying the indexes'
  return `${Math.floor((100 * bytesDone) / bytesTotal)}%: ${megabytes(bytesDone)} of ${megabytes(bytesTotal)}`
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`
}
