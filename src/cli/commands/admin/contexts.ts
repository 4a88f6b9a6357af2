import { CONVERSION_RISKS, type ContextJson, type CreateContextBody } from '../../../api/index.js'
import type { AdminCommand } from '../../cli-command.js'
import type { AdminClient } from './admin-client.js'
import {
  addMember,
  CONTEXT_OPTION,
  describeEventDeletion,
  MEMBER_OPTIONS,
  NODE_OPTION,
  PRESERVE_STORE_OPTION,
  parseMembers,
  ROLE_OPTION,
  removalQuery,
  removeMember
} from './members.js'
import { confirmName } from './prompts.js'
import { autoWidthTable, byName, formatAge, formatMembers, sortedTable } from './table.js'

/** The commands that manage contexts and their members. */
export const contextCommands: readonly AdminCommand[] = [
  {
    name: 'register-context',
    summary: 'create a context',
    description:
      'If -g names an existing replication group, the context is added to that group. Otherwise a new group is created on the given nodes. If no nodes are given, all admin nodes join the new group as PRIMARY. Nodes that have a role of their own (register-node --role) join every new group in that role. A recovered copy gets the properties of its source and, without -g or nodes, joins its group.',
    options: [
      CONTEXT_OPTION,
      {
        flags: '-g, --replication-group <name>',
        description: 'name of an existing or new replication group'
      },
      { flags: '--dcb', description: 'create a DCB context, which Axon Framework 5 requires' },
      ...MEMBER_OPTIONS,
      { flags: '-prop, --property <key=value...>', description: 'properties of the context' }
    ],
    example: 'register-context -c orders -n node-1,node-2,node-3',
    run: async (args, client, warn) => {
      const roles = parseMembers(args)
      const metaData = args.map('property')
      const message = await client.change<CreateContextBody & { leader: null }>('POST', '/v1/context', {
        context: args.required('context'),
        leader: null,
        replicationGroup: args.text('replication-group') ?? null,
        nodes: roles.map(({ node }) => node),
        roles,
        ...(args.has('dcb') && { dcbContext: true }),
        metaData
      })
      // The message lists any properties that have no effect.
      if (Object.keys(metaData).length > 0) warn(message)
    }
  },
  {
    name: 'contexts',
    summary: 'list the contexts with their leaders and members',
    run: (_args, client) =>
      client.list<ContextJson>('/v1/public/context', listed =>
        sortedTable(
          { Name: 20, Leader: 20, 'Replication Group': 20, Members: 60 },
          listed.map(one => [
            one.context,
            one.leader,
            one.replicationGroup,
            formatMembers(one) + formatTolerance(one)
          ])
        )
      )
  },
  {
    name: 'update-context',
    summary: 'change the properties of a context',
    description:
      'Properties that you do not specify are left unchanged. Only storage.quota, event.retention-time, event.retention-deletes-last-copy, event.deleted-events, replication.failure-tolerance, consistency.*, idempotency.* and receipts.* have an effect; see docs/how-to/isolate-tenants.md, docs/concepts/retention.md, docs/concepts/node-roles.md, docs/how-to/read-your-writes.md and docs/how-to/make-retries-safe.md.',
    options: [
      CONTEXT_OPTION,
      { flags: '-prop, --property <key=value...>', description: 'the properties to set', isRequired: true }
    ],
    example: 'update-context -c orders -prop event.retention-time=30d',
    run: async (args, client, warn) => {
      const path = `/v1/context/${encodeURIComponent(args.required('context'))}`
      warn(await client.change('PATCH', path, args.map('property')))
    }
  },
  {
    name: 'convert-context',
    summary: 'irreversibly convert a context to a DCB context, which Axon Framework 5 requires',
    description:
      'The context stays available, and keeps its events, tokens and snapshots. Each new aggregate event uses its position as its sequence number, so sequence numbers will have gaps. Before it acts, even with --yes, the command prints the risks, the connected applications and the age of the last backup. Read docs/how-to/migrate-to-axon-framework-5.md first.',
    options: [CONTEXT_OPTION],
    example: 'convert-context -c orders',
    confirmation: () => 'after-preview',
    run: async (args, client, warn) => {
      const context = args.required('context')
      const contexts = await client.get<ContextJson[]>('/v1/public/context')
      if (contexts.some(one => one.context === context && one.dcbContext))
        return `Context ${context} is already a DCB context.\n`
      warn(await conversionWarning(client, context))
      await confirmName(args, context, '')
      await client.change('PUT', `/internal/context/${encodeURIComponent(context)}/dcb`)
      return `Context ${context} is being converted to a DCB context. This cannot be undone.\nEach node serves DCB calls as soon as it has indexed the existing events; the metric myelin.dcb.index.behind shows how many remain.\n`
    }
  },
  {
    name: 'delete-context',
    summary: 'delete a context and all of its events',
    options: [CONTEXT_OPTION, PRESERVE_STORE_OPTION],
    example: 'delete-context -c orders',
    confirmation: args => {
      const name = args.required('context')
      return { name, warning: `This deletes the context ${name}. ${describeEventDeletion(args)}` }
    },
    run: async (args, client) => {
      const name = args.required('context')
      await client.change('DELETE', `/v1/context/${encodeURIComponent(name)}${removalQuery(args)}`)
    }
  },
  {
    name: 'add-node-to-context',
    summary: 'add a node to a context, or change its role',
    description:
      "The node joins the context's replication group, and therefore every context in that group. To change the role, run the command again with a different one.",
    options: [CONTEXT_OPTION, NODE_OPTION, ROLE_OPTION],
    example: 'add-node-to-context -c orders -n node-3 -r MESSAGING_ONLY',
    run: (args, client) => addMember('/v1/context', args.required('context'), args, client)
  },
  {
    name: 'delete-node-from-context',
    summary: 'remove a node from a context',
    description:
      "The node leaves the context's replication group, and therefore every context in that group.",
    options: [CONTEXT_OPTION, NODE_OPTION, PRESERVE_STORE_OPTION],
    example: 'delete-node-from-context -c orders -n node-3',
    run: (args, client) => removeMember('/v1/context', args.required('context'), args, client)
  }
]

interface ConnectedClient {
  readonly componentName: string
  readonly context: string
  readonly axonServerNode: string
}

interface BackupAges {
  /** Absent if the request failed. */
  readonly contexts?: readonly { name: string; takenAtMs?: number; ageSeconds: number }[]
}

/** Returns what an operator must know before converting a context: the risks, the applications affected, and the age of the last backup. */
async function conversionWarning(client: AdminClient, context: string): Promise<string> {
  const [clients, backups] = await Promise.all([
    client.get<ConnectedClient[]>('/v1/components/clients'),
    // The node may run without the backup plugin.
    client.get<BackupAges>('/v1/backups').catch((): BackupAges => ({}))
  ])
  return [
    `Warning: ${CONVERSION_RISKS}`,
    describeApplications(clients, context),
    describeBackup(backups, context)
  ].join('\n\n')
}

function describeApplications(clients: readonly ConnectedClient[], context: string): string {
  const connected = clients.filter(client => client.context === context)
  if (connected.length === 0) return `No application is connected to ${context} at the moment.`
  const rows = [...Map.groupBy(connected, ({ componentName }) => componentName)]
    .sort(byName(([name]) => name))
    .map(([name, instances]) => [
      name,
      instances.length,
      [...new Set(instances.map(({ axonServerNode }) => axonServerNode))].sort().join(',')
    ])
  const table = autoWidthTable([['Application', 'Instances', 'Nodes'], ...rows]).trimEnd()
  return `These applications are connected to ${context}:\n${table}`
}

function describeBackup({ contexts }: BackupAges, context: string): string {
  const backup = contexts?.find(({ name }) => name === context)
  if (backup === undefined)
    return `The age of the last backup of ${context} is unknown. Make sure that you have one.`
  if (backup.takenAtMs === undefined)
    return `No backup of ${context} is known. Create one first with "myelin backup create".`
  return `The last backup of ${context} is ${formatAge(backup.ageSeconds)} old (${new Date(backup.takenAtMs).toISOString()}).`
}

/** Shows the failure tolerance if an operator has set it, because the status then no longer warns that more replicas are possible. */
function formatTolerance({ metaData }: ContextJson): string {
  const failures = metaData?.['replication.failure-tolerance']
  return failures ? ` (failure tolerance set to ${failures})` : ''
}
