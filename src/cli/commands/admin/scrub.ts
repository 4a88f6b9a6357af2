import { setTimeout } from 'node:timers/promises'
import type { RepairBody, RepairResult, ScrubStatus } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { CONTEXT_OPTION, queryString } from './members.js'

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
      await client.change('POST', `/internal/scrub${queryString({ context })}`)
    ) as ScrubStatus
    let status = before
    for (let polls = 1; isBusy(status); polls++) {
      await setTimeout(POLL_MS)
      status = await client.get<ScrubStatus>('/internal/scrub', POLL_TIMEOUT_MS)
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

export const repair: AdminCommand = {
  name: 'repair',
  summary: 'use a backup to repair events that are corrupt on every replica, or accept their loss',
  description:
    'Nodes repair each other automatically, so you need this command only if no replica has an intact copy of the events. Send the command to the node named by "myelin status", and read docs/how-to/repair-corruption.md first. The exit code is 1 if any corruption remains.',
  options: [
    CONTEXT_OPTION,
    {
      flags: '--from <directory>',
      description:
        "path on the node to a backup, or to a directory with event files of the context (absolute, or relative to the node's backup location)"
    },
    {
      flags: '--accept-loss',
      description: 'replace unrecoverable events with empty placeholder events; this cannot be undone'
    },
    {
      flags: '--forget-directories',
      description: 'stop using the directories that earlier commands specified with --from'
    }
  ],
  example: 'repair -c default',
  confirmation(args) {
    const name = args.required('context')
    const warning = `The corrupt events in ${name} will be lost permanently.`
    return args.has('accept-loss') ? { name, warning } : undefined
  },
  run: async (args, client) => {
    const context = args.required('context')
    const response = await client.change<RepairBody>('POST', '/internal/repair', {
      context,
      from: args.text('from'),
      acceptLoss: args.has('accept-loss'),
      forgetDirectories: args.has('forget-directories')
    })
    const status = JSON.parse(response) as RepairResult
    const corrupt = status.corrupt.filter(one => one.context === context)
    const lines = [
      ...(status.repaired === undefined ? [] : [`Repaired tokens ${status.repaired}`]),
      ...(status.lost === undefined ? [] : [`Replaced tokens ${status.lost} with empty placeholder events`]),
      ...(corrupt.length === 0 ? [`${status.node} has no known corrupt events in ${context}`] : []),
      ...describeCorruption({ ...status, corrupt })
    ]
    return {
      text: `${client.isJson ? response : lines.join('\n')}\n`,
      exitCode: corrupt.length === 0 ? 0 : 1
    }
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
