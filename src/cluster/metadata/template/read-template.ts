import {
  type AccessChange,
  type AccessState,
  applyAccessChange,
  EMPTY_ACCESS_STATE,
  type Grants,
  mergeGrants,
  newToken,
  PasswordHasher,
  requireAdministratorPassword,
  toStoredToken
} from '../../../access/index.js'
import { isSameHost, parseAddress } from '../../../kernel/index.js'
import type { PeerAddress } from '../../../peers/index.js'
import type { ClusterTemplate } from '../change.js'
import { checkProperties, FAILURE_TOLERANCE_PROPERTY } from '../context-properties.js'
import { checkRole } from '../members.js'
import { ADMIN_CONTEXT, checkName } from '../names.js'
import { DEFAULT_INTERNAL_PORT } from '../node-info.js'
import { type ContextSettings, type NodeAddress, type NodeAndRole, peerAddress } from '../records.js'
import { TemplateValue } from './template-value.js'

/** The validated contents of `cluster-template.yml`. */
export interface ParsedTemplate {
  /** The address of the node that bootstraps the cluster. */
  readonly first: PeerAddress
  readonly template: ClusterTemplate
}

/**
 * Parses `cluster-template.yml` for the node `own`. Returns undefined if the text contains no template. Throws at the first invalid value,
 * with its line and key in the message.
 */
export async function readTemplate(
  file: string,
  text: string,
  own: NodeAddress
): Promise<ParsedTemplate | undefined> {
  const root = (await TemplateValue.parse(file, text)).find('axoniq.axonserver.cluster-template')
  if (root === undefined) return undefined
  // Different versions of Axon Server spell this key in three different ways.
  const groupKeys = ['replicationGroups', 'replicationsGroups', 'replicationGroup'] as const
  const fields = root.fields('first', ...groupKeys, 'applications', 'users')
  const { first: firstValue, applications, users } = fields
  const first = readFirst(firstValue, own)
  const { groups, contexts, ...admin } = readGroups(groupKeys.flatMap(key => fields[key].items()))
  const admins = groups.find(({ name }) => name === ADMIN_CONTEXT)?.roles
  const isFirst = isSameHost(first.host, own.internalHost) && first.port === own.internalPort
  if (isFirst && admins?.every(({ node, role }) => node !== own.name || role !== 'PRIMARY'))
    throw firstValue.error(
      `this address belongs to node ${own.name}, which must be a PRIMARY of ${ADMIN_CONTEXT}`
    )
  const access = await readAccess(applications, users, [ADMIN_CONTEXT, ...contexts.map(({ name }) => name)])
  return { first, template: { groups, contexts, access, ...admin } }
}

function readFirst(value: TemplateValue, own: NodeAddress): PeerAddress {
  const address = parseAddress(value.text())
  if (address === undefined) throw value.error('expected host or host:port')
  const first = { port: DEFAULT_INTERNAL_PORT, ...address }
  const isOwnName = first.host === own.name && (address.port ?? own.internalPort) === own.internalPort
  return isOwnName ? peerAddress(own) : first
}

function readGroups(items: readonly TemplateValue[]): Omit<ClusterTemplate, 'access'> {
  const groups: ClusterTemplate['groups'][number][] = []
  const contexts: ContextSettings[] = []
  let tolerance: string | undefined
  for (const item of items) {
    const group = item.fields('name', 'roles', 'contexts')
    const replicationGroup = newName(group.name, groups)
    const isAdmin = replicationGroup === ADMIN_CONTEXT
    if (!isAdmin) group.name.check(() => checkName(replicationGroup))
    groups.push({ name: replicationGroup, roles: readRoles(group.roles, isAdmin) })
    for (const value of group.contexts.items()) {
      const context = value.fields('name', 'metaData', 'dcbContext')
      const name = newName(context.name, contexts)
      const metaData = readMap(context.metaData)
      context.metaData.check(() => checkProperties(metaData))
      if (isAdmin && name === ADMIN_CONTEXT) {
        tolerance = metaData[FAILURE_TOLERANCE_PROPERTY]
        continue
      }
      if (isAdmin) throw context.name.error(`${ADMIN_CONTEXT} cannot contain other contexts`)
      context.name.check(() => checkName(name))
      const dcb = context.dcbContext.text('false')
      if (dcb !== 'true' && dcb !== 'false') throw context.dcbContext.error('expected true or false')
      contexts.push({ name, replicationGroup, metaData, ...(dcb === 'true' && { dcb: true }) })
    }
  }
  return {
    groups,
    contexts,
    ...(tolerance && { adminMetaData: { [FAILURE_TOLERANCE_PROPERTY]: tolerance } })
  }
}

function readRoles(list: TemplateValue, isAdmin: boolean): NodeAndRole[] {
  const roles: NodeAndRole[] = []
  for (const item of list.items()) {
    const { node, role } = item.fields('node', 'role')
    if (roles.some(other => other.node === node.text())) throw node.error(`${node.text()} is listed twice`)
    if (isAdmin && role.text() === 'MESSAGING_ONLY')
      throw role.error(`${ADMIN_CONTEXT} cannot have MESSAGING_ONLY members`)
    roles.push({ node: node.text(), role: role.check(() => checkRole(role.text())) })
  }
  if (!roles.some(({ role }) => role === 'PRIMARY'))
    throw list.error('a replication group needs at least one PRIMARY')
  return roles
}

/** Reads the applications and users. An application without a token gets a random one, so it is unusable until an operator renews it. */
async function readAccess(
  applications: TemplateValue,
  users: TemplateValue,
  contexts: readonly string[]
): Promise<AccessState> {
  let access = EMPTY_ACCESS_STATE
  const change = (item: TemplateValue, accessChange: AccessChange) => {
    access = item.check(() => applyAccessChange(access, accessChange, name => contexts.includes(name)))
  }
  for (const item of applications.items()) {
    const fields = item.fields('name', 'description', 'token', 'roles', 'metaData')
    const { name, description, token, roles, metaData } = fields
    const application = {
      name: newName(name, access.applications),
      description: description.text(''),
      grants: readGrants(roles),
      metaData: readMap(metaData),
      ...token.check(() => toStoredToken(readSecret(token) || newToken()))
    }
    change(item, { kind: 'saveApplication', application })
  }
  for (const item of users.items()) {
    const { userName, password, roles } = item.fields('userName', 'password', 'roles')
    const hash =
      readSecret(password) &&
      (await new PasswordHasher()
        .hash(password.text())
        .catch((error: Error) => Promise.reject(password.error(error.message))))
    const user = {
      name: newName(userName, access.users),
      grants: readGrants(roles),
      ...(hash !== '' && { password: hash })
    }
    password.check(() => requireAdministratorPassword(access, user))
    change(item, { kind: 'saveUser', user })
  }
  return access
}

/** Reads a token or password, or returns '' if absent. Rejects `${...}` placeholders: taken literally, they would be easy to guess. */
function readSecret(value: TemplateValue): string {
  const secret = value.text('')
  if (/^\$\{.+\}$/.test(secret)) throw value.error('placeholders are not supported in a template')
  return secret
}

function readGrants(list: TemplateValue): Grants {
  return mergeGrants(
    list.items().flatMap(item => {
      const { context, roles } = item.fields('context', 'roles')
      return roles
        .items()
        .flatMap(role => role.check(() => mergeGrants([{ context: context.text(), roles: [role.text()] }])))
    })
  )
}

function readMap(map: TemplateValue): Record<string, string> {
  return Object.fromEntries(map.entries().map(([key, value]) => [key, value.text('')]))
}

function newName(value: TemplateValue, earlier: readonly { readonly name: string }[]): string {
  if (earlier.some(({ name }) => name === value.text())) throw value.error(`${value.text()} is listed twice`)
  return value.text()
}
