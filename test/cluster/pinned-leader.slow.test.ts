import t from 'tap'
import { formatMembers } from '../../src/cli/commands/admin/table.js'
import { createNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

const CONTEXTS = ['default', 'orders', 'billing']
/** Long enough for the cooldown after a leader change, and for several balancing checks. */
const BALANCED_MS = 100_000

t.test(
  "three contexts get three leaders, and an operator's choice outlasts balancing and restarts",
  async t => {
    const nodes = createNodes(t)
    await nodes.form('a', 'b', 'c')
    const administration = () => nodes.node('b').administration
    for (const context of CONTEXTS.slice(1)) await administration().createContext({ context })
    await nodes.settled()
    const listed = () =>
      administration()
        .contexts()
        .filter(({ context }) => CONTEXTS.includes(context))
    const leaders = () => listed().map(({ leader }) => leader)
    const restartAfterElections = async () => {
      const disk = nodes.crash('c')
      await until('c leads nothing', () => leaders().every(leader => leader === 'a' || leader === 'b'))
      await nodes.start('c', disk)
    }

    await restartAfterElections()
    await virtualTime.sleep(BALANCED_MS)
    t.same(leaders().sort(), ['a', 'b', 'c'])

    for (const context of CONTEXTS) await administration().transferLeadership(context, 'c')
    await restartAfterElections()
    await virtualTime.sleep(BALANCED_MS)
    t.same(leaders(), ['c', 'c', 'c'])
    const format = (context: string) => {
      const found = listed().find(one => one.context === context)!
      return formatMembers({ ...found, roles: [...found.roles] })
    }
    t.equal(format('orders'), 'a[PRIMARY],b[PRIMARY],c[PRIMARY] (leader pinned to c)')

    const node = await administration().transferLeadership('orders')
    const pin = () => listed().find(({ context }) => context === 'orders')!.pinnedLeader
    await until('the new pin is listed', () => pin()?.node === node)
    t.equal(
      Math.round((pin()!.untilMs! - virtualTime.now()) / 60_000),
      60,
      'without a node, it lasts an hour'
    )
    t.match(format('orders'), / \(leader pinned to [ab] until 20\d\d-/)
    t.same(nodes.fatals, [])
  }
)
