import { spawnSync } from 'node:child_process'
import { readFileSync, rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses, type ListedContext } from '../support/cluster-processes.js'
import { freePorts } from '../support/free-ports.js'
import { mountSmallDisk, unmount } from '../support/small-disk.js'
import { until } from '../support/until.js'
import { startPrometheus } from './prometheus-process.js'
import { alertRules, documentedMetrics, metricOf, panelQueries } from './shipped-files.js'
import { startTenantLoad } from './tenant-load.js'

const NAMES = ['node-1', 'node-2', 'node-3']
const CONTEXT = 'secretContext'
const TOKENS = {
  monitor: 'token-of-the-monitor-0123',
  tenant: 'token-of-the-tenant-0123',
  other: 'token-of-the-other-0123'
}
/** Names that promtool objects to but that cannot change, because Axon Server or an earlier release has published them. */
const PUBLISHED_NAMES = /^(axon_|system_cpu_count |myelin_tls_certificate_days )/

const hasPrometheus = ['prometheus', 'promtool'].every(tool => spawnSync(tool, ['--version']).status === 0)
const disk = hasPrometheus ? mountSmallDisk(200) : undefined
const skip = disk === undefined && 'needs prometheus, promtool, and root to mount a small disk'
if (skip && process.env.MYELIN_REQUIRE_CLIENTS === '1') throw new Error(`this test ${skip}`)

t.test('Prometheus monitors three nodes with the shipped files', { skip, timeout: 400_000 }, async t => {
  t.teardown(() => unmount(disk!))
  const nodes = new ClusterProcesses({
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.internal-token': 'between-the-nodes-0123456789',
    'axoniq.axonserver.autocluster.contexts': `_admin,default,${CONTEXT}`,
    'axoniq.axonserver.event.segment-size': '4MB',
    'myelin.journal.segment-size': '4MB',
    'myelin.journal.reserve-size': '2MB',
    'myelin.storage.free-bytes-min': '16MB',
    'management.health.diskspace.threshold': '20MB'
  })
  t.teardown(async () => {
    for (const name of NAMES) await nodes.kill(name)
    for (const name of NAMES.slice(0, 2)) await nodes.server(name).remove()
  })
  const actuatorPorts = await freePorts(NAMES.length)
  const first = `localhost:${(await nodes.ports('node-1')).internal}`
  const start = (name: string) =>
    nodes.start(name, {
      ...(name === 'node-3' && { directory: disk! }),
      properties: {
        'axoniq.axonserver.autocluster.first': first,
        'management.server.port': String(actuatorPorts[NAMES.indexOf(name)])
      }
    })
  await Promise.all(NAMES.map(start))
  const url = `http://localhost:${(await nodes.ports('node-1')).http}`
  const systemToken = readFileSync(
    join(nodes.server('node-1').directory, 'security', '.token'),
    'utf8'
  ).trim()
  const headers = { 'AxonIQ-Access-Token': systemToken, 'Content-Type': 'application/json' }
  await until('the cluster has formed', async () => {
    const response = await fetch(`${url}/v1/public/context`, { headers })
    const contexts = response.ok ? ((await response.json()) as ListedContext[]) : []
    return contexts.filter(({ roles, changePending }) => roles.length === 3 && !changePending).length === 3
  })
  for (const [name, context, role] of [
    ['monitor', '*', 'MONITOR'],
    ['tenant', CONTEXT, 'USE_CONTEXT'],
    ['other', 'default', 'USE_CONTEXT']
  ] as const) {
    const body = JSON.stringify({ name, token: TOKENS[name], roles: [{ context, roles: [role] }] })
    await until(
      `${name} is registered`,
      async () => (await fetch(`${url}/v1/applications`, { method: 'POST', headers, body })).ok
    )
  }
  const setQuota = (quota: string) =>
    until(`the quota is ${quota}`, async () => {
      const body = JSON.stringify({ 'storage.quota': quota })
      return (await fetch(`${url}/v1/context/${CONTEXT}`, { method: 'PATCH', headers, body })).ok
    })
  await setQuota('1GB')
  const targets = actuatorPorts.map(port => `localhost:${port}`)
  const query = await startPrometheus(t, targets, TOKENS.monitor)
  const hasData = async (expr: string) => (await query(expr)).some(({ value }) => value[1] !== 'NaN')
  const alert = (name: string, labels = '') => `ALERTS{alertstate="firing", alertname="${name}", ${labels}}`
  const fires = (name: string, labels = '') => until(`${name} fires`, () => hasData(alert(name, labels)))
  const resolves = (name: string) => until(`${name} resolves`, async () => !(await hasData(alert(name))))
  const read = async (target: string, path: string, token?: string) =>
    (
      await fetch(`http://${target}/actuator/${path}`, {
        headers: token ? { Authorization: `Bearer ${token}` } : {}
      })
    ).text()
  const stopLoad = startTenantLoad(nodes.server('node-1').address, CONTEXT, TOKENS.tenant)

  await t.test('under load, every query of the dashboard returns data', async t => {
    for (const { title, expr } of panelQueries()) {
      const resolved = expr
        .replaceAll('$job', 'myelin')
        .replaceAll('$context', '.*')
        .replaceAll('$__rate_interval', '30s')
      await t.resolves(
        until(title, () => hasData(resolved), 30_000),
        title
      )
    }
    for (const { alert, expr } of alertRules()) await t.resolves(query(expr), `${alert} can be evaluated`)
    await fires('MyelinMessagesFailing', `context="${CONTEXT}", name="secretUnhandled"`)
    await resolves('MyelinScrapeRestricted')
    t.ok(await hasData('myelin_processors_failing{processor="secretProcessor"} == 1'))
    await until('the lag was measured against a recent last token', () =>
      hasData(
        'myelin_processors_lag + 2 <= on (instance, context) axon_event_lastToken >= on (instance, context) axon_event_lastToken offset 5s'
      )
    )
  })

  await t.test("only the tenant's token and the monitor's reveal the tenant's names", async t => {
    for (const path of ['health', 'prometheus']) {
      t.match(await read(targets[0]!, path, TOKENS.tenant), /secretClient/)
      for (const target of targets)
        for (const token of [undefined, TOKENS.other])
          t.notMatch(await read(target, path, token), /secret/, path)
    }
    t.match(JSON.parse(await read(targets[0]!, 'health')).components.raft.details, {
      'default.leader': /node/
    })
  })

  await t.test('the reference lists every metric and label of a scrape, and promtool accepts it', async t => {
    const known = documentedMetrics()
    for (const target of targets) {
      const text = await read(target, 'prometheus', TOKENS.monitor)
      const undocumented = new Set<string>()
      for (const [, name, type] of text.matchAll(/^# TYPE (\w+) (\w+)/gm))
        if (known.get(name!)?.type !== type && known.get(name!.replace(/_max$/, ''))?.type !== 'summary')
          undocumented.add(name!)
      for (const [, name, labels] of text.matchAll(/^(\w+)\{(.*)\}/gm)) {
        const allowed = ['axonserver', 'le', 'quantile', ...(known.get(metricOf(name!, known))?.labels ?? [])]
        for (const [, label] of labels!.matchAll(/(\w+)="[^"]*"/g))
          if (!allowed.includes(label!)) undocumented.add(`${name}{${label}}`)
      }
      t.same([...undocumented], [])
      const { stderr } = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' })
      t.same(
        stderr.split('\n').filter(line => line !== '' && !PUBLISHED_NAMES.test(line)),
        []
      )
    }
  })
  await stopLoad()

  await t.test('a storage quota raises its own alerts, which name the context', async t => {
    await setQuota('1KB')
    await fires('MyelinQuotaReached', `context="${CONTEXT}"`)
    t.notOk(await hasData(alert('MyelinCriticalFinding')), 'there is no second alert')
    const [used] = await query(`max(myelin_context_storage_used_bytes{context="${CONTEXT}"})`)
    await setQuota(String(Math.ceil(Number(used!.value[1]) * 1.05)))
    await fires('MyelinQuotaNearlyReached', `context="${CONTEXT}"`)
    await setQuota('1GB')
    for (const name of ['MyelinQuotaReached', 'MyelinQuotaNearlyReached']) await resolves(name)
  })

  const faults = alert('').replace(
    'alertname=""',
    'alertname=~"Myelin(NodeDown|QuorumLost|DiskFull|ReplicasMissing)"'
  )
  await until('no alert reports a fault', async () => !(await hasData(faults)))

  await t.test('a full disk raises its alerts, which resolve when there is space again', async t => {
    const { bavail, bsize } = statfsSync(disk!)
    const ballast = join(disk!, 'ballast')
    t.equal(spawnSync('fallocate', ['-l', String(bavail * bsize - 8e6), ballast]).status, 0)
    await fires('MyelinDiskSpaceLow', `axonserver="node-3", path="${disk}"`)
    await fires('MyelinDiskFull', 'node="node-3"')
    rmSync(ballast)
    await resolves('MyelinDiskFull')
    await until('there is space', async () => !(await hasData(alert('MyelinDiskSpaceLow', `path="${disk}"`))))
  })

  await t.test(
    'a stopped node and a lost quorum raise their alerts, which resolve when the nodes return',
    async t => {
      await nodes.kill('node-3')
      await fires('MyelinNodeDown', `instance="${targets[2]}"`)
      await fires('MyelinWarningFinding', 'kind="nodeSilent", node="node-3"')
      await fires('MyelinReplicasMissing', `context="${CONTEXT}"`)
      t.notOk(await hasData(alert('MyelinQuorumLost')), 'two nodes are a quorum')
      await nodes.kill('node-2')
      await fires('MyelinQuorumLost', `context="${CONTEXT}"`)
      await Promise.all(['node-2', 'node-3'].map(start))
      await until('all alerts resolve', async () => !(await hasData(faults)))
    }
  )
})
