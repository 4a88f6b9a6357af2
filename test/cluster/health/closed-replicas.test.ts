import t from 'tap'
import { checkpointed, createNodes, type MemoryNodes, until } from '../memory/memory-nodes.js'

const MISSING = /\/events\/default is missing or empty.* mount it and restart this node/

/** Restarts a node without the volume that holds its event files. */
async function restartWithoutEvents(nodes: MemoryNodes, name: string) {
  const node = nodes.node(name)
  await until(`${name} has the event`, () => node.eventStore.knownHead('default') === 1)
  await checkpointed(node, ...node.consensus.groups())
  const disk = nodes.crash(name)
  for (const path of disk.fs.paths) if (path.startsWith('/events/')) disk.fs.put(path, undefined)
  return nodes.start(name, disk)
}

t.test('a single node reports its missing volume, and does not advise quorum-loss recovery', async t => {
  const nodes = createNodes(t)
  await nodes.form('a')
  await nodes.append()
  const { administration, cluster } = await restartWithoutEvents(nodes, 'a')
  const { severity, findings } = administration.health()
  t.equal(severity, 'broken')
  t.equal(findings.length, 1)
  t.match(findings[0], { contexts: ['default'], meaning: MISSING })
  t.notMatch(JSON.stringify(findings), /is unreachable|continue-alone/)
  t.match(
    cluster.repair.status.closed,
    [{ context: 'default', reason: MISSING }],
    'the scrub status reports it too'
  )
})

t.test('the other nodes report why a replica is closed', async t => {
  const nodes = createNodes(t)
  await nodes.form('a', 'b', 'c')
  await nodes.append()
  const findings = () => nodes.node('a').administration.health().findings
  await restartWithoutEvents(nodes, 'c')
  await until('a reports the reason', () => findings().some(({ remedy }) => MISSING.test(remedy)))
  t.match(findings(), [{ kind: 'copyStopped', severity: 'degraded', nodes: ['c'] }])

  nodes.crash('b')
  const quorumLoss = () => findings().find(({ severity }) => severity === 'broken')
  await until('the quorum is lost', () => quorumLoss()?.kind === 'noMajority')
  t.match(quorumLoss(), {
    meaning: /^b is unreachable\. c cannot open its replica: /,
    remedy: /^Bring b and c back into service.* continue-alone -c default /
  })
})
