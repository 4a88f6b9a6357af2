import { NODE_ROLES } from '../../../src/cluster/index.js'
import { NODE_NAME } from './cluster.js'
import {
  accepted,
  body,
  CHANGE_ERRORS,
  DONE,
  FLAG,
  group,
  inPath,
  json,
  listOf,
  mapOf,
  object,
  ofAllNodes,
  optional,
  orNull,
  PROPERTIES,
  TEXT
} from './shapes.js'

const CONTEXT = inPath('context', 'Name of the context', 'orders')
const GROUP = inPath('group', 'Name of the replication group', 'orders')
/** No `enum`, because clients expect AXONIQ-2510 for an unknown role. */
const ROLE = optional('role', `One of ${NODE_ROLES.join(', ')}`, { ...TEXT, default: 'PRIMARY' })
const PRESERVE = optional(
  'preserveEventStore',
  'Keeps the event store on disk, for when the context or node comes back',
  FLAG
)
const ROLES = listOf(object({ node: TEXT }, { role: { ...ROLE.schema, description: ROLE.description } }))
const MEMBERS = [{ node: 'node-1', role: 'PRIMARY' }]
const STATE = {
  leader: orNull('node-1'),
  roles: MEMBERS,
  changePending: true,
  pendingSince: 1766486400000,
  waitsFor: 'node-2 catches up'
}
const RATE = { count: 1200, oneMinuteRate: 2.5, fiveMinuteRate: 1.5, fifteenMinuteRate: 0.5 }
const MEMBER_ERRORS = [
  'AXONIQ-1301',
  'AXONIQ-2307',
  'AXONIQ-2309',
  'AXONIQ-2310',
  'AXONIQ-2311',
  'AXONIQ-2510',
  ...CHANGE_ERRORS
] as const
const CONTEXT_ERRORS = ['AXONIQ-1302', 'AXONIQ-2304', ...CHANGE_ERRORS] as const

export const CONTEXTS = group('Contexts', {
  list: {
    summary: 'List the contexts',
    answers: {
      200: json('Those that the caller may see', [
        {
          context: 'default',
          replicationGroup: 'default',
          dcbContext: true,
          metaData: mapOf('team', 'sales'),
          ...STATE
        }
      ])
    }
  },
  names: {
    summary: 'List the names of the contexts',
    parameters: [optional('includeAdmin', 'Also lists `_admin`', FLAG)],
    answers: { 200: json('Those that the caller may see', ['default']) }
  },
  properties: {
    summary: 'List the known properties of contexts',
    answers: {
      200: json('A context keeps other keys too.', [
        { key: 'event.retention-time', description: 'How long primaries keep events.', updatable: true }
      ])
    }
  },
  status: {
    summary: 'Get the rates and event streams of a context',
    parameters: [optional('context', 'Name of the context', { ...TEXT, default: 'default' })],
    answers: {
      200: ofAllNodes(
        'Rates are per second. `nrOfEvents` is the last token, -1 without events. `eventTrackers` has the last token that each stream has read.',
        {
          commandRate: RATE,
          queryRate: RATE,
          eventRate: orNull(RATE),
          snapshotRate: orNull(RATE),
          nrOfEvents: 1199,
          nrOfSnapshots: 0,
          nrOfSubscriptionQueries: 0,
          nrOfActiveSubscriptionQueries: 2,
          nrOfSubscriptionQueriesUpdates: 0,
          eventTrackers: orNull(mapOf('1@shop.default', [1199]))
        }
      )
    },
    errors: ['AXONIQ-1302']
  },
  create: {
    summary: 'Create a context',
    details:
      'Its replication group is created if it does not exist: with `roles`, else with `nodes` as primaries, else with the primaries of `_admin`.',
    body: body(
      'A name is a letter, followed by letters, digits, `-` and `_`.',
      object(
        { context: TEXT },
        { replicationGroup: TEXT, roles: ROLES, nodes: listOf(TEXT), metaData: PROPERTIES, dcbContext: FLAG }
      ),
      { context: 'orders' }
    ),
    answers: { 202: accepted('Context orders created') },
    errors: ['AXONIQ-1304', 'AXONIQ-2308', ...MEMBER_ERRORS]
  },
  convert: {
    summary: 'Turn a context into a DCB context',
    details:
      'There is no way back. The context stays in use, and answers DCB calls as soon as its events are indexed by tag.',
    parameters: [CONTEXT],
    answers: { 202: accepted('Context orders becomes a DCB context. There is no way back') },
    errors: CONTEXT_ERRORS
  },
  update: {
    summary: 'Set properties of a context',
    parameters: [CONTEXT],
    body: body('The other properties stay as they are.', PROPERTIES, { team: 'sales' }),
    answers: { 200: accepted('Properties of context orders updated') },
    errors: CONTEXT_ERRORS
  },
  remove: {
    summary: 'Delete a context with its events',
    parameters: [CONTEXT, PRESERVE],
    answers: { 202: accepted('Context orders removed') },
    errors: CONTEXT_ERRORS
  },
  addNode: {
    summary: 'Add a node to the replication group of a context',
    parameters: [CONTEXT, NODE_NAME, ROLE],
    answers: { 202: accepted('Node node-2 added to context orders as PRIMARY') },
    errors: ['AXONIQ-1302', ...MEMBER_ERRORS]
  },
  removeNode: {
    summary: 'Remove a node from the replication group of a context',
    parameters: [CONTEXT, NODE_NAME, PRESERVE],
    answers: { 202: accepted('Node node-2 removed from context orders') },
    errors: ['AXONIQ-1302', ...MEMBER_ERRORS]
  },
  purge: {
    summary: 'Delete all events and snapshots of the context default',
    details: 'Exists only in development mode.',
    answers: { 200: DONE },
    errors: CONTEXT_ERRORS
  }
})

export const GROUPS = group('Replication groups', {
  list: {
    summary: 'List the replication groups',
    answers: {
      200: json('With the wanted roles', [{ name: 'default', contexts: [{ context: 'default' }], ...STATE }])
    }
  },
  roles: { summary: 'List the roles of nodes', answers: { 200: json('Their names', NODE_ROLES) } },
  create: {
    summary: 'Create a replication group',
    body: body('At least one member must be a primary.', object({ name: TEXT }, { roles: ROLES }), {
      name: 'orders',
      roles: MEMBERS
    }),
    answers: { 202: accepted('Replication group orders created') },
    errors: ['AXONIQ-1305', 'AXONIQ-2308', ...MEMBER_ERRORS]
  },
  remove: {
    summary: 'Delete a replication group with its contexts',
    parameters: [GROUP, PRESERVE],
    answers: { 202: accepted('Replication group orders removed') },
    errors: ['AXONIQ-2108', 'AXONIQ-2304', ...CHANGE_ERRORS]
  },
  addNode: {
    summary: 'Add a node to a replication group, or change its role',
    parameters: [GROUP, NODE_NAME, ROLE],
    answers: { 202: accepted('Node node-2 added to replication group orders as PRIMARY') },
    errors: ['AXONIQ-2108', ...MEMBER_ERRORS]
  },
  removeNode: {
    summary: 'Remove a node from a replication group',
    parameters: [GROUP, NODE_NAME, PRESERVE],
    answers: { 202: accepted('Node node-2 removed from replication group orders') },
    errors: ['AXONIQ-2108', ...MEMBER_ERRORS]
  },
  transfer: {
    summary: 'Hand over the leadership of all contexts of a group',
    parameters: [GROUP, optional('node', 'The new leader; by default the primary that is least behind')],
    answers: { 200: accepted('node-2 leads orders') },
    errors: ['AXONIQ-1500', 'AXONIQ-2100', 'AXONIQ-2108', 'AXONIQ-2307']
  }
})
