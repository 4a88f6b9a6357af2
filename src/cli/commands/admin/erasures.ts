import type { ErasureList, ErasureStatus, OlderCopy } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { type AdminClient, HttpStatusError } from './admin-client.js'
import { GRPC_OPTION, responsesOf } from './grpc-connection.js'
import { autoWidthTable } from './table.js'

/** Longer than the server waits for a leader, and then for the other nodes. */
const LIST_MS_MAX = 60_000
const NAMED_COPIES_MAX = 10
const NOT_RECORDING =
  'Erasures and shreds leave no record until all members have reported that they support it.'
const OLD_CONTENT = {
  kept: 'still has the old content',
  erasing: 'is still erasing the old content',
  unknown: 'may have the old content'
}

/** `myelin erasures`. */
export const erasures: AdminCommand = {
  name: 'erasures',
  summary: 'list the erasures and shreds of a context, and where their old content may remain',
  description:
    'Shows when each was requested and by whom, whether it is complete on every member, and which known backups and detached replicas predate it. See docs/how-to/audit-erasures.md.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    { flags: '--limit <count>', description: 'how many to list, newest first (default: 100, at most 1000)' },
    { flags: '--before <number>', description: 'list only those with a lower number' },
    {
      flags: '--compact',
      description:
        'first have the members erase the old content of all transformations (needs TRANSFORM_ADMIN)'
    },
    GRPC_OPTION
  ],
  example: 'erasures -c orders',
  async run(args, server) {
    const context = args.nonEmpty('context', 'default')
    const page = { limit: args.integer('limit'), before: args.integer('before') }
    if (args.has('compact')) await compact(server, context)
    const list = await fetchErasures(server, context, page)
    return `${server.isJson ? JSON.stringify(list) : formatList(list).join('\n')}\n`
  }
}

/** Calls `GET /internal/erasures`. */
export function fetchErasures(
  server: AdminClient,
  context: string,
  query: { limit?: number | undefined; before?: number | undefined; copies?: boolean } = {}
): Promise<ErasureList> {
  const parameters = new URLSearchParams({ context })
  for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, `${value}`)
  return server.get(`/internal/erasures?${parameters}`, LIST_MS_MAX)
}

/**
 * Returns the last lines for a command that has erased something, which name its record and the copies that predate it. Without the id
 * of a transformation, they are about the newest shred. Never rejects, because the erasure has succeeded.
 */
export async function describeRecord(server: AdminClient, context: string, id?: string): Promise<string[]> {
  const command = `"myelin erasures -c ${context}"`
  const unrecorded = [NOT_RECORDING, 'Earlier backups may still hold the data.']
  const list = await fetchErasures(server, context).catch((error: Error) => error)
  if (list instanceof HttpStatusError && list.status === 404) return unrecorded
  if (list instanceof Error) return [`Earlier backups may still hold the data. To list them, run ${command}.`]
  const erasure = list.erasures.find(each => (id === undefined ? each.kind === 'shred' : each.id === id))
  if (erasure === undefined) return unrecorded
  const older = olderThan(erasure, list)
  return [
    `The ${id === undefined ? 'latest shred' : 'erasure'} is number ${erasure.number} in ${command}.`,
    older.length === 0
      ? 'No known copy predates it.'
      : 'These copies predate it, and may still hold the data:',
    ...older.slice(0, NAMED_COPIES_MAX).map(copy => `  ${nameOf(copy)} on ${copy.nodes.join(', ')}`),
    ...(older.length > NAMED_COPIES_MAX ? [`  and ${older.length - NAMED_COPIES_MAX} more`] : []),
    ...describeUnchecked(list)
  ]
}

/** Returns a line for each backup and detached replica that predates an erasure, and for each node that may have more. */
export function describeOlderCopies(erasure: ErasureStatus, list: ErasureList): string[] {
  const older = olderThan(erasure, list).filter(({ kind }) => kind !== 'context')
  return [...older.map(copy => `${nameOf(copy)} on ${copy.nodes.join(', ')}`), ...describeUnchecked(list)]
}

async function compact(server: AdminClient, context: string): Promise<void> {
  const { rpcs } = await import('../../../client/index.js')
  const client = await server.connect(context)
  await responsesOf(client.call(rpcs.EventTransformationService.Compact, [{}])).finally(() => client.close())
}

function formatList(list: ErasureList): string[] {
  const { context, checkedAtMs, isRecording, erasures, copies } = list
  if (!isRecording) return [NOT_RECORDING]
  const rows = erasures.map(each => [
    each.number,
    formatTime(each.atMs),
    each.kind,
    each.requester,
    each.events ?? '-',
    each.subjects ?? '-',
    each.isComplete ? 'yes' : 'NO',
    `${olderThan(each, list).length}${list.unchecked.length > 0 ? ' or more' : ''}`
  ])
  const headings = ['Number', 'Time', 'Kind', 'By', 'Events', 'Subjects', 'Complete', 'Older copies']
  const last = erasures.at(-1)?.number ?? 1
  return [
    `Erasures in context ${context}, as of ${formatTime(checkedAtMs)}`,
    '',
    rows.length === 0 ? 'None is recorded.' : autoWidthTable([headings, ...rows]).trimEnd(),
    ...(last > 1 ? [`For earlier ones, add --before ${last}.`] : []),
    ...paragraph(describeUnfinished(list)),
    ...paragraph(copies.length === 0 ? [] : [formatCopies(copies)]),
    ...paragraph(describeUnchecked(list))
  ]
}

/** A member finishes erasures in order, so its oldest unfinished one stands for the later ones. */
function describeUnfinished({ context, erasures }: ErasureList): string[] {
  const byNode = new Map<string, string>()
  for (const { number, members } of erasures)
    for (const { node, oldContent, obstacle } of members)
      if (oldContent !== 'erased')
        byNode.set(
          node,
          `${node} ${OLD_CONTENT[oldContent]} from erasure ${number} on${obstacle ? `: ${obstacle}` : ''}.`
        )
  const needsCompaction = erasures[0]?.members.some(each => each.oldContent === 'kept' && !each.obstacle)
  const advice = `The context has not been compacted since. To do that now, run "myelin erasures -c ${context} --compact".`
  return [...byNode.values(), ...(needsCompaction ? [advice] : [])]
}

function formatCopies(copies: readonly OlderCopy[]): string {
  const rows = copies.map(copy => [
    nameOf(copy),
    copy.context ?? '?',
    copy.nodes.join(','),
    copy.atMs === undefined ? '-' : formatTime(copy.atMs),
    `${copy.predatesFrom === undefined ? '-' : `${copy.predatesFrom} and later`}${copy.hasOtherErasures ? ' *' : ''}`
  ])
  const note =
    '* Has erasures that this context lacks. If a restore or a recovery has undone them, repeat them.'
  const table = autoWidthTable([['Copy', 'Context', 'Nodes', 'Time', 'Predates'], ...rows])
  return copies.some(({ hasOtherErasures }) => hasOtherErasures) ? table + note : table.trimEnd()
}

function describeUnchecked({ unchecked }: ErasureList): string[] {
  return unchecked.map(
    ({ node, reason }) => `The backups and detached replicas of ${node} are unknown: ${reason}.`
  )
}

function olderThan({ number }: ErasureStatus, { copies }: ErasureList): OlderCopy[] {
  return copies.filter(({ predatesFrom = Infinity }) => predatesFrom <= number)
}

function nameOf({ kind, directory, context = '(hidden)' }: OlderCopy): string {
  return `${kind} ${directory ?? context}`
}

function formatTime(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, '')
}

function paragraph(lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : ['', ...lines]
}
