import t from 'tap'
import {
  CHANGE_SCHEMA,
  fieldsNewerThan,
  newestFeatureVersion,
  PEER_FEATURE_VERSION_MIN
} from '../../src/cluster/metadata/schema.js'
import { createNodes, join, until } from './memory/memory-nodes.js'

const NEXT = newestFeatureVersion(CHANGE_SCHEMA) + 1
/** The schema of a hypothetical later version, in which one kind of change is new. */
const LATER = { ...CHANGE_SCHEMA, deleteContext: { kind: NEXT, name: NEXT } }

t.test('new kinds and fields are detected at any depth, but only if a change uses them', async t => {
  const schema = {
    old: {
      kind: 1,
      flag: 2,
      list: { name: 1, weight: 3 },
      inner: { known: { kind: 1 }, fresh: { kind: 2 } }
    },
    young: { kind: 2, name: 2 }
  }
  const newer = (featureVersion: number, change: object) => fieldsNewerThan(featureVersion, change, schema)
  t.equal(newestFeatureVersion(schema), 3)
  t.same(newer(1, { kind: 'old', flag: undefined, list: [{ name: 'a' }], inner: { kind: 'known' } }), [])
  t.same(newer(1, { kind: 'young', name: 'a' }), ['young'])
  const full = { kind: 'old', flag: false, list: [{ weight: 1 }, { weight: 2 }], inner: { kind: 'fresh' } }
  t.same(newer(1, full), ['flag', 'weight', 'fresh'])
  t.same(newer(2, full), ['weight'])
  t.same(newer(3, full), [])
})

t.test(
  'a new kind of change is rejected until all nodes are upgraded, including those outside _admin',
  async t => {
    const nodes = createNodes(t)
    nodes.schemas.set('b', LATER)
    const [a, b] = await nodes.form('a', 'b')
    await join(await nodes.start('c'), a!, [])
    await b!.administration.createContext({ context: 'orders' })
    await nodes.settled()
    const remove = () => b!.administration.deleteContext('orders')
    const update = async (name: string) => {
      nodes.schemas.set(name, LATER)
      await nodes.restart(name)
      await nodes.settled()
    }
    const holders = () =>
      ['a', 'b', 'c'].filter(name => nodes.node(name).cluster.admin.metadata.find('orders'))

    await until('c has reported', () => b!.cluster.reports.reportOf('c') !== undefined)
    await t.rejects(remove(), {
      code: 'AXONIQ-2502',
      message: /support deleteContext: upgrade a and c, then/
    })
    await update('a')
    await t.rejects(remove(), { message: /upgrade c, then/ })
    await until('all nodes have the context', () => holders().length === 3)

    await update('c')
    await remove()
    await until('no node has the context', () => holders().length === 0)
    t.same(nodes.fatals, [])
  }
)

t.test(
  'a new cluster uses the newest feature version, and rejects an older node before registering it',
  async t => {
    const nodes = createNodes(t)
    nodes.schemas.set('a', LATER)
    const [first] = await nodes.form('a')
    await first!.administration.deleteContext('default')
    const a = await nodes.restart('a')
    await t.rejects(join(await nodes.start('b'), a), { message: /b runs an earlier version of Myelin/ })
    t.equal(a.cluster.admin.metadata.nodes.length, 1)
  }
)

/** The schema of an older release, as far as its peers can tell. */
const OUTDATED = PEER_FEATURE_VERSION_MIN - 1

t.test('a node that is older than the previous release cannot join', async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  nodes.schemas.set('b', OUTDATED)
  await t.rejects(join(await nodes.start('b'), a!), {
    message: /b runs an earlier version.*one release at a time/
  })
})

t.test('a node exits if it is upgraded while a member is older than the previous release', async t => {
  const nodes = createNodes(t)
  nodes.schemas.set('a', OUTDATED)
  const [a] = await nodes.form('a')
  await join(await nodes.start('b'), a!)
  await until('b has exited', () => nodes.fatals.length > 0)
  t.match(nodes.fatals, {
    length: 1,
    0: /a runs a release before Myelin 0.5.*Start this node with 0.5 again/
  })
})
