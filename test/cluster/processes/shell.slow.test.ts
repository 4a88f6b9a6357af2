import t from 'tap'
import { processorInfo, processorSegment } from '../../messaging/processor-fixtures.js'
import { GrpcClient } from '../../plugins/messaging/grpc-fixture.js'
import { call } from '../../plugins/rest/http-client.js'
import { TestAuthority } from '../../support/certificates.js'
import { run } from '../../support/client-checks.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { appendOnce, becomes } from '../../support/retry.js'
import { shippedServer } from '../../support/shipped-server.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'

t.test(
  'an operator can list and control the clients of all nodes from a shell',
  { timeout: 400_000 },
  async t => {
    const cluster = new ClusterProcesses({
      'myelin.config.strict': 'true',
      'axoniq.axonserver.cluster.auto-balancing': 'false'
    })
    t.teardown(() => cluster.remove())
    const env = { MYELIN_SERVER: 'http://localhost:1', MYELIN_TOKEN: 'token', MYELIN_CACERT: 'nowhere.pem' }
    const [a, b] = await Promise.all([cluster.start('a', { env }), cluster.start('b')])
    const myelin = (line: string) =>
      run([process.execPath, shippedServer(), ...line.split(' ')], {
        env: { MYELIN_SERVER: a.url },
        deadlineMs: 60_000
      })
    const shows = (line: string, codeAndOutput: RegExp) =>
      becomes(
        `myelin ${line} shows ${codeAndOutput}`,
        () => cluster.run('a', ...line.split(' ')).then(({ exitCode, output }) => `${exitCode} ${output}`),
        codeAndOutput
      )
    await shows('status', /^2 CRITICAL - a has no contexts/)
    await call(`${a.url}/v1/context/init`, 'POST')
    await cluster.run(
      'b',
      'register-node',
      '-h',
      'localhost',
      '-p',
      `${(await cluster.ports('a')).internal}`,
      '-c',
      'default'
    )
    await cluster.settled('b')
    await shows('status', /^0 OK - /)

    const instructions: string[] = []
    for (const [server, clientId, segments] of [
      [a, 'idle', []],
      [b, 'busy', [0, 1]]
    ] as const) {
      const client = new GrpcClient(server.grpcPort, 'default')
      const stream = client.platformStream()
      stream.call.on('data', () => {
        const { request, instructionId } = stream.received.at(-1)!
        if (!/Segment|Processor$/.test(request?.$case ?? '')) return
        instructions.push(`${clientId} ${request?.$case}`)
        stream.send({ $case: 'result', value: { instructionId, success: true, error: undefined } })
      })
      stream.send({
        $case: 'register',
        value: { clientId, componentName: 'web/shop', tags: {}, version: '4.6' }
      })
      const value = processorInfo({ segmentStatus: segments.map(id => processorSegment(id, 2)) })
      const reports = setInterval(() => stream.send({ $case: 'eventProcessorInfo', value }), 200)
      t.teardown(() => {
        clearInterval(reports)
        client.close()
      })
    }
    const events = new EventClient(b.address)
    t.teardown(() => events.close())
    await appendOnce(events, 'order', 0, 20)
    await until('both clients have reported', async () =>
      /idle.*busy/.test((await call(`${a.url}/internal/processors`)).text)
    )
    for (const { url } of [a, b])
      await becomes(
        'the events are counted',
        async () => JSON.parse((await call(`${url}/v1/public/status`)).text).eventRate.count,
        20
      )
    await shows('clients', /web\/shop +busy +default +b\nweb\/shop +idle +default +a\n/)
    await shows('processors', /\np +default +web\/shop +running +2 +12 +\d+ s +-\n/)
    await shows('processors segments p', /\np +default +1 +1\/2 +busy +7 +12 +running\n/)
    t.match(await myelin('processors pause p -o json'), { code: 0, output: '"success":true' })
    t.match(await myelin('processors move p --segment 1 --to idle'), { code: 0, output: /moved/ })
    t.same(instructions.splice(0).sort(), [
      'busy pauseEventProcessor',
      'busy releaseSegment',
      'idle pauseEventProcessor'
    ])
    for (const action of ['start', 'split', 'merge'])
      t.match(await cluster.run('a', 'processors', action, 'p'), { exitCode: 0 }, action)
    t.same(
      instructions
        .splice(0)
        .filter(line => !line.endsWith('releaseSegment'))
        .sort(),
      [
        'busy mergeEventProcessorSegment',
        'busy splitEventProcessorSegment',
        'busy startEventProcessor',
        'idle startEventProcessor'
      ]
    )

    const setting = await call(
      `${b.url}/v1/processors/p/autoloadbalance?context=default&tokenStoreIdentifier=store&strategy=threadNumber`,
      'PUT'
    )
    t.match(setting, { status: 200 }, 'a node outside _admin accepts the strategy')
    await until('the cluster moves a segment automatically', () =>
      instructions.includes('busy releaseSegment')
    )
    t.same((await call(`${a.url}/v1/components/web%2Fshop/processors/loadbalance/strategies`)).body, {
      'p@store': 'threadNumber'
    })
    const olderPath =
      '/v1/components/web%2Fshop/processors/p/loadbalance?context=default&tokenStoreIdentifier=store'
    t.match((await call(a.url + olderPath)).body, { name: 'threadNumber' })

    process.kill(b.pid, 'SIGSTOP')
    const [listed, unknown] = await Promise.all([myelin('clients'), myelin(`status -S ${b.url}`)])
    t.match(listed, { code: 0, output: /b did not respond/ })
    t.match(listed.output, /idle/)
    t.match(unknown, { code: 3, output: /^UNKNOWN - .* did not respond within 4 s/ })
    await until('the health report changes', async () =>
      /broken/.test((await call(`${a.url}/v1/public/health-report`)).text)
    )
    await shows('status', /^2 CRITICAL - .*default.*\n.*since/)
  }
)

t.test('the token and CA for a secured node can be set in the environment', { timeout: 200_000 }, async t => {
  const authority = new TestAuthority(testDirectory(t))
  const { certificate, key } = authority.write('node')
  const token = 'the-token-of-the-administrators'
  const cluster = new ClusterProcesses({
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': token,
    'security.require-ssl': 'true',
    'server.ssl.certificate': certificate,
    'server.ssl.certificate-private-key': key
  })
  t.teardown(() => cluster.remove())
  const { httpPort } = await cluster.start('a', { standalone: true })
  const contexts = (env: Record<string, string>, ...options: string[]) =>
    run([process.execPath, shippedServer(), 'contexts', ...options], {
      env: { MYELIN_SERVER: `https://localhost:${httpPort}`, MYELIN_TOKEN: token, ...env },
      deadlineMs: 60_000
    })
  const trusting = { MYELIN_CACERT: authority.file }
  await until('the contexts are listed', async () => /^default /m.test((await contexts(trusting)).output))
  await until('the node is not trusted without the CA', async () =>
    /--cacert/.test((await contexts({})).output)
  )
  await until('an option overrides the environment', async () =>
    /AXONIQ-1001/.test((await contexts(trusting, '-t', 'wrong')).output)
  )
})
