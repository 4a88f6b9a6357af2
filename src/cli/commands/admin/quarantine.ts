import {
  describeComparison,
  describeLoss,
  isRedundant,
  lossMaxOf,
  type QuarantinePurgeResult,
  type QuarantineRestoreResult,
  type QuarantineStatus
} from '../../../api/index.js'
import { formatAddress } from '../../../kernel/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { type AdminClient, HttpStatusError } from './admin-client.js'
import { confirmName, isPrompting } from './prompts.js'

const PATH = '/internal/quarantine'
/** A long timeout, because the first listing reads the newest file of every entry. */
const LIST_MS_MAX = 120_000
const OPERANDS = { usage: '<id>', description: 'ID of the entry, as shown by "myelin quarantine list"' }

/** The subcommands of `myelin quarantine`. Each affects only the node that receives the request. */
export const quarantineCommands: readonly AdminCommand[] = [
  {
    name: 'quarantine list',
    summary: "list a node's quarantined event files (files that no replica uses anymore)",
    description:
      'It shows which events of each entry no member of the context has. The node purges an entry automatically once other members have intact copies of the same events.',
    run: async (_args, client) => {
      const entries = await client.get<QuarantineStatus[]>(PATH, LIST_MS_MAX)
      if (client.isJson) return `${JSON.stringify(entries)}\n`
      return entries.map(describe).join('') || "This node's quarantine is empty.\n"
    }
  },
  {
    name: 'quarantine restore',
    summary: 'restore a quarantine entry as the event store of a new context',
    operands: OPERANDS,
    options: [
      {
        flags: '--into <name>',
        description: 'name of the new context',
        isRequired: true
      }
    ],
    example: 'quarantine restore orders.member-4 --into orders-recovered',
    run: async (args, client) => {
      const response = await client.change('POST', `${pathOf(args.operands)}/restore`, {
        as: args.required('into')
      })
      if (client.isJson) return `${response}\n`
      const restored = JSON.parse(response) as QuarantineRestoreResult
      const { context, dcb, events, hasState } = restored
      const without = hasState
        ? ''
        : ', without snapshots, scheduled events, persistent streams and changed tags'
      return `Restored ${events} events${without}. Now create the context (if the node is not in a cluster, run "myelin init-cluster" first):\n  myelin register-context -c ${context}${dcb ? ' --dcb' : ''} ${targetOptions(restored, client.server)}\n`
    }
  },
  {
    name: 'quarantine purge',
    summary: 'permanently delete a quarantine entry',
    description:
      'This cannot be undone. The command first says how many events it would destroy that no member has.',
    operands: OPERANDS,
    example: 'quarantine purge orders.member-4',
    confirmation: async (args, client) => {
      // Without --yes, a script ends here. It should still learn what is at stake.
      if (args.has('yes') || isPrompting(args)) return 'after-preview'
      const id = args.operands[0]!
      return { name: id, warning: await find(id, client).then(warningAbout, () => 'This cannot be undone.') }
    },
    run: async (args, client, warn) => {
      const id = args.operands[0]!
      const entry = await find(id, client)
      if (args.has('yes') && !isRedundant(entry.comparison)) warn(warningAbout(entry))
      await confirmName(args, id, warningAbout(entry))
      const response = await client.change('DELETE', `${pathOf([id])}?lossMax=${lossMaxOf(entry.comparison)}`)
      // A node of release 0.5 responds without a body.
      const { comparison } = JSON.parse(response || '{}') as QuarantinePurgeResult
      const message = `Purged ${id}, which destroyed ${describeLoss(comparison)}.`
      return `${client.isJson ? JSON.stringify({ success: true, message, id, comparison }) : message}\n`
    }
  }
]

/** Returns the options for the suggested `register-context` command. It must go to an admin node, and name any other node with -n. */
function targetOptions({ node, adminNode }: QuarantineRestoreResult, server: string): string {
  if (adminNode === undefined) return `-S ${server}`
  const { protocol, pathname } = new URL(server)
  return `-n ${node} -S ${protocol}//${formatAddress(adminNode.host, adminNode.httpPort)}${pathname.replace(/\/$/, '')}`
}

async function find(id: string, client: AdminClient): Promise<QuarantineStatus> {
  const entries = await client.get<QuarantineStatus[]>(`${PATH}?id=${encodeURIComponent(id)}`, LIST_MS_MAX)
  const found = entries.find(entry => entry.id === id)
  if (found !== undefined) return found
  const message = `Quarantine entry ${id} does not exist on this node. Run "myelin quarantine list" to see the entries`
  throw new HttpStatusError(message, 404, client.server)
}

function warningAbout({ id, comparison }: QuarantineStatus): string {
  const advice = isRedundant(comparison) ? '' : ' "myelin quarantine export" can save the events first.'
  return `Purging ${id} destroys ${describeLoss(comparison)}, and cannot be undone. Snapshots and scheduled events are not compared.${advice}`
}

function pathOf([id]: readonly string[]): string {
  return `${PATH}/${encodeURIComponent(id!)}`
}

function describe(entry: QuarantineStatus): string {
  const { id, context, reason, atMs, bytes, firstToken, lastToken, keptBecause, comparison } = entry
  const tokens = firstToken === undefined ? '' : `, tokens ${firstToken} to ${lastToken}`
  const since = atMs === 0 ? '' : ` at ${new Date(atMs).toISOString()}`
  return `${id}\n  context ${context}${tokens}, ${(bytes / 1e6).toFixed(1)} MB, ${reason}${since}\n  retained because ${keptBecause}\n  ${describeComparison(comparison)}\n`
}
