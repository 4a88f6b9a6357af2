import t from 'tap'
import { LinkRetryQueue } from '../../../src/messaging/peers/handler-links.js'

t.test('closed links are retried a few at a time per node, until the node accepts one', async t => {
  const links = new LinkRetryQueue()
  const contexts = Array.from({ length: 40 }, (_, i) => `tenant-${i}`)
  const released = (node: string) => contexts.filter(context => !links.has(context, node))
  for (const context of contexts) for (const node of ['a', 'b']) links.add(context, node)
  links.releaseProbes()
  t.same(released('a'), contexts.slice(0, 16))
  for (const refused of released('a')) links.add(refused, 'a')
  links.releaseProbes()
  links.releaseAll('b')
  t.same([released('a'), released('b')], [contexts.slice(16, 32), contexts])
})
