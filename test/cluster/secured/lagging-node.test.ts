import t from 'tap'
import { hashToken, PasswordHasher } from '../../../src/access/index.js'
import { ClusterAccess } from '../../../src/cluster/index.js'
import { createNodes, join } from '../memory/memory-nodes.js'

t.test("changing an application's roles through a lagging node keeps its token", async t => {
  const nodes = createNodes(t)
  const [a] = await nodes.form('a')
  const b = await nodes.start('b')
  await join(b, a!, ['default'])
  await a!.administration.setMember('_admin', { node: 'b', role: 'PASSIVE_BACKUP' })
  await nodes.settled()
  const { filter } = nodes.network
  nodes.network.filter = (from, to, message) =>
    filter(from, to, message) && !(to === 'b' && message.group === 0)
  const [early, late] = [a!, b].map(({ cluster }) => new ClusterAccess(cluster, new PasswordHasher()))
  const shop = { name: 'shop', description: '', metaData: {} }
  const token = await early!.saveApplication({ ...shop, grants: [] })
  const grants = [{ context: 'default', roles: ['USE_CONTEXT' as const] }]
  t.equal(await late!.saveApplication({ ...shop, grants }), '')
  const [application] = early!.state.applications
  t.match(application, { tokenHash: hashToken(token), grants })
})
