import t from 'tap'
import { createNodes } from '../memory/memory-nodes.js'

t.test("a health report lists the node's failures once, not once per context", async t => {
  const [node] = await createNodes(t).form('a')
  const { administration, cluster } = node!
  const failingOn = cluster.reports.failingOn.bind(cluster.reports)
  let listings = 0
  cluster.reports.failingOn = name => {
    listings++
    return failingOn(name)
  }
  administration.health()
  t.equal(listings, 1)
})
