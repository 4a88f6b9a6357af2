import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { request } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { credentials } from '@grpc/grpc-js'
import t from 'tap'
import { ClusterProcesses, type ListedContext } from '../../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../../support/command-line.js'
import { EventClient } from '../../support/event-client.js'
import { until } from '../../support/until.js'

const ssl = 'axoniq.axonserver.ssl'

t.test(
  'three nodes form a cluster with mTLS and access control on all ports',
  { timeout: 300_000 },
  async t => {
    const directory = mkdtempSync(join(tmpdir(), 'myelin-certs-'))
    const certs = (name: string) => join(directory, 'certs', name)
    const names = ['node-1', 'node-2', 'node-3']
    const made = await runMyelin(['certs', ...names, '--client', 'operator', 'orders'], directory)
    t.equal(made.exitCode, 0, made.errors)

    const nodes = new ClusterProcesses()
    t.teardown(async () => {
      await nodes.remove()
      rmSync(directory, { recursive: true })
    })
    const propertiesOf = (name: string) => ({
      [`${ssl}.enabled`]: 'true',
      [`${ssl}.cert-chain-file`]: certs(`${name}.pem`),
      [`${ssl}.private-key-file`]: certs(`${name}.key`),
      [`${ssl}.client-auth`]: 'require',
      [`${ssl}.trust-manager-file`]: certs('ca.pem'),
      [`${ssl}.internal-client-auth`]: 'require',
      [`${ssl}.internal-trust-manager-file`]: certs('ca.pem'),
      [`${ssl}.client-cert-principal`]: 'cn',
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.accesscontrol.internal-token': 'the-common-token-of-all-nodes',
      'security.require-ssl': 'true',
      'server.ssl.certificate': certs(`${name}.pem`),
      'server.ssl.certificate-private-key': certs(`${name}.key`),
      'myelin.tls.check-interval': '100ms'
    })
    await Promise.all(names.map(name => nodes.start(name, { properties: propertiesOf(name) })))

    const identity = [
      '--cacert',
      certs('ca.pem'),
      '--cert',
      certs('operator.pem'),
      '--key',
      certs('operator.key')
    ]
    const tryRun = async (node: string, ...args: string[]) => {
      const { http } = await nodes.ports(node)
      const token = readFileSync(join(nodes.server(node).directory, 'security', '.token'), 'utf8').trim()
      return runInProcess([...args, '-S', `https://localhost:${http}`, '-t', token])
    }
    const run = async (node: string, ...args: string[]) => {
      const { exitCode, errors, output } = await tryRun(node, ...args, ...identity)
      t.same([exitCode, errors], [0, ''], args.join(' '))
      return output
    }
    await run('node-1', 'init-cluster')
    const { internal } = await nodes.ports('node-1')
    for (const node of names.slice(1))
      await run(node, 'register-node', '-h', 'localhost', '-p', String(internal))
    await until('all nodes have all contexts', async () => {
      const contexts = JSON.parse(await run('node-3', 'contexts', '-o', 'json')) as ListedContext[]
      return contexts.every(({ roles, changePending }) => roles.length === 3 && !changePending)
    })

    await until(
      'node-2 knows that all replicas are complete',
      async () => (await tryRun('node-2', 'status', ...identity)).exitCode === 0
    )

    t.match(await tryRun('node-1', 'contexts'), {
      exitCode: 1,
      errors: /specify the CA certificate with --cacert/
    })
    t.match(await tryRun('node-1', 'contexts', '--cacert', certs('ca.pem')), { errors: /--cert and --key/ })

    await run('node-2', 'register-application', '-a', 'orders', '-r', 'USE_CONTEXT@default')
    const [ca, key, chain] = ['ca.pem', 'orders.key', 'orders.pem'].map(name => readFileSync(certs(name)))
    const client = new EventClient(
      nodes.server('node-2').address,
      'default',
      undefined,
      credentials.createSsl(ca!, key!, chain!)
    )
    t.teardown(() => client.close())
    await client.append('order-1', 0, 10)
    t.equal(
      (await client.read(10)).length,
      10,
      'the certificate identifies the application, so no token is needed'
    )
    const unnamed = ['operator.key', 'operator.pem'].map(name => readFileSync(certs(name)))
    const unregistered = new EventClient(
      nodes.server('node-2').address,
      'default',
      undefined,
      credentials.createSsl(ca!, unnamed[0]!, unnamed[1]!)
    )
    t.teardown(() => unregistered.close())
    await t.rejects(unregistered.append('order-2', 0, 1), /AXONIQ-1000/)
    const anonymous = new EventClient(
      nodes.server('node-2').address,
      'default',
      undefined,
      credentials.createSsl(ca!)
    )
    t.teardown(() => anonymous.close())
    await t.rejects(anonymous.append('order-2', 0, 1), { code: 14 })

    const renewed = await runMyelin(['certs', 'node-2'], directory)
    t.equal(renewed.exitCode, 0)
    // A port that polled between the writes of the key and the certificate reports a mismatch until its next poll.
    await until(
      'all three ports have the new certificate',
      () => nodes.server('node-2').output.match(/reloaded certificates/g)?.length === 3
    )
    await client.append('order-1', 10, 1)

    const { http } = await nodes.ports('node-2')
    const health = await new Promise<string>((resolve, reject) => {
      const options = { ca, key, cert: chain, rejectUnauthorized: true }
      request(`https://localhost:${http}/actuator/health`, options, response => {
        let text = ''
        response.on('data', chunk => (text += chunk)).on('end', () => resolve(text))
      })
        .on('error', reject)
        .end()
    })
    t.match(JSON.parse(health), {
      status: 'UP',
      components: { tls: { details: { internal: { daysLeft: 396 } } } }
    })
  }
)
