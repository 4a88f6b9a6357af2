import { copyFileSync, mkdirSync, readFileSync } from 'node:fs'
import { type RequestOptions, request } from 'node:https'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { missingProgram } from '../../support/client-checks.js'
import type { ListedContext } from '../../support/cluster-processes.js'
import { until } from '../../support/until.js'
import { Namespaces } from '../processes/namespaces.js'
import { DeployedNodes } from './deployed-nodes.js'
import { authority, keyStore, selfSigned, signed } from './openssl.js'

/**
 * Runs Axon Server's published deployment examples for TLS and access control with their own properties files. Certificates are created
 * with the same openssl options as in the examples' scripts: X.509 version 1, with only a common name.
 */
const MACHINES = 8
const skipReason = Namespaces.unavailableReason() ?? missingProgram('openssl')
if (skipReason !== undefined) t.plan(0, skipReason)
else {
  const namespaces = Namespaces.create(MACHINES)
  t.teardown(() => namespaces.remove())
  const deploy = (t: Test) => {
    const nodes = new DeployedNodes(namespaces)
    t.teardown(() => nodes.remove())
    return { root: nodes.root, nodes }
  }

  t.test(
    'a single node serves a self-signed certificate and picks up its renewal',
    { timeout: 120_000 },
    async t => {
      const { nodes } = deploy(t)
      const machine = 0
      namespaces.setHosts(machine, new Map([['axonserver.localdomain', '127.0.0.1']]))
      const directory = nodes.directory('node')
      selfSigned(directory, 'axonserver.megacorp.com')
      await nodes.deploy('node', {
        machine,
        properties: {
          'logging.file': './axonserver.log',
          'logging.file.max-history': 10,
          'logging.file.max-size': '10MB',
          '_.accesscontrol.enabled': 'true',
          '_.accesscontrol.token': 'the-token-of-the-applications',
          '_.accesscontrol.admin-token': 'the-token-of-administrators',
          '_.name': 'axonserver',
          '_.hostname': 'axonserver',
          '_.domain': 'localdomain',
          'server.ssl.certificate': 'tls.crt',
          'server.ssl.certificate-private-key': 'tls.key',
          'server.ssl.key-store-password': 'axonserver',
          'security.require-ssl': 'true',
          '_.ssl.enabled': 'true',
          '_.ssl.cert-chain-file': 'tls.crt',
          '_.ssl.private-key-file': 'tls.key'
        },
        env: { AXONIQ_AXONSERVER_STANDALONE: 'true', MYELIN_TLS_CHECKINTERVAL: '200ms' }
      })
      const server = nodes.server('node')
      t.match(
        server.output,
        /for axonserver\.megacorp\.com, but this node advertises axonserver\.localdomain/
      )
      t.match(await nodes.runLocally('node', 'contexts', '-s', '-i'), /^default /m)
      const application = ['--token=the-token-of-the-applications', `--ca=${directory}/tls.crt`]
      await t.rejects(nodes.quicktest(machine, ...application, 'axonserver.localdomain'), /UNAVAILABLE/)

      selfSigned(directory, 'axonserver.localdomain')
      await until(
        'the new certificate is served',
        () => server.output.match(/reloaded certificates/g)?.length === 3
      )
      t.same(await nodes.quicktest(machine, ...application, 'axonserver.localdomain'), [
        'axonserver.localdomain:8124'
      ])
      t.match(
        await nodes.runLocally(
          'node',
          'contexts',
          '-S',
          'https://axonserver.localdomain:8024',
          '--cacert',
          'tls.crt'
        ),
        /^default /m
      )
    }
  )

  t.test('nodes join once their certificates match their host names', { timeout: 180_000 }, async t => {
    const { root, nodes } = deploy(t)
    const machine = 1
    const names = ['axonserver-1', 'axonserver-2', 'axonserver-3']
    const hosts = names.flatMap(name => [`${name}.megacorp.com`, `${name}.rakis.nl`])
    namespaces.setHosts(machine, new Map(hosts.map(host => [host, '127.0.0.1'])))
    authority(root, 'rootCA', 'megacorp.com')
    const start = (number: number, domain: string) => {
      const name = `axonserver-${number}`
      const host = `${name}.${domain}`
      signed(nodes.directory(name), host, join(root, 'rootCA'), host)
      return nodes.deploy(name, { machine, properties: localNode(number, domain) })
    }
    await Promise.all([start(1, 'megacorp.com'), start(2, 'megacorp.com'), start(3, 'rakis.nl')])
    await nodes
      .server('axonserver-3')
      .waitFor(/axonserver-1\.rakis\.nl presented a certificate for axonserver-1\.megacorp\.com/, 30_000)
    const contexts = async () => {
      const url = 'https://axonserver-1.megacorp.com:8024'
      const list = await nodes.runLocally(
        'axonserver-1',
        'contexts',
        '-S',
        url,
        '--cacert',
        '../rootCA.crt',
        '-o',
        'json'
      )
      return JSON.parse(list) as ListedContext[]
    }
    const have = (list: readonly ListedContext[], members: number) =>
      list.length === 2 &&
      list.every(({ roles, changePending }) => roles.length === members && !changePending)
    await ready(nodes, 'axonserver-2')
    await until('the third node is in no context', async () => have(await contexts(), 2))

    await nodes.server('axonserver-3').stop()
    await start(3, 'megacorp.com')
    await ready(nodes, 'axonserver-3')
    await until('all nodes have joined', async () => have(await contexts(), 3))
    const registered = ['register-user', '-u', 'admin', '-p', 'a-long-password', '-r', 'ADMIN']
    const secure = ['-S', 'https://axonserver-1.megacorp.com:8024', '--cacert', '../rootCA.crt']
    await nodes.runLocally('axonserver-1', ...registered, ...secure)
    t.match(await nodes.runLocally('axonserver-1', 'users', ...secure), /^admin/m)
  })

  t.test('a cluster of StatefulSets serves a renewed certificate', { timeout: 180_000 }, async t => {
    const { root, nodes } = deploy(t)
    const domain = 'running-ee.svc.cluster.local'
    const names = ['axonserver-1', 'axonserver-2', 'axonserver-3']
    const machineOf = (name: string) => 2 + names.indexOf(name)
    const hosts = new Map(names.map(name => [`${name}.${domain}`, namespaces.address(machineOf(name))]))
    authority(root, 'internal-ca', domain)
    const issueFor = (name: string) => {
      const ssl = join(nodes.directory(name), 'ssl')
      mkdirSync(ssl, { recursive: true })
      signed(ssl, `${name}.${domain}`, join(root, 'internal-ca'), 'tls')
      copyFileSync(join(root, 'internal-ca.crt'), join(ssl, 'internal-ca.crt'))
    }
    const start = (name: string) => {
      namespaces.setHosts(machineOf(name), hosts)
      issueFor(name)
      return nodes.deploy(name, {
        machine: machineOf(name),
        hostname: `${name}-0`,
        properties: {
          '_.autocluster.first': `axonserver-1.${domain}`,
          '_.autocluster.contexts': '_admin,default',
          '_.enterprise.licenseDirectory': './license',
          '_.domain': domain,
          '_.internal-domain': domain,
          '_.accesscontrol.enabled': 'true',
          '_.accesscontrol.internal-token': 'the-common-token-of-all-nodes',
          'server.ssl.key-store-type': 'PKCS12',
          'server.ssl.key-store': 'ssl/tls.p12',
          'server.ssl.key-store-password': 'axonserver',
          'server.ssl.key-alias': 'axonserver',
          'security.require-ssl': 'true',
          '_.ssl.enabled': 'true',
          '_.ssl.cert-chain-file': 'ssl/tls.crt',
          '_.ssl.private-key-file': 'ssl/tls.key',
          '_.ssl.internal-trust-manager-file': 'ssl/internal-ca.crt'
        },
        env: {
          AXONIQ_AXONSERVER_NAME: name,
          AXONIQ_AXONSERVER_HOSTNAME: name,
          MYELIN_TLS_CHECKINTERVAL: '200ms'
        }
      })
    }
    await Promise.all(names.map(start))
    for (const name of names) await ready(nodes, name)
    const url = `https://axonserver-1.${domain}:8024`
    await until('all nodes have joined', async () => {
      const list = JSON.parse(
        await nodes.runLocally('axonserver-1', 'contexts', '-i', '-S', url, '-o', 'json')
      )
      return (
        list.length === 2 &&
        (list as ListedContext[]).every(({ roles, changePending }) => roles.length === 3 && !changePending)
      )
    })
    await t.rejects(
      nodes.runLocally('axonserver-1', 'contexts', '-i', '-S', `https://axonserver-2.${domain}:8024`),
      /AXONIQ-1000.* Pass a token with -t/,
      'the local system token is not sent to another machine'
    )
    const token = 'a-token-of-their-own'
    const register = ['register-application', '-a', 'quicktester', '-T', token, '-r', 'USE_CONTEXT@default']
    await nodes.runLocally('axonserver-1', ...register, '-i', '-S', url)
    const servers = names.map(name => `${name}.${domain}`)
    const quicktest = () =>
      nodes.quicktest(
        machineOf('axonserver-2'),
        `--token=${token}`,
        `--ca=${root}/internal-ca.crt`,
        ...servers
      )
    for (const address of await quicktest())
      t.match(address, /^axonserver-[123]\.running-ee\.svc\.cluster\.local:8124$/)

    issueFor('axonserver-3')
    const renewed = () => nodes.server('axonserver-3').output.match(/reloaded certificates/g)?.length === 3
    await until('the new certificate is served', renewed)
    t.equal((await quicktest()).length, 3)
  })

  t.test('nodes can require mTLS from both clients and peers', { timeout: 180_000 }, async t => {
    const { root, nodes } = deploy(t)
    const machine = 5
    const domain = 'megacorp.com'
    const hostOf = (number: number) => `axonserver-${number}.${domain}`
    namespaces.setHosts(machine, new Map([1, 2, 3].map(number => [hostOf(number), '127.0.0.1'])))
    authority(root, 'rootCA', domain)
    authority(root, 'otherCA', domain)
    signed(root, 'operator', join(root, 'rootCA'), 'operator')
    const start = (number: number, ca = 'rootCA') => {
      const name = `axonserver-${number}`
      signed(nodes.directory(name), hostOf(number), join(root, ca), hostOf(number))
      const mutual = {
        '_.ssl.client-auth': 'require',
        '_.ssl.trust-manager-file': '../rootCA.crt',
        '_.ssl.internal-client-auth': 'require'
      }
      return nodes.deploy(name, {
        machine,
        properties: { ...localNode(number, domain), ...mutual }
      })
    }
    await Promise.all([1, 2].map(number => start(number)))
    const [cert, key] = ['crt', 'key'].map(extension => readFileSync(join(root, `operator.${extension}`)))
    await ready(nodes, 'axonserver-2', { cert, key })
    const server = ['-S', `https://${hostOf(1)}:8024`, '--cacert', '../rootCA.crt']
    const identity = ['--cert', '../operator.crt', '--key', '../operator.key']
    const members = async () => {
      const list = await nodes.runLocally('axonserver-1', 'contexts', ...server, ...identity, '-o', 'json')
      return (JSON.parse(list) as ListedContext[]).map(({ roles }) => roles.length)
    }
    await until('all nodes have joined', async () => String(await members()) === '2,2')
    await t.rejects(
      nodes.runLocally('axonserver-2', 'contexts', ...server),
      /specify one with --cert and --key/
    )
    await t.resolves(
      nodes.runLocally('axonserver-1', 'contexts'),
      "in the node's own directory, a command presents the node's certificate"
    )

    const register = [
      'register-application',
      '-a',
      'shop',
      '-T',
      'a-token-of-their-own',
      '-r',
      'USE_CONTEXT@default'
    ]
    await nodes.runLocally('axonserver-1', ...register, ...server, ...identity)
    const application = ['--token=a-token-of-their-own', `--ca=${root}/rootCA.crt`]
    await t.rejects(nodes.quicktest(machine, ...application, hostOf(1)), /UNAVAILABLE/)
    const shown = [`--cert=${root}/operator.crt`, `--key=${root}/operator.key`]
    t.match(await nodes.quicktest(machine, ...application, ...shown, hostOf(1)), [/^axonserver-[12]\./])

    const foreign = await start(3, 'otherCA')
    await foreign.waitFor(/was rejected .*its CA is not in .*rootCA\.crt/, 30_000)
    t.same(await members(), [2, 2], 'no other node has joined')
  })

  t.test(
    'a single pod works with a key store and with tokens set in properties',
    { timeout: 120_000 },
    async t => {
      const { nodes } = deploy(t)
      const [machine, other] = [6, 7]
      const domain = 'running-se.svc.cluster.local'
      const host = `axonserver.${domain}`
      const address = namespaces.address(machine)
      for (const one of [machine, other]) namespaces.setHosts(one, new Map([[host, address]]))
      const ssl = join(nodes.directory('axonserver'), 'ssl')
      mkdirSync(ssl)
      selfSigned(ssl, host)
      keyStore(ssl, 'tls')
      await nodes.deploy('axonserver', {
        machine,
        hostname: 'axonserver-0',
        properties: {
          '_.domain': domain,
          '_.accesscontrol.enabled': 'true',
          '_.accesscontrol.token': 'the-token-of-the-applications',
          '_.accesscontrol.admin-token': 'the-token-of-administrators',
          '_.standalone': 'true',
          'server.ssl.key-store-type': 'PKCS12',
          'server.ssl.key-store': 'ssl/tls.p12',
          'server.ssl.key-store-password': 'axonserver',
          'server.ssl.key-alias': 'axonserver',
          'security.require-ssl': 'true',
          '_.ssl.enabled': 'true',
          '_.ssl.cert-chain-file': 'ssl/tls.crt',
          '_.ssl.private-key-file': 'ssl/tls.key'
        },
        env: { AXONIQ_AXONSERVER_NAME: 'axonserver', AXONIQ_AXONSERVER_HOSTNAME: 'axonserver' }
      })
      t.equal(await probe(`https://${address}:8024/actuator/info`), 200)
      await t.rejects(fetch(`http://${address}:8024/actuator/info`), 'plain HTTP gets no response')

      const application = ['--token=the-token-of-the-applications', `--ca=${ssl}/tls.crt`]
      t.same(await nodes.quicktest(other, ...application, host), [`${host}:8124`])
      await t.rejects(nodes.quicktest(other, `--ca=${ssl}/tls.crt`, host), /AXONIQ-1000/)
      const users = (token: string) =>
        nodes.runLocally(
          'axonserver',
          'users',
          '-S',
          `https://${host}:8024`,
          '--cacert',
          'ssl/tls.crt',
          '-t',
          token
        )
      t.match(await users('the-token-of-administrators'), /^Name/)
      await t.rejects(users('the-token-of-the-applications'), /AXONIQ-1001/)
    }
  )
}

/** Returns the properties that the example's start script writes. */
function localNode(number: number, domain: string): Readonly<Record<string, string | number>> {
  const name = `axonserver-${number}`
  const host = `${name}.${domain}`
  return {
    '_.name': name,
    '_.hostname': name,
    '_.domain': domain,
    'server.port': 8023 + number,
    '_.port': 8123 + number,
    '_.internal-port': 8223 + number,
    '_.autocluster.first': `axonserver-1.${domain}`,
    '_.autocluster.contexts': '_admin,default',
    '_.accesscontrol.enabled': 'true',
    '_.accesscontrol.internal-token': 'cf8d5032-4a43-491c-9fbf-f28247f63faf',
    'logging.config': 'file:logback-spring.xml',
    'server.ssl.key-store-type': 'PKCS12',
    'server.ssl.key-store': `${host}.p12`,
    'server.ssl.key-store-password': 'axonserver',
    'server.ssl.key-alias': 'axonserver',
    'security.require-ssl': 'true',
    '_.ssl.enabled': 'true',
    '_.ssl.cert-chain-file': `${host}.crt`,
    '_.ssl.internal-cert-chain-file': `${host}.crt`,
    '_.ssl.private-key-file': `${host}.key`,
    '_.ssl.internal-trust-manager-file': '../rootCA.crt'
  }
}

/** Waits for a node's readiness probe, which is much cheaper to poll than a command. */
function ready(nodes: DeployedNodes, name: string, options: RequestOptions = {}): Promise<void> {
  const { host, httpPort } = nodes.server(name)
  const url = `https://${host}:${httpPort}/actuator/health/readiness`
  return until(`${name} is ready`, async () => (await probe(url, options)) === 200)
}

/** Sends a probe as Kubernetes does, accepting any certificate, and returns the HTTP status. */
function probe(url: string, options: RequestOptions = {}): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { ...options, rejectUnauthorized: false }, response => {
      response.resume()
      resolve(response.statusCode)
    })
    sent.once('error', reject).end()
  })
}
