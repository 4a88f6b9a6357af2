import type { QuarantineStatus, RestoredEntry } from '../../../api/index.js'
import { formatAddress } from '../../../kernel/index.js'
import type { AdminCommand } from './admin-command.js'
import { askForName } from './confirm-name.js'

const PATH = '/v1/quarantine'
/** The node reads the newest file of every entry once. */
const LIST_MS_MAX = 120_000
const OPERANDS = { usage: '<id>', description: 'the id of the entry, from "myelin quarantine list"' }

/** The verbs below `myelin quarantine`. They concern the one node that gets the request. */
export const quarantineCommands: readonly AdminCommand[] = [
  {
    name: 'quarantine list',
    group: 'Cluster',
    summary: 'list the event files that a node keeps although no replica uses them',
    description: 'The node purges an entry by itself once other members have the same events intact.',
    options: [],
    example: 'quarantine list',
    run: async (_given, call) => {
      const entries = await call.get<QuarantineStatus[]>(PATH, LIST_MS_MAX)
      if (call.isJson) return `${JSON.stringify(entries)}\n`
      return entries.map(describe).join('') || 'The quarantine of this node is empty.\n'
    }
  },
  {
    name: 'quarantine restore',
    group: 'Cluster',
    summary: 'make a quarantine entry the event store of a new context',
    operands: OPERANDS,
    options: [{ flags: '--as <name>', description: 'the name of the new context', isRequired: true }],
    example: 'quarantine restore orders.member-4 --as orders-recovered',
    run: async (given, call) => {
      const answer = await call.change('POST', `${pathOf(given.operands)}/restore`, {
        as: given.required('as')
      })
      if (call.isJson) return `${answer}\n`
      const restored = JSON.parse(answer) as RestoredEntry
      const { context, dcb, events, hasState } = restored
      const without = hasState
        ? ''
        : ', without snapshots, scheduled events, persistent streams and changed tags'
      return `Restored ${events} events${without}. Create the context, after "myelin init-cluster" if the node is in no cluster:\n  myelin register-context -c ${context}${dcb ? ' --dcb' : ''} ${targetOptions(restored, call.server)}\n`
    }
  },
  {
    name: 'quarantine purge',
    group: 'Cluster',
    summary: 'destroy a quarantine entry',
    description: 'This cannot be undone, and the entry may hold the last copy of some events.',
    operands: OPERANDS,
    options: [{ flags: '--yes', description: 'do not ask' }],
    example: 'quarantine purge orders.member-4',
    run: async (given, call) => {
      const id = given.operands[0]!
      if (!given.has('yes'))
        await askForName(
          id,
          `This may destroy the last copy of some events. Type ${id} to go on, or give --yes: `
        )
      await call.change('DELETE', pathOf(given.operands))
      return call.isJson ? '' : `Purged ${id}.\n`
    }
  }
]

/** Only a member of `_admin` creates contexts, and by default only such nodes become members. */
function targetOptions({ node, adminNode }: RestoredEntry, server: string): string {
  if (adminNode === undefined) return `-S ${server}`
  const { protocol, pathname } = new URL(server)
  return `-n ${node} -S ${protocol}//${formatAddress(adminNode.host, adminNode.httpPort)}${pathname.replace(/\/$/, '')}`
}

function pathOf([id]: readonly string[]): string {
  return `${PATH}/${encodeURIComponent(id!)}`
}

function describe({
  id,
  context,
  reason,
  atMs,
  bytes,
  firstToken,
  lastToken,
  keptBecause
}: QuarantineStatus): string {
  const tokens = firstToken === undefined ? '' : `, tokens ${firstToken} to ${lastToken}`
  const since = atMs === 0 ? '' : ` at ${new Date(atMs).toISOString()}`
  return `${id}\n  context ${context}${tokens}, ${(bytes / 1e6).toFixed(1)} MB, ${reason}${since}\n  kept because ${keptBecause}\n`
}
