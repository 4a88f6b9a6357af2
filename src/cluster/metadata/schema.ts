import type { MetadataChange } from './change.js'

/**
 * For each part of a value, the feature version that brought it. Objects list all their fields, and unions all their kinds, so a new
 * field or kind does not compile until it has its version. Lists are described by their items.
 */
type Since<T> = [T] extends [readonly (infer Item)[]]
  ? Since<Item>
  : [T] extends [{ readonly kind: infer Kind extends string }]
    ? { readonly [K in Kind]: FieldsSince<Extract<T, { kind: K }>> }
    : [T] extends [object]
      ? FieldsSince<T>
      : number

type FieldsSince<T> = keyof T extends number
  ? number
  : string extends keyof T
    ? number
    : { readonly [F in keyof T]-?: Since<NonNullable<T[F]>> }

export type ChangeSchema = number | { readonly [word: string]: ChangeSchema }

const NODE = {
  name: 1,
  host: 1,
  grpcPort: 1,
  httpPort: 1,
  internalHost: 1,
  internalPort: 1,
  tags: 1,
  disk: 1
}
const ROLE = { node: 1, role: 1 }
/** Version 1 refuses this role when it applies a change, so the nodes would disagree. */
const SECONDARY_SINCE = 2
const GRANT = { context: 1, roles: 1 }
const TOKEN = { tokenHash: 1, tokenPrefix: 1 }
const APPLICATION = { name: 1, description: 1, grants: GRANT, metaData: 1, ...TOKEN }
const RECOVERY = { atMs: 2, by: 2, contexts: { name: 2, lastToken: 2 } }
const USER = { name: 1, password: 1, grants: GRANT }

/**
 * What the log of `_admin` may contain, by feature version. Release 0.2.0 knows version 1. Give new words the version after that of
 * the last release, and leave a new field out of a change where it has its default: then only its use has to wait for the other nodes.
 */
export const CHANGE_SCHEMA: Since<MetadataChange> = {
  initialise: { kind: 1, cluster: 1, node: NODE, contexts: 1, dcbContexts: 2 },
  applyTemplate: {
    kind: 2,
    cluster: 2,
    node: NODE,
    template: {
      groups: { name: 2, roles: ROLE },
      contexts: { name: 2, replicationGroup: 2, metaData: 2, dcb: 2 },
      access: { applications: APPLICATION, users: USER }
    }
  },
  adoptNode: { kind: 1, cluster: 1, node: NODE },
  registerNode: { kind: 1, node: NODE, contexts: 1, atMs: 1 },
  describeNode: { kind: 1, name: 1, node: NODE },
  moveNode: { kind: 2, member: 2, name: 2, internalHost: 2, internalPort: 2 },
  unregisterNode: { kind: 1, name: 1, atMs: 1 },
  createGroup: { kind: 1, name: 1, roles: ROLE, atMs: 1 },
  deleteGroup: { kind: 1, name: 1, preserve: 2 },
  setMember: { kind: 1, group: 1, node: 1, role: 1, atMs: 1 },
  removeMember: { kind: 1, group: 1, node: 1, atMs: 1, preserve: 2 },
  createContext: {
    kind: 1,
    name: 1,
    replicationGroup: 1,
    metaData: 1,
    dcb: 2,
    roles: ROLE,
    atMs: 1,
    follows: 2,
    firstStore: { nodes: 2, contextId: 2 }
  },
  updateContext: { kind: 1, name: 1, metaData: 1 },
  deleteContext: { kind: 1, name: 1, preserve: 2 },
  purgeContext: { kind: 1, name: 1 },
  convertContext: { kind: 2, name: 2 },
  balanceProcessor: { kind: 2, context: 2, name: 2, tokenStoreIdentifier: 2, isBalanced: 2 },
  access: {
    kind: 1,
    change: {
      saveApplication: {
        kind: 1,
        application: APPLICATION
      },
      renewToken: { kind: 1, name: 1, ...TOKEN },
      deleteApplication: { kind: 1, name: 1 },
      saveUser: { kind: 1, user: USER },
      deleteUser: { kind: 1, name: 1 }
    }
  },
  continueAlone: { kind: 1, cluster: 1, member: 1, node: 1, copies: 1, recovery: RECOVERY },
  continueContexts: { kind: 2, group: 2, node: 2, member: 2, recovery: RECOVERY },
  settled: { kind: 1, revisions: 1 }
}

/** The newest feature version in a schema. */
export function newestFeatureVersion(schema: ChangeSchema): number {
  return typeof schema === 'number' ? schema : Math.max(...Object.values(schema).map(newestFeatureVersion))
}

/** The kinds and fields in a change that came after version `rules`. Words that the schema lacks do not count: no rule reads them. */
export function fieldsNewerThan(
  featureVersion: number,
  value: unknown,
  schema: ChangeSchema | undefined
): string[] {
  if (typeof schema !== 'object' || typeof value !== 'object' || value === null) return []
  if (Array.isArray(value))
    return [...new Set(value.flatMap(item => fieldsNewerThan(featureVersion, item, schema)))]
  const kind = 'kind' in value ? String(value.kind) : undefined
  const fields = kind === undefined ? schema : schema[kind]
  if (typeof fields !== 'object') return []
  if (kind !== undefined && oldestFeatureVersion(fields) > featureVersion) return [kind]
  return Object.entries(fields).flatMap(([field, since]) => {
    const content = (value as Record<string, unknown>)[field]
    if (content === undefined) return []
    if (field === 'role' && content === 'SECONDARY' && featureVersion < SECONDARY_SINCE) return [content]
    if (oldestFeatureVersion(since) <= featureVersion) return fieldsNewerThan(featureVersion, content, since)
    return [field === 'kind' ? String(content) : field]
  })
}

function oldestFeatureVersion(schema: ChangeSchema): number {
  return typeof schema === 'number' ? schema : Math.min(...Object.values(schema).map(oldestFeatureVersion))
}
