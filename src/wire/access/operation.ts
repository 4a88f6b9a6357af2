import type { Role } from './role.js'

const ADMINISTRATION = ['ADMIN'] as const
const CONFIGURATION = ['ADMIN', 'VIEW_CONFIGURATION'] as const
const PUBLISHING = ['PUBLISH_EVENTS', 'USE_CONTEXT', 'WRITE'] as const
const READING = ['READ_EVENTS', 'USE_CONTEXT', 'READ'] as const
const MONITORING = ['MONITOR', 'USE_CONTEXT'] as const
const PROCESSORS = ['CONTEXT_ADMIN', 'USE_CONTEXT'] as const
const PROCESSOR_LISTS = ['ADMIN', 'CONTEXT_ADMIN', 'USE_CONTEXT'] as const

/**
 * Maps each operation to the roles that grant it; any one role is sufficient. The names follow the Axon Server documentation, so that
 * operators can look them up there.
 */
export const OPERATIONS = {
  APPEND_EVENT: PUBLISHING,
  APPEND_SNAPSHOT: PUBLISHING,
  SCHEDULE_EVENT: PUBLISHING,
  RESCHEDULE_EVENT: PUBLISHING,
  CANCEL_SCHEDULED_EVENT: PUBLISHING,
  /** Myelin's own operation, which also covers disarming. */
  ARM_SCHEDULED_EVENTS: PROCESSORS,
  /** Myelin's own operation. It starts the work of plugins, so it needs the same role as ACTIVATE_PLUGIN. */
  ARM_COPY: ADMINISTRATION,
  LIST_EVENTS: READING,
  LIST_SNAPSHOTS: READING,
  READ_HIGHEST_SEQNR: ['READ_EVENTS', 'USE_CONTEXT'],
  GET_FIRST_TOKEN: READING,
  GET_LAST_TOKEN: READING,
  GET_TOKEN_AT: READING,
  /** The next two operations access the tags of stored events. Axon Server does not document names for them. */
  CHANGE_TAGS: ['PUBLISH_EVENTS', 'USE_CONTEXT'],
  GET_TAGS: ['READ_EVENTS', 'USE_CONTEXT'],
  /** Axon Server does not document names for the next two operations. Opening a persistent stream requires LIST_EVENTS. */
  CHANGE_PERSISTENT_STREAM: PROCESSORS,
  /** Myelin's own operation, which is needed in addition to create a stream for another application, or to hand one over. */
  ASSIGN_PERSISTENT_STREAM: ['ADMIN', 'CONTEXT_ADMIN'],
  LIST_PERSISTENT_STREAMS: ['ADMIN', 'CONTEXT_ADMIN', ...READING],
  /** Myelin's own operation. A reader may skip only in the streams that it may open, where it could just as well acknowledge the event. */
  SKIP_STREAM_EVENT: ['CONTEXT_ADMIN', ...READING],
  SEARCH_EVENTS: READING,
  /** Axon Server publishes no names for the transformation operations. APPLY_TRANSFORMATION also covers `Compact`. */
  PREPARE_TRANSFORMATION: ['TRANSFORM', 'TRANSFORM_ADMIN'],
  APPLY_TRANSFORMATION: ['TRANSFORM_ADMIN'],
  /** Myelin's own operation. It can only mask fields of tagged events, whereas a transformation can store any content. */
  ERASE_FIELDS: ['ERASE', 'TRANSFORM_ADMIN'],
  /** Myelin's own operation. The cluster roles let an auditor in without access to any event. */
  LIST_ERASURES: ['TRANSFORM', 'TRANSFORM_ADMIN', ...CONFIGURATION],
  DISPATCH_COMMAND: ['DISPATCH_COMMANDS', 'USE_CONTEXT', 'WRITE'],
  HANDLE_COMMANDS: ['SUBSCRIBE_COMMAND_HANDLER', 'USE_CONTEXT', 'WRITE'],
  DISPATCH_QUERY: ['DISPATCH_QUERY', 'USE_CONTEXT', 'READ'],
  DISPATCH_SUBSCRIPTION_QUERY: ['DISPATCH_QUERY', 'USE_CONTEXT', 'READ'],
  HANDLE_QUERIES: ['SUBSCRIBE_QUERY_HANDLER', 'USE_CONTEXT', 'READ'],
  GET_COMMANDS_COUNT: MONITORING,
  GET_COMMANDS_QUEUE: MONITORING,
  LIST_COMMANDS: ADMINISTRATION,
  LIST_QUERIES: ['ADMIN', 'USE_CONTEXT'],
  RECONNECT_CLIENT: PROCESSORS,
  GET_EVENT_PROCESSORS: PROCESSOR_LISTS,
  GET_EVENT_PROCESSORS_STRATEGIES: PROCESSOR_LISTS,
  PAUSE_EVENT_PROCESSOR: PROCESSORS,
  START_EVENT_PROCESSOR: PROCESSORS,
  SPLIT_EVENT_PROCESSOR_SEGMENTS: PROCESSORS,
  MERGE_EVENT_PROCESSOR_SEGMENTS: PROCESSORS,
  MOVE_EVENT_PROCESSOR_SEGMENT: PROCESSORS,
  /** Myelin's own operation. */
  DISMISS_EVENT_PROCESSOR: PROCESSORS,
  REBALANCE_PROCESSOR: PROCESSORS,
  SET_EVENT_PROCESSOR_STRATEGY: PROCESSORS,
  LIST_NODES: CONFIGURATION,
  INIT_CLUSTER: ADMINISTRATION,
  ADD_NODE_TO_CLUSTER: ADMINISTRATION,
  REMOVE_NODE_FROM_CLUSTER: ADMINISTRATION,
  UPLOAD_LICENSE: ADMINISTRATION,
  DOWNLOAD_TEMPLATE: ADMINISTRATION,
  /** Also covers listing backups. Sending one to any bucket needs ADMINISTER_NODE as well. */
  CREATE_CONTROLDB_BACKUP: ['ADMIN', 'BACKUP'],
  /** Myelin's own operation. */
  CONFIRM_RESTORE: ADMINISTRATION,
  LIST_BACKUP_FILENAMES: [...PROCESSOR_LISTS, 'BACKUP'],
  LIST_BACKUP_LOGFILES: [...PROCESSOR_LISTS, 'BACKUP'],
  LOCAL_GET_LAST_EVENT: PROCESSORS,
  LOCAL_GET_LAST_SNAPSHOT: PROCESSORS,
  CREATE_CONTEXT: ADMINISTRATION,
  UPDATE_CONTEXT_PROPERTIES: ADMINISTRATION,
  DELETE_CONTEXT: ADMINISTRATION,
  /** Myelin's own operation. */
  SWITCH_CONTEXT: ADMINISTRATION,
  ADD_NODE_TO_CONTEXT: ADMINISTRATION,
  DELETE_NODE_FROM_CONTEXT: ADMINISTRATION,
  LIST_REPLICATION_GROUPS: CONFIGURATION,
  CREATE_REPLICATION_GROUP: ADMINISTRATION,
  DELETE_REPLICATION_GROUP: ADMINISTRATION,
  ADD_NODE_TO_REPLICATION_GROUP: ADMINISTRATION,
  DELETE_NODE_FROM_REPLICATION_GROUP: ADMINISTRATION,
  RAFT_GET_STATUS: ['ADMIN', 'MONITOR'],
  RAFT_LIST_CONTEXTS: ADMINISTRATION,
  RAFT_LIST_CONTEXT_MEMBERS: ADMINISTRATION,
  RAFT_LIST_APPLICATIONS: ADMINISTRATION,
  RAFT_STEPDOWN: ADMINISTRATION,
  LIST_APPS: CONFIGURATION,
  LIST_CONNECTED_APPS: ['ADMIN', 'CONTEXT_ADMIN', 'VIEW_CONFIGURATION'],
  GET_APP_DETAILS: ADMINISTRATION,
  CREATE_APP: ADMINISTRATION,
  DELETE_APP: ADMINISTRATION,
  RENEW_APP_TOKEN: ADMINISTRATION,
  LIST_USERS: CONFIGURATION,
  MERGE_USER: ADMINISTRATION,
  DELETE_USER: ADMINISTRATION,
  LIST_PLUGINS: CONFIGURATION,
  GET_PLUGIN_CONFIGURATION: ADMINISTRATION,
  ADD_PLUGIN: ADMINISTRATION,
  CONFIGURE_PLUGIN: ADMINISTRATION,
  ACTIVATE_PLUGIN: ADMINISTRATION,
  UNREGISTER_PLUGIN: ADMINISTRATION,
  DELETE_PLUGIN: ADMINISTRATION,
  /** Covers viewing and changing the setup of this node. Axon Server requires no role for this. */
  ADMINISTER_NODE: ADMINISTRATION,
  /** Granted to every authenticated caller that has any role in the context. */
  AUTHENTICATED: [],
  /** Granted to every caller, even without credentials. */
  OPEN: []
} as const satisfies Readonly<Record<string, readonly Role[]>>

export type Operation = keyof typeof OPERATIONS

const READ_ONLY = /^((LOCAL_|RAFT_)?(GET|LIST|READ|SEARCH|DOWNLOAD)_.*|DISPATCH_QUERY|AUTHENTICATED|OPEN)$/

/** Returns whether an operation changes nothing. One with an unfamiliar name is assumed to change something, which is the safe side. */
export function isReadOnly(operation: Operation): boolean {
  return READ_ONLY.test(operation)
}

const MESSAGING: readonly Operation[] = [
  'APPEND_EVENT',
  'APPEND_SNAPSHOT',
  'SCHEDULE_EVENT',
  'RESCHEDULE_EVENT',
  'CANCEL_SCHEDULED_EVENT',
  'DISPATCH_COMMAND',
  'HANDLE_COMMANDS',
  'DISPATCH_QUERY',
  'DISPATCH_SUBSCRIPTION_QUERY',
  'HANDLE_QUERIES'
]

/** Returns whether an operation is the ordinary work of an application: sending or handling messages, or appending. */
export function isMessaging(operation: Operation): boolean {
  return MESSAGING.includes(operation)
}

/** Returns whether the responses of an operation may contain stored events or snapshots. */
export function readsContent(operation: Operation | undefined): boolean {
  return operation === 'LIST_EVENTS' || operation === 'LIST_SNAPSHOTS' || operation === 'SEARCH_EVENTS'
}

/** A caller that is granted any of these operations participates in a context. Any other caller is an observer, which can only look at it. */
export const PARTICIPATION: readonly Operation[] = [
  'APPEND_EVENT',
  'LIST_EVENTS',
  'DISPATCH_COMMAND',
  'HANDLE_COMMANDS',
  'DISPATCH_QUERY',
  'HANDLE_QUERIES',
  'PREPARE_TRANSFORMATION',
  'ERASE_FIELDS',
  'PAUSE_EVENT_PROCESSOR'
]

const PARTICIPANT_ROLES = new Set<Role>(PARTICIPATION.flatMap(operation => OPERATIONS[operation]))
const OPEN_TO_OBSERVERS = new Set(
  Object.entries<readonly Role[]>(OPERATIONS)
    .filter(([, roles]) => roles.length === 0 || roles.some(role => !PARTICIPANT_ROLES.has(role)))
    .map(([operation]) => operation)
)

/** Returns whether the role of an observer can grant the operation. */
export function isOpenToObservers(operation: Operation): boolean {
  return OPEN_TO_OBSERVERS.has(operation)
}
