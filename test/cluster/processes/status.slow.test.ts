import { execFile } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import type { HealthReport } from '../../../src/cluster/index.js'
import { ContextUpdate, ContextUpdateType } from '../../../src/wire/generated/admin.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { command } from '../../messaging/fixtures.js'
import { GrpcClient } from '../../plugins/messaging/grpc-fixture.js'
import { BytesClient } from '../../support/bytes-client.js'
import { allSettled, ClusterProcesses } from '../../support/cluster-processes.js'
import { runInProcess } from '../../support/command-line.js'
import { shippedServer } from '../../support/shipped-server.js'
import { StreamClient, streamProperties } from '../../support/stream-client.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'

/** While the file `fail` exists, this plugin makes every component of the node report WARN without a reason, and adds one of its own. */
const PLUGIN = `
import { existsSync } from 'node:fs'
import { all, contribute, definePlugin, HealthCheck, lazy } from 'myelin/plugin'
export default definePlugin({
  name: 'saboteur', version: '1.0.0', kernel: '*',
  services: [contribute(HealthCheck, {}, () => ({ name: 'thirdParty', check: () => ({ status: 'UP' }) }))],
  inject: lazy(all(HealthCheck)),
  start: components => {
    for (const component of components()) {
      const check = component.check.bind(component)
      component.check = () => (existsSync('fail') ? { status: 'WARN' } : check())
    }
  }
})`
/** The components that cannot be WARN or DOWN, and those that only summarize the findings. */
const WITHOUT_FINDINGS = ['ping', 'livenessState', 'readinessState', 'cluster', 'raft']

interface Component {
  readonly status: string
  readonly details: Readonly<Record<string, string>>
}

t.setTimeout(300_000)
t.test('every node of a real cluster reports the true status', async t => {
  const cluster = new ClusterProcesses({ 'myelin.node-local-plugins': 'saboteur' })
  t.teardown(() => cluster.remove())
  const plugin = join(testDirectory(t, { 'plugin.mjs': PLUGIN }), 'plugin.mjs')
  const [a, b, c] = await Promise.all([
    cluster.start('a'),
    cluster.start('b', {
      properties: { 'server.servlet.context-path': '/ops', 'myelin.plugins': `+${plugin}` }
    }),
    cluster.start('c')
  ])
  const urls = [a.url, `${b.url}/ops`, c.url] as const
  const get = async <Json>(url: string) => (await (await fetch(url)).json()) as Json
  const findingsOf = async (url: string) =>
    (await get<HealthReport>(`${url}/v1/public/health-report`)).findings
  const componentsOf = async (url: string) =>
    (await get<{ components: Record<string, Component> }>(`${url}/actuator/health`)).components
  const componentOf = (url: string, name: string) => get<Component>(`${url}/actuator/health/${name}`)
  const untilKinds = (url: string, kinds: string) =>
    until(
      `${url} reports "${kinds}"`,
      async () =>
        (await findingsOf(url))
          .map(({ kind }) => kind)
          .sort()
          .join() === kinds
    )
  const runPrinted = async (url: string, kind: string) => {
    const { output } = await runInProcess(['status', '-S', url])
    const { title } = (await findingsOf(url)).find(finding => finding.kind === kind)!
    const line = output.split('\n').findLast(text => text.startsWith(title))!
    const args = line.slice(line.lastIndexOf(': myelin ') + ': myelin '.length)
    return (await promisify(execFile)('sh', ['-c', `"$0" "$1" ${args}`, process.execPath, shippedServer()]))
      .stdout
  }
  await cluster.run('a', 'init-cluster')
  t.equal((await cluster.run('a', 'status')).output, 'OK - all is well\n')
  t.match(await get(`${a.url}/actuator/health`), { status: 'UP' })
  const { internal } = await cluster.ports('a')
  for (const url of urls.slice(1))
    await runInProcess(['register-node', '-S', url, '-h', `localhost:${internal}`])
  for (const url of urls) await allSettled(url)
  for (const url of urls) await untilKinds(url, '')
  // Until a node has reported that it is ready for the first time, it waits for a leader.
  for (const url of urls)
    await until(`${url} is ready`, async () => (await componentOf(url, 'readinessState')).status === 'UP')

  await t.test('a leadership transfer raises no alarm', async t => {
    const alarms = new Set<string>()
    let isPolling = true
    const polls = urls.map(async url => {
      while (isPolling) {
        for (const { title } of await findingsOf(url)) alarms.add(title)
        for (const [name, { status }] of Object.entries(await componentsOf(url)))
          if (status !== 'UP') alarms.add(name)
      }
    })
    for (const node of ['b', 'c', 'a'])
      t.equal((await cluster.run('a', 'transfer-leadership', '-g', 'default', '-n', node)).errors, '')
    isPolling = false
    await Promise.all(polls)
    t.same([...alarms], [])
  })

  await t.test(
    'a new context is announced to clients, and health names its leader on every node',
    async t => {
      const client = new BytesClient(b.address)
      t.teardown(() => client.close())
      const updates: string[] = []
      client
        .serverStream(
          '/io.axoniq.axonserver.grpc.admin.ContextAdminService/SubscribeContextUpdates',
          Buffer.alloc(0)
        )
        .on('error', () => {})
        .on('data', (message: Buffer) => {
          const { context, type } = decodeMessage(ContextUpdate, message)
          updates.push(`${context} ${ContextUpdateType[type]}`)
        })
      // Calls on one connection start in order, so the subscription exists once a later call has returned.
      await client.unary('/io.axoniq.axonserver.grpc.event.EventStore/GetLastToken', Buffer.alloc(0))
      await cluster.succeed('c', 'register-context', '-c', 'orders', '-n', 'a,b,c')
      await until('a client of another node is notified', () => updates.includes('orders CREATED'))

      await cluster.settled('a')
      t.equal(
        await cluster.succeed('a', 'transfer-leadership', '-g', 'orders', '-n', 'c'),
        'c leads orders\n'
      )
      for (const url of urls)
        await until(
          `${url} names the leader`,
          async () => (await componentOf(url, 'raft')).details['orders.leader'] === 'c'
        )
      await until(
        'the leader names its follower',
        async () => 'orders.follower.a.status' in (await componentOf(c.url, 'raft')).details
      )
      for (const url of urls) await untilKinds(url, '')
    }
  )

  await t.test('each component that is not UP is a finding on the other nodes', async t => {
    const names = Object.keys(await componentsOf(urls[1])).filter(name => !WITHOUT_FINDINGS.includes(name))
    t.ok(names.includes('thirdParty') && names.includes('diskSpace'))
    writeFileSync(join(b.directory, 'fail'), '')
    await until('a has findings', async () => (await findingsOf(a.url)).length > 0)
    t.same((await findingsOf(a.url)).map(({ component }) => component).sort(), names.sort())
    rmSync(join(b.directory, 'fail'))
    for (const url of urls) await untilKinds(url, '')
  })

  await t.test("a tenant's failing processor and stream are findings, and fail no probe", async t => {
    const [client, events] = [new GrpcClient(b.grpcPort, 'default'), new BytesClient(a.address)]
    const platform = client.platformStream()
    platform.send({
      $case: 'register',
      value: { clientId: '1@shop', componentName: 'shop', tags: {}, version: '4.6' }
    })
    const segment = {
      segmentId: 0,
      caughtUp: false,
      replaying: false,
      onePartOf: 1,
      tokenPosition: 0,
      errorState: 'boom'
    }
    const info = {
      ...{
        processorName: 'orders\n',
        mode: 'Tracking',
        activeThreads: 1,
        availableThreads: 0,
        running: true,
        error: true
      },
      ...{
        segmentStatus: [segment],
        tokenStoreIdentifier: '',
        isStreamingProcessor: true,
        loadBalancingStrategyName: ''
      }
    }
    const reporting = setInterval(() => platform.send({ $case: 'eventProcessorInfo', value: info }), 200)
    const stream = StreamClient.over(events).open('mail', streamProperties())
    try {
      await until('the segment is open', () => stream.segments.size > 0)
      stream.send({ $case: 'error', value: { suspect: undefined, segment: 0, error: 'no mail server' } })
      await untilKinds(c.url, 'processorFailing,streamFailing')
      for (const path of ['', '/readiness', '/liveness'])
        t.equal((await fetch(`${urls[1]}/actuator/health${path}`)).status, 200)
      t.match(await runPrinted(c.url, 'processorFailing'), /orders.*boom/s)
      const metrics = await (await fetch(`${c.url}/actuator/prometheus`)).text()
      t.match(metrics, /^myelin_status\{.*\} 1/m)
      t.match(
        metrics,
        /^myelin_status_finding\{.*context="default".*kind="streamFailing".*severity="warning".*\} 1/m
      )
      t.match(metrics, /^myelin_replicas_intact\{.*context="default".*\} 3/m)
    } finally {
      clearInterval(reporting)
      client.close()
      events.close()
    }
    await fetch(`${a.url}/internal/persistent-streams/mail`, { method: 'DELETE' })
    await untilKinds(urls[1], '')
  })

  await t.test(
    'a stuck handler is named on a node that neither it nor its callers are connected to',
    async t => {
      const [handlers, callers] = [
        new GrpcClient(b.grpcPort, 'default'),
        new GrpcClient(a.grpcPort, 'default')
      ]
      const stream = handlers.commandStream()
      try {
        const clientId = '7@orders'
        stream.send({ $case: 'flowControl', value: { clientId, permits: 1000 } })
        stream.send({
          $case: 'subscribe',
          value: { messageId: '', command: 'order', clientId, componentName: 'orders', loadFactor: 0 }
        })
        await until('the handler has received enough commands', async () => {
          for (let n = 0; n < 100; n++)
            callers.unary('command.CommandService/Dispatch', command()).answer.catch(() => {})
          return stream.received.length >= 100
        })
        await untilKinds(c.url, 'handlerStuck')
        t.match(
          (await runInProcess(['status', '-S', c.url])).output,
          /command handler 7@orders of orders in context default is stuck on b/
        )
      } finally {
        stream.call.cancel()
        for (const client of [handlers, callers]) client.close()
      }
      for (const url of urls) await untilKinds(url, '')
    }
  )

  await t.test('the printed remedy for a lost node clears its only finding', async t => {
    await cluster.kill('c')
    await untilKinds(urls[1], 'nodeSilent')
    await untilKinds(a.url, 'nodeSilent')
    t.match(await componentOf(a.url, 'cluster'), {
      status: 'WARN',
      details: { 'c.connection': 'not connected' }
    })
    await until('the dashboard reports it', async () =>
      (await (await fetch(`${a.url}/internal/dashboard/state`)).text()).includes('c is unreachable')
    )
    await t.resolves(runPrinted(urls[1], 'nodeSilent'))
    await untilKinds(urls[1], '')
    await cluster.settled('a')
    await until('a is healthy again', async () => (await componentOf(a.url, 'cluster')).status === 'UP')
    t.notMatch(await cluster.succeed('a', 'contexts'), 'c[')
    t.notMatch(await cluster.succeed('a', 'cluster'), /^c /m)
  })
})
