import t from 'tap'
import { allows, canViewContext } from '../../src/access/grants.js'
import { formatGrants, mergeGrants, parseGrants } from '../../src/access/index.js'
import type { Operation } from '../../src/wire/index.js'
import { ROLES as ALL_ROLES } from '../../src/wire/index.js'

const FULL_RIGHTS = parseGrants(ALL_ROLES)

t.test('roles are written as ROLE@context; without a context they apply to all contexts', async t => {
  const grants = parseGrants(['READ_EVENTS@orders', 'USE_CONTEXT', 'PUBLISH_EVENTS@orders'])
  t.same(grants, [
    { context: '*', roles: ['USE_CONTEXT'] },
    { context: 'orders', roles: ['PUBLISH_EVENTS', 'READ_EVENTS'] }
  ])
  t.same(formatGrants(grants), ['PUBLISH_EVENTS@orders', 'READ_EVENTS@orders', 'USE_CONTEXT@*'])
  t.same(mergeGrants([{ context: '', roles: ['MONITOR'] }]), [{ context: '*', roles: ['MONITOR'] }])
  t.throws(() => parseGrants(['KING@orders']), { code: 'AXONIQ-2510', message: /KING/ })
})

t.test('a role allows its own operations and denies all others', async t => {
  const cases: readonly [
    roles: string,
    operation: Operation,
    context: string | undefined,
    isAllowed: boolean
  ][] = [
    ['USE_CONTEXT@orders', 'APPEND_EVENT', 'orders', true],
    ['USE_CONTEXT@orders', 'APPEND_EVENT', 'bills', false],
    ['USE_CONTEXT', 'APPEND_EVENT', 'bills', true],
    ['READ_EVENTS@orders', 'APPEND_EVENT', 'orders', false],
    ['READ_EVENTS@orders', 'LIST_EVENTS', 'orders', true],
    ['READ@orders', 'READ_HIGHEST_SEQNR', 'orders', false],
    ['ADMIN@orders', 'CREATE_CONTEXT', 'orders', false],
    ['ADMIN@_admin', 'CREATE_CONTEXT', 'orders', true],
    ['ADMIN', 'CREATE_CONTEXT', undefined, true],
    ['ADMIN', 'APPEND_EVENT', 'orders', false],
    ['VIEW_CONFIGURATION@_admin', 'LIST_NODES', '_admin', true],
    ['VIEW_CONFIGURATION@_admin', 'CREATE_CONTEXT', '_admin', false],
    ['MONITOR@orders', 'GET_COMMANDS_COUNT', undefined, true],
    ['MONITOR@orders', 'AUTHENTICATED', 'orders', true],
    ['MONITOR@orders', 'AUTHENTICATED', 'bills', false],
    ['MONITOR@orders', 'AUTHENTICATED', undefined, true],
    ['MONITOR@orders', 'OPEN', 'bills', true]
  ]
  for (const [roles, operation, context, isAllowed] of cases)
    t.equal(
      allows(parseGrants([roles]), operation, context),
      isAllowed,
      `${roles}: ${operation} in ${context}`
    )
  t.ok(allows(FULL_RIGHTS, 'CREATE_CONTEXT', 'x') && allows(FULL_RIGHTS, 'APPEND_EVENT', 'x'))
  t.ok(canViewContext(parseGrants(['VIEW_CONFIGURATION@_admin']), 'orders'))
})
