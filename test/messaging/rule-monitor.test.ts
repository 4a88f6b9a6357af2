import t from 'tap'
import { ruleHealth } from '../../plugins/messaging/rule-health.js'
import { ProtectionMonitor } from '../../src/messaging/command/protection-monitor.js'
import { at, dcbStream, ProgressCluster } from './progress/fixtures.js'

async function findingsAfter(cluster: ProgressCluster, seconds = 70): Promise<string[]> {
  await cluster.pass(seconds * 1000)
  const { problems = [] } = await ruleHealth(cluster.get('a'), { monitor: new ProtectionMonitor() }).check()
  return problems.map(({ title, meaning }) => `${title}. ${meaning}`)
}

t.test('a rule without its processor, or without exactly its events, is a finding', async t => {
  const cluster = new ProgressCluster({})
  cluster.isDcb = true
  cluster.handler('one')
  t.same(await findingsAfter(cluster, 50), [])
  t.match(await findingsAfter(cluster, 20), [/consistency\.r.*no application reports/])
  cluster.processor('one', at(10))
  t.same(await findingsAfter(cluster, 5), [], 'a processor that has yet to open its stream is not judged')
  cluster.streams = [{ ...dcbStream('one', 10), namesDigest: undefined }]
  t.same(await findingsAfter(cluster, 5), [], 'a reader of all events needs no list')
  cluster.streams = [dcbStream('one', 10)]
  t.match(await findingsAfter(cluster), [/"events" does not list exactly/])
  cluster.setRule('r', { events: 'Misspelt' })
  t.match(await findingsAfter(cluster, 5), [/"events" does not list exactly/])
  cluster.setRule('r', { events: 'Wanted' })
  t.same(await findingsAfter(cluster, 5), [])
})

t.test('a name that no handler on any node matches is a finding', async t => {
  const cluster = new ProgressCluster({ queries: 'fi*,Misspelt' })
  cluster.properties = { ...cluster.properties, 'idempotency.r.commands': 'find' }
  cluster.processor('one', at(9))
  cluster.handler('one')
  t.match(await findingsAfter(cluster), [/idempotency\.r.*handles find/, /consistency\.r.*handles Misspelt/])
  cluster.setRule('r', { queries: 'fi*' })
  t.match(await findingsAfter(cluster, 5), { length: 1, 0: /Its commands/ })
})
