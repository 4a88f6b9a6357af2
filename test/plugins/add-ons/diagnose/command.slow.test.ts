import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { readLogRecords } from '../../../../plugins/add-ons/diagnose/log-records.js'
import { OwnText } from '../../../../plugins/add-ons/diagnose/own-text.js'
import { responsesOf } from '../../../../src/cli/commands/admin/grpc-connection.js'
import { connect, rpcs } from '../../../../src/client/entry.js'
import { readProduct } from '../../../../src/kernel/index.js'
import { formatTextLine } from '../../../../src/kernel/logging/text-layout.js'
import { runMyelin } from '../../../support/command-line.js'
import { freePorts } from '../../../support/free-ports.js'
import { ServerProcess } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'

/** Every secret and every piece of content contains this word. */
const CANARY = /canary/i
const ADMIN_TOKEN = 'canary-of-the-administrator'
const APPLICATION_TOKEN = 'canary-of-the-application'
const SIGNING_KEY = Buffer.from('the signing key of the webhook').toString('base64')

await t.test(
  'the report has no secret or content, whether the node is up, forbids parts, or is down',
  async t => {
    const directory = testDirectory(t, {
      secrets: { signing: `whsec_${SIGNING_KEY}`, authorization: 'Bearer canary-plugin-secret' },
      'axonserver.properties': `
axoniq.axonserver.accesscontrol.enabled=true
axoniq.axonserver.accesscontrol.admin-token=${ADMIN_TOKEN}
axoniq.axonserver.accesscontrol.token=canary-shared-token
axoniq.axonserver.accesscontrol.internal-token=canary-internal-token
axoniq.axonserver.acesscontrol.token=canary-misspelled
axoniq.axonserver.tags.note=canary-tag
server.ssl.key-store-password=canary-store-password
server.ssl.key-password=canary-key-password
spring.datasource.url=jdbc:h2:mem:x;PASSWORD=canary-url
canary-line-without-a-value
myelin.plugins=+webhook
myelin.audit.messages=true
axoniq.axonserver.query.limit=77
logging.file.name=node.log
logging.level.root=DEBUG
`
    })
    // As in the Helm chart, health and metrics have a port of their own.
    const [actuatorPort] = await freePorts(1)
    const server = await ServerProcess.start({
      directory,
      properties: { 'management.server.port': `${actuatorPort}` }
    })
    t.teardown(() => server.stop('SIGKILL'))
    const myelin = async (...args: string[]) => {
      const outcome = await runMyelin([...args, '-S', server.url], directory)
      t.equal(outcome.exitCode, 0, `${args[0]} ${outcome.errors}`)
      return outcome
    }
    const request = async (method: string, path: string, body?: object) => {
      const headers = { 'AxonIQ-Access-Token': ADMIN_TOKEN, 'Content-Type': 'application/json' }
      return (await fetch(server.url + path, { method, headers, body: JSON.stringify(body) ?? null })).text()
    }
    await request('POST', '/v1/users', {
      userName: 'ann',
      password: 'canary-password',
      roles: ['ADMIN@_admin']
    })
    await request('POST', '/v1/applications', {
      name: 'shop',
      token: APPLICATION_TOKEN,
      roles: [{ context: 'default', roles: ['USE_CONTEXT'] }]
    })
    await request('PATCH', '/v1/context/default', { name: 'canary-context-property' })
    const webhook = [
      'url=http://127.0.0.1:1/canary-path?key=canary',
      'signing-key=secret:signing',
      'authorization=secret:authorization'
    ]
    await myelin('configure-plugin', '-p', 'webhook', '-c', 'default', '-prop', ...webhook)
    await myelin('activate-plugin', '-p', 'webhook', '-c', 'default')

    const client = await connect({
      servers: [server.address],
      token: APPLICATION_TOKEN,
      name: 'canary-application context=canary',
      clientId: 'canary-client',
      tags: { name: 'canary' },
      onError() {}
    })
    t.teardown(() => client.close())
    const content = { data: 'canary-payload', metadata: { 'canary-key': 'canary-metadata' } }
    const event = {
      type: 'canary-event',
      ...content,
      aggregate: { type: 'Order', id: 'canary-aggregate', sequence: 0 }
    }
    await client.events.append([event])
    await t.rejects(client.events.append([event]))
    await client.events.saveSnapshot(event)
    const fail = () => Promise.reject(new Error('cannot handle canary-payload'))
    await client.commands.handle('canary-command', fail)
    await t.rejects(
      client.commands.dispatch({ type: 'canary-command', ...content }, { routingKey: 'canary-routing-key' })
    )
    void client.events
      .subscribe('canary-stream', fail, { filter: 'payloadData contains "canary"' })
      .catch(() => {})
    await t.rejects(responsesOf(client.queries.query({ type: 'canary-query' })))
    const instance = {
      clientId: 'canary-instance',
      componentName: 'canary-shop',
      version: 'canary',
      tags: {}
    }
    const processor = {
      processorName: 'canary-processor',
      mode: 'canary',
      activeThreads: 0,
      running: false,
      error: true,
      segmentStatus: [
        {
          segmentId: 0,
          caughtUp: false,
          replaying: false,
          onePartOf: 1,
          tokenPosition: 0,
          errorState: 'canary-error'
        }
      ],
      availableThreads: 0,
      tokenStoreIdentifier: 'canary-store',
      isStreamingProcessor: true,
      loadBalancingStrategyName: ''
    }
    const instructions = client.call(rpcs.PlatformService.OpenStream, [
      { request: { $case: 'register', value: instance } },
      { request: { $case: 'eventProcessorInfo', value: processor } }
    ])
    void responsesOf(instructions).catch(() => {})
    await until('the log has the finding', async () => /kind=processorFailing/.test(server.output))
    await until("a finding quotes the client's error", async () =>
      /canary-payload/.test(await request('GET', '/v1/public/health-report'))
    )

    const systemToken = readFileSync(join(directory, 'security', '.token'), 'utf8').trim()
    async function diagnose(file: string, ...args: string[]) {
      const { errors } = await myelin('diagnose', file, ...args)
      const text = readFileSync(join(directory, file), 'utf8')
      t.same(
        text
          .split('\n')
          .filter(line => CANARY.test(line) || line.includes(systemToken) || line.includes(SIGNING_KEY)),
        [],
        file
      )
      return { ...JSON.parse(text), errors }
    }

    const full = await diagnose('full.json')
    t.match(readFileSync(join(directory, 'node.log'), 'utf8'), CANARY, 'the log itself does have canaries')
    t.strictSame(full.unavailable, {})
    t.match(full.findings.findings.map(({ kind }: { kind: string }) => kind).join(), 'streamFailing')
    t.has(full.configuration, { 'axoniq.axonserver.query.limit': '77', 'myelin.plugins': '+webhook' })
    t.match(full.replicas, [{ state: 'leader' }])
    t.match(full.metrics.join('\n'), /^myelin_streams_lag.*context="default",stream="\(omitted\)"/m)
    t.match(full.metrics.join('\n'), /^grpc_server_.*method="\S*AppendEvent"/m)
    t.match(full.log.join('\n'), /: An event processor of \(omitted\) kind=processorFailing/)
    t.match(full.log.join('\n'), /: a query failed context=default .*code=AXONIQ/)
    t.match(full.cluster, {
      nodes: [{ name: /^[^(]/, process: { version: /^\d/ } }],
      processors: [{ name: '(omitted)' }]
    })
    t.match(full.health.components.raft.details, { 'default.leader': String })
    t.equal(statSync(join(directory, 'full.json')).mode & 0o777, 0o600)
    t.match(await runMyelin(['diagnose', 'full.json', '-S', server.url], directory), {
      exitCode: 1,
      errors: /exists already/
    })

    t.match(await diagnose('limited.json', '-t', APPLICATION_TOKEN), {
      unavailable: { replicas: 'HTTP 403', configuration: 'HTTP 403' },
      contexts: [{ context: 'default' }],
      errors: /Skipped .*replicas.*role ADMIN/
    })

    await client.close()
    await server.stop('SIGKILL')
    const down = await diagnose('down.json')
    t.match(down, {
      errors: /cannot connect/,
      localConfiguration: { properties: { 'axoniq.axonserver.query.limit': '77' } },
      localDisks: {
        'axoniq.axonserver.event.storage': { freeBytes: Number },
        'axoniq.axonserver.controldb-path': { freeBytes: Number }
      }
    })
    t.match(down.log.join('\n'), /Started AxonServer/)
  }
)

t.test('a log record keeps its stack trace, but no free text, in either format', async t => {
  const common = { timestamp: '2026-01-31T12:00:00.000Z', level: 'ERROR', thread: 'main' } as const
  const records = [
    {
      ...common,
      logger: 'io.axoniq.axonserver.localstorage.journal',
      message: 'new leader',
      context: 'orders',
      bytes: 17,
      aggregateId: '4111',
      detail: { text: 'a " node=canary' },
      exception:
        'TypeError EIO: canary\n\tat canary street\n\tat write (file:///app/journal.js:1:2)\nCaused by: Error: canary'
    },
    { ...common, logger: 'io.axoniq.axonserver.plugin.acme', message: 'canary', context: 'canary' },
    { ...common, logger: 'io.axoniq.axonserver.plugin.a-plugin-with-a-very-long-name', message: 'canary' },
    { ...common, logger: 'io.axoniq.axonserver.cluster', message: 'canary node=canary kind=canary' },
    { ...common, logger: 'io.axoniq.axonserver.cluster', message: 'Application connected:  context=canary' },
    {
      ...common,
      logger: 'io.axoniq.axonserver.cluster',
      message: 'new leader',
      code: 'canary',
      state: 'canary'
    },
    { ...common, logger: 'AUDIT.rest', message: 'canary' }
  ]
  const directory = testDirectory(t, {
    text: `canary\n${records.map(record => formatTextLine(record, 1)).join('')}`,
    json: records.map(record => JSON.stringify(record)).join('\n')
  })
  const own = new OwnText()
  for (const format of ['text', 'json'])
    t.strictSame(
      (await readLogRecords(own, join(directory, format))).map(line =>
        line.replace(/^2026.*? ERROR \S+ /, '')
      ),
      [
        'new leader context=orders bytes=17 aggregateId=(omitted) detail=(omitted)',
        '    TypeError EIO',
        '    at write (file:///app/journal.js:1:2)',
        '    Caused by: Error',
        '(omitted)',
        '(omitted)',
        format === 'text' ? '(omitted) kind=(omitted)' : '(omitted)',
        'Application connected: (omitted)',
        'new leader code=(omitted) state=(omitted)'
      ]
    )
})

t.test('every constant log message is recognized, however the bundler spells it', async t => {
  const call = /\blog\.(?:info|warn|error)\(\s*(?:\{[^{}]*\},\s*)?(['"])([^\\\n]*?)\1\s*\)/g
  const messages = ['src', 'plugins']
    .map(name => join(readProduct().directory, name))
    .flatMap(root => readdirSync(root, { recursive: true, encoding: 'utf8' }).map(file => join(root, file)))
    .filter(file => file.endsWith('.ts'))
    .flatMap(file => [...readFileSync(file, 'utf8').matchAll(call)].map(match => match[2]!))
  const own = new OwnText()
  t.ok(messages.length > 100)
  t.same(
    messages.filter(message => !own.has(message)),
    []
  )
})
