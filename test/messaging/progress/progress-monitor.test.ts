import t from 'tap'
import { processorHealth } from '../../../plugins/messaging/health.js'
import { processorMetrics } from '../../../plugins/messaging/processor-metrics.js'
import { readerKey } from '../../../src/messaging/index.js'
import { processorIdentity } from '../processor-fixtures.js'
import { at, dcbStream, ProgressCluster } from './fixtures.js'

async function findingsAfter(cluster: ProgressCluster, seconds = 70): Promise<string[]> {
  await cluster.pass(seconds * 1000)
  const { problems = [] } = await processorHealth(cluster.get('a')).check()
  return problems.map(({ kind, title, meaning }) => `${kind}: ${title}. ${meaning}`)
}

const progressOf = (cluster: ProgressCluster) =>
  cluster.get('a').progress.sampleOf(processorIdentity)?.progress

t.test(
  'one unhandled event is a stall after a minute, however long the processor was idle before',
  async t => {
    const cluster = new ProgressCluster()
    const processor = cluster.processor('one', at(9, 9))
    t.same(await findingsAfter(cluster), [])
    cluster.events.push('Wanted')
    processor.info = at(10, 9)
    t.same(await findingsAfter(cluster, 50), [])
    t.match(await findingsAfter(cluster, 20), [/processorFailing.*is stalled.*event 10/])
    t.match(progressOf(cluster), { lag: 1, lagMs: 140_000 })
    const metrics = [...processorMetrics(cluster.get('b')).measurements()]
    t.match(metrics.slice(-2), [
      { name: 'myelin.processors.lag', value: 1 },
      { name: 'myelin.processors.behind', value: 140 }
    ])
    processor.info = at(10, 10)
    t.same(await findingsAfter(cluster, 5), [])
    t.match(progressOf(cluster), { lag: 0, lagMs: 0, advancedAtMs: cluster.clock.now() })
  }
)

t.test('a slow processor and a paused one are not stalled', async t => {
  const cluster = new ProgressCluster()
  const processor = cluster.processor('one', at(1))
  for (const token of [2, 3, 4]) {
    processor.info = at(token)
    t.same(await findingsAfter(cluster, 40), [])
  }
  processor.info = { ...at(), running: false }
  t.same(await findingsAfter(cluster), [])
  t.match(progressOf(cluster), { lag: 5 })
})

t.test('a segment that is released after each failure is stalled, although the others advance', async t => {
  const cluster = new ProgressCluster()
  const processor = cluster.processor('one', at(9, 4))
  for (let i = 0; i < 7; i++) {
    processor.info = at(cluster.events.push('Wanted') - 1, i % 2 === 0 ? 4 : undefined)
    await cluster.pass(10_000)
  }
  t.match(await findingsAfter(cluster, 0), [/processorFailing.*is stalled.*event 5/])
})

for (const rule of [undefined, { events: 'Wanted' }])
  t.test(
    `a DCB reader of rare events is behind only once it has one, ${rule ? 'with' : 'without'} a rule`,
    async t => {
      const cluster = new ProgressCluster(rule)
      cluster.isDcb = true
      cluster.processor('one', at(10))
      cluster.events.push('Other', 'Other')
      cluster.streams = [dcbStream('one', 10)]
      t.same(await findingsAfter(cluster), [])
      t.match(progressOf(cluster), { lag: 0 })
      cluster.streams = [dcbStream('one', cluster.events.push('Wanted'))]
      t.match(await findingsAfter(cluster), [rule ? /event 12/ : /event 10/])
    }
  )

t.test('no stall is claimed for the only event of a context, or for a reader of another context', async t => {
  const cluster = new ProgressCluster()
  const processor = cluster.processor('one', at(3))
  cluster.streams = [{ context: 'other', reader: readerKey({ clientId: 'one' }), position: 4 }]
  t.same(await findingsAfter(cluster), [])
  cluster.events.length = 1
  processor.info = at(0)
  t.same(await findingsAfter(cluster), [])
})

t.test("another client's idle stream does not hide a stall", async t => {
  const cluster = new ProgressCluster()
  cluster.isDcb = true
  cluster.processor('hung', at(10))
  cluster.processor('idle', { ...at(10), processorName: 'q' })
  cluster.streams = [dcbStream('idle', 10), dcbStream('hung', cluster.events.push('Other'), 'Other')]
  t.match(await findingsAfter(cluster), { length: 1, 0: /processorFailing.*is stalled/ })
})

t.test('the old version of a projection is not stalled at an event that only the new one reads', async t => {
  const cluster = new ProgressCluster({ processor: 'p*', events: 'Wanted,Added' })
  cluster.isDcb = true
  cluster.processor('old', at(10))
  cluster.processor('new', { ...at(cluster.events.push('Added')), processorName: 'p2' })
  cluster.streams = [dcbStream('old', 10), dcbStream('new', 11, 'Wanted,Added')]
  t.same(await findingsAfter(cluster), [])
})

t.test('while a node cannot be polled, a stall needs a stream on another node', async t => {
  const cluster = new ProgressCluster()
  cluster.leader = 'a'
  cluster.network.serve('c', [])
  cluster.processor('one', at(5))
  t.same(await findingsAfter(cluster), [])
  cluster.streams = [{ context: 'default', reader: readerKey({ clientId: 'one' }), position: 10 }]
  t.match(await findingsAfter(cluster), [/processorFailing.*is stalled/])
})

t.test('a processor that has lost its instances is reported once it has work, until it returns', async t => {
  const cluster = new ProgressCluster()
  const processor = cluster.processor('one', at(7))
  await cluster.pass(5000)
  // This report is never measured.
  processor.info = at(9)
  processor.report()
  processor.kill()
  t.same(await findingsAfter(cluster), [])
  cluster.events.push('Wanted', 'Wanted')
  t.match(await findingsAfter(cluster, 5), [/has no instance: p\..*not passed event 10\. Events behind: 2/])
  cluster.processor('impostor', at(11), { isRestricted: true })
  t.equal((await findingsAfter(cluster, 3600)).length, 1)
  cluster.processor('two', { ...at(11), tokenStoreIdentifier: 'in memory' })
  t.same(await findingsAfter(cluster, 5), [])
  t.same(cluster.known, [{ name: 'p', application: 'answers', tokenStoreIdentifier: 'store' }])
})

t.test(
  'a deployment is not reported, and neither is a processor that has moved or was dismissed',
  async t => {
    const cluster = new ProgressCluster()
    const processor = cluster.processor('one', at(9))
    await cluster.pass(5000)
    processor.kill()
    cluster.events.push('Wanted')
    t.same(await findingsAfter(cluster, 55), [])
    const moved = cluster.processor('two', at(10), { component: 'renamed' })
    cluster.events.push('Wanted')
    t.same(await findingsAfter(cluster, 20), [])
    const { absent } = cluster.get('a')
    await t.rejects(absent.dismiss('default', 'p'), { code: 'AXONIQ-2800' })
    moved.kill()
    cluster.processor('namesake', { ...at(11), tokenStoreIdentifier: 'other' }, { component: 'other' })
    t.match(await findingsAfter(cluster), [/has no instance/])
    await absent.dismiss('default', 'p')
    t.same(await findingsAfter(cluster, 0), [])
    t.same(await findingsAfter(cluster), [])
  }
)

t.test('a crash loop is a stall, although neither a run nor a pause lasts a minute', async t => {
  const cluster = new ProgressCluster()
  const findings = []
  for (let run = 0; run < 3; run++) {
    const processor = cluster.processor(`run ${run}`, at(4))
    findings.push(...(await findingsAfter(cluster, 10)))
    processor.kill()
    await cluster.pass(30_000)
  }
  t.match(findings, [/is stalled.*event 5/])
})

t.test('so is one whose token store is in memory, and has a new id in each run', async t => {
  const cluster = new ProgressCluster()
  const findings = []
  for (const [run, token] of [4, 4, 4, 5].entries()) {
    const processor = cluster.processor(`run ${run}`, { ...at(token), tokenStoreIdentifier: `memory ${run}` })
    await cluster.pass(10_000)
    processor.kill()
    findings.push((await findingsAfter(cluster, 30)).length)
  }
  t.same(findings, [0, 1, 1, 0])
})

t.test('a processor that has died unseen, together with its node, has an unknown lag', async t => {
  const cluster = new ProgressCluster()
  cluster.known = [{ name: 'p', application: 'answers', tokenStoreIdentifier: 'store' }]
  t.match(await findingsAfter(cluster), [/has no instance.*How far it has come is unknown/])
  t.notOk('position' in cluster.known[0]!)
})

t.test('the lag is unknown for a sum of positions, and while a segment has never been seen', async t => {
  for (const info of [at(189), at(9, undefined)]) {
    const cluster = new ProgressCluster()
    cluster.processor('one', info)
    t.same(await findingsAfter(cluster), [])
    t.equal(progressOf(cluster)!.lag, undefined)
  }
})
