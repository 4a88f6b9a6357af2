import t from 'tap'
import type { MetadataChange } from '../../../src/cluster/metadata/change.js'
import { ClusterMetadata } from '../../../src/cluster/metadata/cluster-metadata.js'
import type { ContextRecord, NodeDescription } from '../../../src/cluster/metadata/records.js'
import type { Member } from '../../../src/consensus/index.js'

const AT_MS = 1_000

function node(name: string, more: Partial<NodeDescription> = {}): NodeDescription {
  return {
    name,
    host: 'localhost',
    grpcPort: 8124,
    httpPort: 8024,
    internalHost: name,
    internalPort: 8224,
    tags: {},
    disk: name.charCodeAt(0),
    ...more
  }
}

/** Returns the metadata of a cluster of these nodes, all of which are members of `default`. */
function clusterOf(...names: string[]): ClusterMetadata {
  const metadata = new ClusterMetadata()
  const [first = 'a', ...others] = names
  accept(metadata, { kind: 'initialise', cluster: 'c1', node: node(first), contexts: ['default'] })
  for (const name of others) register(metadata, name)
  return metadata
}

function accept(metadata: ClusterMetadata, change: MetadataChange): void {
  const refused = metadata.apply(change)
  if (refused !== undefined) throw refused
}

function register(metadata: ClusterMetadata, name: string, contexts: 'all' | string[] = 'all'): void {
  accept(metadata, { kind: 'registerNode', node: node(name), contexts, atMs: AT_MS })
}

function settleAll(metadata: ClusterMetadata): void {
  settle(metadata, metadata.admin, ...metadata.contexts)
}

function settle(metadata: ClusterMetadata, ...records: ContextRecord[]): void {
  const revisions = records.map(record => [record.contextId, metadata.groupOf(record).revision] as const)
  accept(metadata, { kind: 'settled', revisions })
}

function namesIn(metadata: ClusterMetadata): string[] {
  return metadata.nodes.map(({ name }) => name)
}

function rolesIn(metadata: ClusterMetadata, name: string): Record<string, string> {
  const record = name === '_admin' ? metadata.admin : metadata.find(name)!
  return Object.fromEntries(metadata.membersOf(record).map(member => [member.node, member.role]))
}

function idsIn(metadata: ClusterMetadata, name: string): Record<string, number> {
  const members: readonly Member[] = metadata.membersOf(metadata.find(name)!)
  return Object.fromEntries(members.map(member => [member.node, member.id]))
}

t.test('the first node is the only member of _admin and of the first contexts', async t => {
  const metadata = clusterOf('a')
  t.equal(metadata.initialised, true)
  t.same(rolesIn(metadata, '_admin'), { a: 'PRIMARY' })
  t.same(rolesIn(metadata, 'default'), { a: 'PRIMARY' })
  t.same(metadata.find('default')!.founders, metadata.membersOf(metadata.find('default')!))
})

t.test('initialising again changes nothing', async t => {
  const metadata = clusterOf('a')
  const before = metadata.snapshot()
  accept(metadata, { kind: 'initialise', cluster: 'c2', node: node('b'), contexts: ['other'] })
  t.equal(metadata.snapshot(), before)
})

t.test('a single change registers a node in all contexts, or only in the requested ones', async t => {
  const metadata = clusterOf('a', 'b')
  accept(metadata, { kind: 'createContext', name: 'orders', replicationGroup: 'orders', metaData: {} })
  register(metadata, 'c', ['orders'])
  register(metadata, 'd', [])
  t.same(rolesIn(metadata, 'default'), { a: 'PRIMARY', b: 'PRIMARY' })
  t.same(rolesIn(metadata, 'orders'), { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  t.same(
    rolesIn(metadata, '_admin'),
    { a: 'PRIMARY', b: 'PRIMARY', c: 'PASSIVE_BACKUP', d: 'PASSIVE_BACKUP' },
    'every node follows the log of _admin'
  )
})

t.test(
  'a node that registers twice keeps its membership, but with a new disk it gets new ids in its old roles',
  async t => {
    const metadata = clusterOf('a', 'b')
    const ids = idsIn(metadata, 'default')
    register(metadata, 'b')
    t.same(idsIn(metadata, 'default'), ids)
    accept(metadata, { kind: 'registerNode', node: node('b', { disk: 99 }), contexts: [], atMs: AT_MS })
    t.same(rolesIn(metadata, 'default'), { a: 'PRIMARY', b: 'PRIMARY' })
    t.not(idsIn(metadata, 'default').b, ids.b)
    t.equal(
      metadata.nodes.find(({ name }) => name === 'b')!.member > ids.b!,
      true,
      'its id in _admin is new too'
    )
  }
)

t.test('a node with the same name or internal address as another node is rejected', async t => {
  const metadata = clusterOf('a', 'b')
  const refusal = (change: Partial<NodeDescription>) =>
    metadata.check({ kind: 'registerNode', node: node('x', change), contexts: [], atMs: AT_MS })
  t.match(refusal({ name: 'a', internalHost: 'elsewhere' }), { code: 'AXONIQ-2500', message: /a at a:8224/ })
  t.match(refusal({ internalHost: 'b' }), { code: 'AXONIQ-2500' })
  t.equal(refusal({ internalHost: 'b', internalPort: 8225 }), undefined)
  t.match(metadata.check({ kind: 'registerNode', node: node('x'), contexts: ['nowhere'], atMs: 0 }), {
    code: 'AXONIQ-1302'
  })
})

t.test('an id is never reused, not even for a node that returns', async t => {
  const metadata = clusterOf('a', 'b', 'c')
  const seen = new Set(Object.values(idsIn(metadata, 'default')))
  for (let round = 0; round < 5; round++) {
    accept(metadata, { kind: 'removeMember', group: 'default', node: 'b', atMs: AT_MS })
    accept(metadata, { kind: 'setMember', group: 'default', node: 'b', role: 'PRIMARY', atMs: AT_MS })
    const id = idsIn(metadata, 'default').b!
    t.equal(seen.has(id), false)
    seen.add(id)
  }
})

t.test('a member gets a new id only when it starts or stops storing events', async t => {
  const metadata = clusterOf('a', 'b')
  const set = (role: string) =>
    accept(metadata, { kind: 'setMember', group: 'default', node: 'b', role, atMs: AT_MS })
  const first = idsIn(metadata, 'default').b
  set('PASSIVE_BACKUP')
  t.equal(idsIn(metadata, 'default').b, first)
  set('MESSAGING_ONLY')
  const second = idsIn(metadata, 'default').b
  t.not(second, first)
  set('ACTIVE_BACKUP')
  t.not(idsIn(metadata, 'default').b, second)
})

t.test(
  'an unregistered node leaves every group, and is forgotten once the change has taken effect everywhere',
  async t => {
    const metadata = clusterOf('a', 'b', 'c')
    settleAll(metadata)
    accept(metadata, { kind: 'unregisterNode', name: 'c', atMs: AT_MS })
    t.same(rolesIn(metadata, 'default'), { a: 'PRIMARY', b: 'PRIMARY' })
    t.same(
      rolesIn(metadata, '_admin'),
      { a: 'PRIMARY', b: 'PRIMARY', c: 'PASSIVE_BACKUP' },
      'it still follows _admin'
    )
    t.match(metadata.check({ kind: 'unregisterNode', name: 'c', atMs: AT_MS }), { code: 'AXONIQ-1301' })
    const { contextId } = metadata.find('default')!
    accept(metadata, { kind: 'settled', revisions: [[contextId, 3]] })
    t.equal(metadata.nodes.length, 3, '_admin has not settled')
    settleAll(metadata)
    t.same(namesIn(metadata), ['a', 'b'])
    t.equal(
      metadata.admin.settled < metadata.groupOf(metadata.admin).revision,
      true,
      'its removal from _admin is still pending'
    )
    register(metadata, 'c')
    t.same(rolesIn(metadata, 'default'), { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  }
)

t.test('a leaving node is forgotten when the last context that still had it is purged', async t => {
  const metadata = clusterOf('a', 'b', 'c')
  settleAll(metadata)
  accept(metadata, { kind: 'unregisterNode', name: 'c', atMs: AT_MS })
  settle(metadata, metadata.admin)
  t.same(namesIn(metadata), ['a', 'b', 'c'], 'default has not settled')
  accept(metadata, { kind: 'purgeContext', name: 'default' })
  t.same(namesIn(metadata), ['a', 'b'])
})

t.test('a leaving node that sends a new description still leaves', async t => {
  const metadata = clusterOf('a', 'b', 'c')
  settleAll(metadata)
  accept(metadata, { kind: 'unregisterNode', name: 'c', atMs: AT_MS })
  accept(metadata, { kind: 'describeNode', name: 'c', node: node('c', { tags: { region: 'eu' } }) })
  settleAll(metadata)
  t.same(namesIn(metadata), ['a', 'b'])
})

t.test('the last primary of a group cannot be removed or demoted', async t => {
  const metadata = clusterOf('a', 'b')
  accept(metadata, { kind: 'removeMember', group: 'default', node: 'b', atMs: AT_MS })
  const last = { code: 'AXONIQ-2310' }
  t.match(metadata.check({ kind: 'unregisterNode', name: 'a', atMs: AT_MS }), last)
  t.match(metadata.check({ kind: 'removeMember', group: 'default', node: 'a', atMs: AT_MS }), last)
  const demotion = { kind: 'setMember', group: 'default', node: 'a', role: 'ACTIVE_BACKUP', atMs: 0 } as const
  t.match(metadata.check(demotion), last)
})

t.test('a rejected change leaves the metadata unchanged', async t => {
  const metadata = clusterOf('a', 'b')
  const before = metadata.snapshot()
  const roles = (...list: [string, string][]) => list.map(([name, role]) => ({ node: name, role }))
  const refused: readonly [MetadataChange, string][] = [
    [{ kind: 'createContext', name: 'default', replicationGroup: 'x', metaData: {} }, 'AXONIQ-1304'],
    [{ kind: 'createContext', name: '1st', replicationGroup: 'x', metaData: {} }, 'AXONIQ-2308'],
    [{ kind: 'createContext', name: 'x', replicationGroup: '_admin', metaData: {} }, 'AXONIQ-2308'],
    [{ kind: 'createGroup', name: 'default', roles: roles(['a', 'PRIMARY']), atMs: 0 }, 'AXONIQ-1305'],
    [{ kind: 'createGroup', name: 'g', roles: [], atMs: 0 }, 'AXONIQ-2309'],
    [{ kind: 'createGroup', name: 'g', roles: roles(['a', 'ACTIVE_BACKUP']), atMs: 0 }, 'AXONIQ-2309'],
    [{ kind: 'createGroup', name: 'g', roles: roles(['z', 'PRIMARY']), atMs: 0 }, 'AXONIQ-1301'],
    [{ kind: 'createGroup', name: 'g', roles: roles(['a', 'KING']), atMs: 0 }, 'AXONIQ-2510'],
    [
      { kind: 'createGroup', name: 'g', roles: roles(['a', 'PRIMARY'], ['a', 'PASSIVE_BACKUP']), atMs: 0 },
      'AXONIQ-2311'
    ],
    [{ kind: 'deleteGroup', name: 'g' }, 'AXONIQ-2108'],
    [{ kind: 'deleteGroup', name: '_admin' }, 'AXONIQ-2304'],
    [{ kind: 'deleteContext', name: '_admin' }, 'AXONIQ-2304'],
    [{ kind: 'deleteContext', name: 'x' }, 'AXONIQ-1302'],
    [{ kind: 'setMember', group: 'default', node: 'z', role: 'PRIMARY', atMs: 0 }, 'AXONIQ-1301'],
    [{ kind: 'setMember', group: '_admin', node: 'b', role: 'MESSAGING_ONLY', atMs: 0 }, 'AXONIQ-2311'],
    [{ kind: 'removeMember', group: 'g', node: 'a', atMs: 0 }, 'AXONIQ-2108'],
    [{ kind: 'unregisterNode', name: 'z', atMs: 0 }, 'AXONIQ-1301']
  ]
  for (const [change, code] of refused) {
    t.match(metadata.apply(change), { code }, JSON.stringify(change))
    t.equal(metadata.snapshot(), before)
  }
})

t.test('a change of an unknown kind is rejected and changes nothing', async t => {
  const metadata = clusterOf('a')
  const before = metadata.snapshot()
  const unknown = { kind: 'nonsense' } as unknown as MetadataChange
  t.match(metadata.apply(unknown), { code: 'AXONIQ-2502', message: /nonsense/ })
  t.equal(metadata.snapshot(), before)
})

t.test('a node without a name or a valid internal address is rejected', async t => {
  const metadata = clusterOf('a')
  const join = (wrong: object) =>
    metadata.check({ kind: 'registerNode', node: { ...node('b'), ...wrong }, contexts: [], atMs: AT_MS })
  t.equal(join({}), undefined)
  const wrongs = [{ internalPort: 70_000 }, { internalPort: undefined }, { internalHost: 5 }, { name: '' }]
  for (const wrong of wrongs) t.match(join(wrong), { code: 'AXONIQ-2502' }, JSON.stringify(wrong))
})

t.test('deleting a context deletes the group that was created for it, but no other group', async t => {
  const metadata = clusterOf('a')
  accept(metadata, {
    kind: 'createGroup',
    name: 'shared',
    roles: [{ node: 'a', role: 'PRIMARY' }],
    atMs: AT_MS
  })
  accept(metadata, { kind: 'createContext', name: 'one', replicationGroup: 'shared', metaData: {} })
  accept(metadata, { kind: 'deleteContext', name: 'one' })
  accept(metadata, { kind: 'deleteContext', name: 'default' })
  t.same(
    metadata.groups.map(({ name }) => name),
    ['_admin', 'shared']
  )
  accept(metadata, { kind: 'createContext', name: 'two', replicationGroup: 'shared', metaData: {} })
  accept(metadata, { kind: 'deleteGroup', name: 'shared' })
  t.same(metadata.contexts, [])
})

t.test('deleting a group deletes the grants for its contexts', async t => {
  const metadata = clusterOf('a')
  accept(metadata, { kind: 'createContext', name: 'orders', replicationGroup: 'orders', metaData: {} })
  const grants = [{ context: 'orders', roles: ['WRITE'] }] as const
  const application = {
    name: 'shop',
    description: '',
    metaData: {},
    tokenHash: 'h',
    tokenPrefix: 'p',
    grants
  }
  accept(metadata, { kind: 'access', change: { kind: 'saveApplication', application } })
  t.match(metadata.access, { applications: [{ grants }] })
  accept(metadata, { kind: 'deleteGroup', name: 'orders' })
  t.same(metadata.access?.applications[0]?.grants, [])
})

t.test('a purged or recreated context gets a new group id and a new directory', async t => {
  const metadata = clusterOf('a')
  const first = metadata.find('default')!
  accept(metadata, { kind: 'purgeContext', name: 'default' })
  const second = metadata.find('default')!
  accept(metadata, { kind: 'deleteContext', name: 'default' })
  accept(metadata, { kind: 'createContext', name: 'default', replicationGroup: 'default', metaData: {} })
  const third = metadata.find('default')!
  t.equal(new Set([first.group, second.group, third.group]).size, 3)
  t.equal(new Set([first.directory, second.directory, third.directory]).size, 3)
})

t.test(
  'a node from an earlier version keeps its contexts, and can become the first node of a cluster',
  async t => {
    const old = {
      initialised: true,
      nextId: 2,
      contexts: [
        {
          name: 'default',
          contextId: 1,
          group: 1,
          directory: 'default',
          replicationGroup: 'default',
          metaData: {}
        }
      ],
      generations: { default: 1 }
    }
    const metadata = new ClusterMetadata(old)
    t.equal(metadata.find('default')!.founders, undefined)
    accept(metadata, { kind: 'createContext', name: 'later', replicationGroup: 'later', metaData: {} })
    accept(metadata, { kind: 'adoptNode', cluster: 'c1', node: node('a') })
    t.same(idsIn(metadata, 'default'), { a: 1 })
    t.same(idsIn(metadata, 'later'), { a: 1 })
    register(metadata, 'b')
    t.same(rolesIn(metadata, 'default'), { a: 'PRIMARY', b: 'PRIMARY' })
    t.equal(metadata.cluster, 'c1')
  }
)

t.test('a node can be renamed only while it has no peers', async t => {
  const metadata = clusterOf('a')
  accept(metadata, { kind: 'describeNode', name: 'a', node: node('z') })
  t.same(rolesIn(metadata, 'default'), { z: 'PRIMARY' })
  t.same(rolesIn(metadata, '_admin'), { z: 'PRIMARY' })
  register(metadata, 'b')
  t.match(metadata.check({ kind: 'describeNode', name: 'z', node: node('y') }), { code: 'AXONIQ-2500' })
  accept(metadata, { kind: 'describeNode', name: 'z', node: node('z', { grpcPort: 9124 }) })
  t.equal(metadata.nodes.find(({ name }) => name === 'z')!.grpcPort, 9124)
})

t.test(
  'directory names differ by more than case, avoid device names, and allow JavaScript property names',
  async t => {
    const metadata = clusterOf('a')
    const directoryOf = (name: string) => {
      accept(metadata, { kind: 'createContext', name, replicationGroup: name, metaData: {} })
      return metadata.find(name)!.directory
    }
    t.same(['orders', 'Orders', 'ORDERS'].map(directoryOf), ['orders', 'Orders.2', 'ORDERS.3'])
    accept(metadata, { kind: 'deleteContext', name: 'orders' })
    t.equal(directoryOf('orders'), 'orders.4')
    t.same(['constructor', 'toString'].map(directoryOf), ['constructor', 'toString'])
    t.same(['con', 'LPT1', 'console'].map(directoryOf), ['context.con', 'context.LPT1', 'console'])
  }
)

t.test('a context keeps its directory even if an earlier version numbered it wrongly', async t => {
  const before = { name: 'constructor', contextId: 1, group: 1, directory: 'constructor.x', metaData: {} }
  const state = { initialised: true, nextId: 2, contexts: [{ ...before, replicationGroup: 'x' }] }
  const metadata = new ClusterMetadata({ ...state, generations: { constructor: 'x1' } })
  t.equal(metadata.find('constructor')?.directory, 'constructor.x')
  accept(metadata, { kind: 'purgeContext', name: 'constructor' })
  t.equal(metadata.find('constructor')?.directory, 'constructor.2')
})

t.test('quorum-loss recovery deletes the grants for contexts that the survivor does not store', async t => {
  const metadata = clusterOf('a', 'b')
  const roles = [{ node: 'b', role: 'PRIMARY' }]
  const orders = { name: 'orders', replicationGroup: 'orders', metaData: {}, atMs: AT_MS }
  accept(metadata, { kind: 'createContext', ...orders, roles })
  const grants = ['default', 'orders'].map(context => ({ context, roles: ['USE_CONTEXT' as const] }))
  accept(metadata, { kind: 'access', change: { kind: 'saveUser', user: { name: 'u', grants } } })
  const { member } = metadata.nodes[0]!
  accept(metadata, { kind: 'continueAlone', cluster: 'c2', member })
  t.equal(metadata.find('orders'), undefined)
  t.same(
    metadata.access.users[0]!.grants,
    [grants[0]],
    'a later context with the same name must not inherit the grants'
  )
})
