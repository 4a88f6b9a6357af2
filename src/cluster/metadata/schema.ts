import type { MetadataChange } from './change.js'

/**
 * Mirrors the shape of `T`, with the feature version that introduced each field. Every field of an object and every kind in a union must be
 * listed, so a new one does not compile until it has a version. An array is described by its element type.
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

/** A feature version, or a map from field or kind names to nested schemas. */
export type FieldVersions = number | { readonly [word: string]: FieldVersions }

/** The feature version of the previous release. A node that supports less cannot be in a cluster with this one (ADR 51). */
export const PEER_FEATURE_VERSION_MIN = 4
/** The feature version of the previous release's event store. */
export const PEER_STORE_FEATURE_VERSION = 7

/** The feature version that introduced the roles `BACKUP` and `ERASE`, and the expiry and usage of tokens. */
export const ACCOUNTS_FEATURE_VERSION = 5
/** The feature version that every node of a restored cluster needs, because an older one would assign the former roles differently. */
export const RESTORE_FEATURE_VERSION = 5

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
const GRANT = { context: 1, roles: 1 }
const TOKEN = { tokenHash: 1, tokenPrefix: 1, expiry: { atMs: 5, lifetimeMs: 5 } }
const APPLICATION = { name: 1, description: 1, grants: GRANT, metaData: 1, ...TOKEN }
const RECOVERY = { atMs: 2, by: 2, contexts: { name: 2, lastToken: 2 } }
const PLUGINS = { revision: 3, records: { name: 3, version: 3, isActive: 3, intercepts: 3, config: 3 } }
const USER = { name: 1, password: 1, grants: GRANT }

/**
 * The feature version that introduced each kind and field of the `_admin` log. For a new kind or field, use the last release's version
 * plus one. When proposing a change, omit a new field if it has its default value. That way, only the changes that use the field have to
 * wait for all nodes to upgrade.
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
      access: {
        applications: {
          ...APPLICATION,
          formerToken: { tokenHash: 5, expiresAtMs: 5 },
          usage: { trackedSinceMs: 5, lastUsedAtMs: 5 }
        },
        users: USER
      },
      adminMetaData: 4
    }
  },
  adoptNode: { kind: 1, cluster: 1, node: NODE },
  registerNode: { kind: 1, node: NODE, contexts: 1, role: 3, atMs: 1 },
  setNodeRole: { kind: 3, node: 3, role: 3, futureOnly: 3, atMs: 3 },
  describeNode: { kind: 1, name: 1, node: NODE },
  moveNode: { kind: 2, member: 2, name: 2, internalHost: 2, internalPort: 2 },
  unregisterNode: { kind: 1, name: 1, atMs: 1 },
  unregisterPlannedNode: { kind: 4, name: 4 },
  confirmRestore: { kind: 5 },
  createGroup: { kind: 1, name: 1, roles: ROLE, atMs: 1 },
  deleteGroup: { kind: 1, name: 1, preserve: 2, isRecorded: 4 },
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
    uid: 4,
    firstStore: { nodes: 2, contextId: 2, plugins: PLUGINS }
  },
  updateContext: { kind: 1, name: 1, metaData: 1 },
  updateAdminContext: { kind: 4, metaData: 4 },
  deleteContext: { kind: 1, name: 1, preserve: 2, isRecorded: 4 },
  purgeContext: { kind: 1, name: 1, uid: 4, isRecorded: 4 },
  convertContext: { kind: 2, name: 2 },
  beginSwitchOver: { kind: 5, contextId: 5, nameRevision: 5, copyId: 5, keepAs: 5, arms: 5 },
  exchangeNames: { kind: 5, contextId: 5, nameRevision: 5 },
  finishSwitchOver: { kind: 5, contextId: 5, nameRevision: 5 },
  balanceProcessor: { kind: 2, context: 2, name: 2, tokenStoreIdentifier: 2, isBalanced: 2 },
  saveProcessors: {
    kind: 5,
    context: 5,
    processors: { name: 5, application: 5, tokenStoreIdentifier: 5, isRestricted: 5, position: 5 }
  },
  forgetProcessor: { kind: 5, context: 5, name: 5, application: 5 },
  setPlugins: {
    kind: 3,
    name: 3,
    contextId: 3,
    follows: 3,
    plugins: PLUGINS
  },
  access: {
    kind: 1,
    change: {
      saveApplication: { kind: 1, application: APPLICATION },
      renewToken: { kind: 1, name: 1, ...TOKEN, overlapEndsAtMs: 5 },
      recordTokenUse: { kind: 5, tokenHashes: 5, atMs: 5 },
      deleteApplication: { kind: 1, name: 1 },
      saveUser: { kind: 1, user: USER },
      deleteUser: { kind: 1, name: 1 }
    }
  },
  continueAlone: { kind: 1, cluster: 1, member: 1, node: 1, copies: 1, recovery: RECOVERY },
  continueContexts: { kind: 2, group: 2, node: 2, member: 2, recovery: RECOVERY },
  settled: { kind: 1, revisions: 1 }
}

/** Returns the highest feature version in a schema. */
export function newestFeatureVersion(schema: FieldVersions): number {
  return typeof schema === 'number' ? schema : Math.max(...Object.values(schema).map(newestFeatureVersion))
}

/**
 * Returns the kinds and fields in a change that were introduced after `featureVersion`. Fields that are not in the schema are ignored,
 * because `apply` never reads them.
 */
export function fieldsNewerThan(
  featureVersion: number,
  value: unknown,
  schema: FieldVersions | undefined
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
    if (oldestFeatureVersion(since) <= featureVersion) return fieldsNewerThan(featureVersion, content, since)
    return [field === 'kind' ? String(content) : field]
  })
}

/** Returns the roles that a change grants and that were introduced after `featureVersion`. An older node would store and ignore them. */
export function rolesNewerThan(featureVersion: number, change: MetadataChange): string[] {
  if (featureVersion >= ACCOUNTS_FEATURE_VERSION || change.kind !== 'access') return []
  const { change: saved } = change
  const account = 'application' in saved ? saved.application : 'user' in saved ? saved.user : undefined
  return (['BACKUP', 'ERASE'] as const)
    .filter(role => account?.grants.some(({ roles }) => roles.includes(role)))
    .map(role => `the role ${role}`)
}

function oldestFeatureVersion(schema: FieldVersions): number {
  return typeof schema === 'number' ? schema : Math.min(...Object.values(schema).map(oldestFeatureVersion))
}
