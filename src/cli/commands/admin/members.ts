import type { MemberJson } from '../../../api/index.js'
import type { OptionDefinition, ParsedArguments } from '../../options.js'
import type { AdminClient } from './admin-client.js'

/** Maps each member option to the role that it assigns. */
const ROLES = {
  nodes: 'PRIMARY',
  'active-backup': 'ACTIVE_BACKUP',
  'passive-backup': 'PASSIVE_BACKUP',
  'messaging-only': 'MESSAGING_ONLY',
  secondary: 'SECONDARY'
}

export const CONTEXT_OPTION: OptionDefinition = {
  flags: '-c, --context <name>',
  description: 'name of the context',
  isRequired: true
}

export const ALL_OPTION: OptionDefinition = {
  flags: '--all',
  description: 'confirm a change that affects several contexts'
}

export const NODE_OPTION: OptionDefinition = {
  flags: '-n, --node <name>',
  description: 'name of the node',
  isRequired: true
}

export const MEMBER_OPTIONS: readonly OptionDefinition[] = [
  { flags: '-n, --nodes <names...>', description: 'primary nodes' },
  { flags: '-a, --active-backup <names...>', description: 'active backup nodes' },
  { flags: '-p, --passive-backup <names...>', description: 'passive backup nodes' },
  {
    flags: '-m, --messaging-only <names...>',
    description: 'messaging-only nodes, which route messages but store no events'
  },
  {
    flags: '-s, --secondary <names...>',
    description: 'secondary nodes, which store the older events that primaries offload'
  }
]

export const ROLE_OPTION: OptionDefinition = {
  flags: '-r, --role <role>',
  description: `role of the node: ${Object.values(ROLES).join(', ')} (default: PRIMARY)`
}

export const PRESERVE_STORE_OPTION: OptionDefinition = {
  flags: '--preserve-event-store',
  description: 'keep the event store on disk, in case the context or node is added again'
}

/** Returns the nodes and roles from all member options. Throws if a node is listed more than once. */
export function parseMembers(args: ParsedArguments): MemberJson[] {
  const members = Object.entries(ROLES).flatMap(([option, role]) =>
    args.list(option).map(node => ({ node, role }))
  )
  const twice = members.find(({ node }, i) => members.findIndex(other => other.node === node) !== i)
  if (twice !== undefined) throw new Error(`${twice.node} is listed twice; a node can have only one role`)
  return members
}

/** Adds the node given by `--node` to a context or replication group. `path` is the REST collection. Resolves with the text to print. */
export async function addMember(path: string, name: string, args: ParsedArguments, client: AdminClient) {
  const query = queryString({ role: args.text('role') })
  return `${await client.change('POST', memberPath(path, name, args) + query)}\n`
}

/** Like `addMember`, but removes the node. */
export async function removeMember(path: string, name: string, args: ParsedArguments, client: AdminClient) {
  return `${await client.change('DELETE', memberPath(path, name, args) + removalQuery(args))}\n`
}

function memberPath(path: string, name: string, args: ParsedArguments): string {
  return `${path}/${encodeURIComponent(name)}/${encodeURIComponent(args.required('node'))}`
}

/** Builds a URL query string, including the `?`, from the defined values. Returns an empty string if there are none. */
export function queryString(values: Readonly<Record<string, string | undefined>>): string {
  const defined = Object.entries(values).filter(([, value]) => value !== undefined) as [string, string][]
  return defined.length === 0 ? '' : `?${new URLSearchParams(defined)}`
}

/** Returns the flags among `names` that were given, as query parameters. */
export function flagsOf(args: ParsedArguments, ...names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.filter(name => args.has(name)).map(name => [name, 'true']))
}

/** Returns the query string for `--preserve-event-store` and `--all`. */
export function removalQuery(args: ParsedArguments): string {
  const preserveEventStore = args.has('preserve-event-store') ? 'true' : undefined
  return queryString({ preserveEventStore, ...flagsOf(args, 'all') })
}

/** Returns a sentence that tells the user what a deletion does to the events. */
export function describeEventDeletion(args: ParsedArguments): string {
  return args.has('preserve-event-store')
    ? 'The events will remain on disk.'
    : 'The events will be deleted from every node. This cannot be undone.'
}
