import type { MemberJson } from '../../../api/index.js'
import type { AdminOption, GivenOptions } from './admin-command.js'

/** The role for each option. */
const ROLES = {
  nodes: 'PRIMARY',
  'active-backup': 'ACTIVE_BACKUP',
  'passive-backup': 'PASSIVE_BACKUP',
  'messaging-only': 'MESSAGING_ONLY',
  secondary: 'SECONDARY'
}

export const MEMBER_OPTIONS: readonly AdminOption[] = [
  { flags: '-n, --nodes <names...>', description: 'primary nodes' },
  { flags: '-a, --active-backup <names...>', description: 'active backup nodes' },
  { flags: '-p, --passive-backup <names...>', description: 'passive backup nodes' },
  { flags: '-m, --messaging-only <names...>', description: 'nodes that only route messages' },
  {
    flags: '-s, --secondary <names...>',
    description: 'secondary nodes, which keep the old events that primaries drop'
  }
]

export const ROLE_OPTION: AdminOption = {
  flags: '-r, --role <role>',
  description: `${Object.values(ROLES).join(', ')}; default: PRIMARY`
}

export const PRESERVE_OPTION: AdminOption = {
  flags: '--preserve-event-store',
  description: 'keep the event store on disk, for when the context or node comes back'
}

/** The nodes given by all member options. Throws if a node is given in two roles. */
export function givenMembers(given: GivenOptions): MemberJson[] {
  const members = Object.entries(ROLES).flatMap(([option, role]) =>
    given.list(option).map(node => ({ node, role }))
  )
  const twice = members.find(({ node }, i) => members.findIndex(other => other.node === node) !== i)
  if (twice !== undefined) throw new Error(`${twice.node} is given twice: a node has one role`)
  return members
}

/** The query part of a URL, or an empty text. */
export function parameters(values: Readonly<Record<string, string | undefined>>): string {
  const given = Object.entries(values).filter(([, value]) => value !== undefined) as [string, string][]
  return given.length === 0 ? '' : `?${new URLSearchParams(given)}`
}

export function preserving(given: GivenOptions): string {
  return parameters({ preserveEventStore: given.has('preserve-event-store') ? 'true' : undefined })
}

/** What a deletion does to the events, as a sentence. */
export function fateOfEvents(given: GivenOptions): string {
  return given.has('preserve-event-store')
    ? 'The events stay on disk.'
    : 'The events are deleted on every node, which cannot be undone.'
}
