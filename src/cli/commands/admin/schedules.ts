import type { SchedulesJson } from '../../../api/index.js'
import type { Client } from '../../../client/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { type ParsedArguments, UsageError } from '../../options.js'
import { counted } from '../../progress.js'
import type { AdminClient } from './admin-client.js'
import { GRPC_OPTION, loadRpcs, responsesOf } from './grpc-connection.js'
import { autoWidthTable } from './table.js'

/** The values of `SchedulerMode`, whose module would slow down the start of every command. */
const MODES = { arm: 0, disarm: 1 }
const WARNINGS: Readonly<Record<string, string>> = {
  cancel: 'The scheduled event will be deleted without being published.',
  arm: 'Overdue events are published at once, even if another context publishes them too.',
  disarm: 'No scheduled event is published, and applications cannot schedule or cancel any.'
}

export const schedules: AdminCommand = {
  name: 'schedules',
  summary: 'list the scheduled events of a context, or cancel one',
  description:
    'The earliest events come first. The token of an event with a key is key:KEY. A disarmed context neither publishes nor accepts scheduled events. See docs/how-to/schedule-events.md.',
  operands: {
    usage: '[action...]',
    description: 'list, cancel TOKEN, arm or disarm (default: list)',
    choices: ['list', ...Object.keys(WARNINGS)]
  },
  options: [
    { flags: '-c, --context <name>', description: 'name of the context (default: default)' },
    { flags: '--all', description: 'also list the events that have failed, and sort by token' },
    { flags: '--prefix <text>', description: 'like --all, for the keys that start with this text' },
    { flags: '--limit <count>', description: 'the number of events to list, up to 1000 (default: 100)' },
    { flags: '--after <cursor>', description: 'continue an earlier list' },
    GRPC_OPTION
  ],
  example: 'schedules --prefix pay/',
  confirmation(args) {
    const warning = WARNINGS[args.operands[0] ?? 'list']
    return warning === undefined ? undefined : { name: args.nonEmpty('context', 'default'), warning }
  },
  async run(args, server) {
    const [action = 'list', ...tokens] = args.operands
    if (tokens.length !== (action === 'cancel' ? 1 : 0))
      throw new UsageError(
        'expected "schedules list", "schedules cancel TOKEN", "schedules arm" or "schedules disarm"'
      )
    const context = args.nonEmpty('context', 'default')
    if (action === 'list') return list(args, server, context)
    const client = await server.connect(context)
    try {
      if (action === 'arm' || action === 'disarm')
        await responsesOf(client.call((await loadRpcs()).Schedules.SetMode, [{ mode: MODES[action] }]))
      else await cancel(client, tokens[0]!, context)
    } finally {
      await client.close()
    }
    return action === 'cancel'
      ? `Cancelled ${tokens[0]}, unless it was just being published.\n`
      : `The scheduled events of context ${context} are ${action}ed.\n`
  }
}

/** The server ignores an unknown token, but an operator who has mistyped one must be told. */
async function cancel(client: Client, token: string, context: string): Promise<void> {
  for await (const first of client.call((await loadRpcs()).Schedules.List, [{ tokenPrefix: token }])) {
    if (first.token === token) return client.events.cancelSchedule({ token })
    break
  }
  throw new Error(
    `context ${context} has no scheduled event with the token ${token}; see "myelin schedules -c ${context}"`
  )
}

async function list(args: ParsedArguments, server: AdminClient, context: string): Promise<string> {
  const query = new URLSearchParams({ context, all: `${args.has('all')}` })
  for (const name of ['prefix', 'limit', 'after']) if (args.text(name)) query.set(name, args.text(name)!)
  const page = await server.get<SchedulesJson>(`/internal/scheduled-events?${query}`)
  if (server.isJson) return `${JSON.stringify(page)}\n`
  const rows = page.events.map(({ dueMs, token, type, tags, failure }) => [
    new Date(dueMs).toISOString(),
    token,
    type,
    tags.join(' '),
    failure
  ])
  return [
    `Context ${context} has ${counted(page.pending, 'pending event')}, and is ${page.mode}.\n`,
    rows.length > 0 ? autoWidthTable([['Due', 'Token', 'Type', 'Tags', 'Failure'], ...rows]) : '',
    page.next && `For the next page, add --after ${page.next}\n`
  ].join('')
}
