import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { buildConnector } from '../support/axon-connector.js'
import { missingProgram, run } from '../support/client-checks.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { JAVA_OPTIONS } from '../support/java-project.js'
import { ADMIN_TOKEN, tokenOf } from '../support/secured-nodes.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { BOOKED_TYPES, BoxOffice, type Properties } from './box-office.js'

const SERVERS = 'axon.axonserver.servers'
const TOKEN = 'axon.axonserver.token'
const TLS = 'axon.axonserver.ssl-enabled'
const AUTHORITY = 'axon.axonserver.cert-file'
const CERTIFICATE = 'axon.myelin.client-cert-file'
const KEY = 'axon.myelin.client-key-file'

const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 900_000 }

t.test('the connector works with secured nodes', options, async t => {
  const classPath = await buildConnector()
  const setup = await secure(t)
  const office = new BoxOffice(classPath)
  t.teardown(() => office.kill())
  await t.test('it connects', t => checkConnections(t, setup, office))
  await t.test('a mistake fails the start, and names its remedy', t => checkMistakes(t, setup, office))
  await t.test('a cached decision sees changed events', t => checkCache(t, setup, office))
  await t.test('the JUnit extension uses a running cluster', t => checkExtension(t, setup, classPath))
})

type Setup = Awaited<ReturnType<typeof secure>>

/**
 * Starts a cluster with TLS and access control, whose node `mutual` also requires a client certificate, and a separate node whose gRPC port
 * is plain. The certificates are those of `myelin certs`.
 */
async function secure(t: Test) {
  const directory = testDirectory(t)
  const file = (name: string) => join(directory, 'certs', name)
  await succeed(['certs', 'localhost', '--client', 'shop', 'operator'], directory)
  await succeed(['certs', 'localhost', '--client', 'shop', '-d', 'certs/foreign'], directory)
  mkdirSync(join(directory, 'secrets'))
  writeFileSync(join(directory, 'secrets', 'master'), 'a master secret of more than 32 characters', {
    mode: 0o600
  })
  const accessControl = {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': ADMIN_TOKEN,
    'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes'
  }
  const nodes = new ClusterProcesses(
    {
      ...accessControl,
      'axoniq.axonserver.ssl.enabled': 'true',
      'axoniq.axonserver.ssl.cert-chain-file': file('localhost.pem'),
      'axoniq.axonserver.ssl.private-key-file': file('localhost.key'),
      'axoniq.axonserver.ssl.internal-trust-manager-file': file('ca.pem'),
      'myelin.plugins': '+encryption',
      'myelin.secrets.directory': join(directory, 'secrets')
    },
    ADMIN_TOKEN
  )
  t.teardown(() => nodes.remove())
  const cluster = await nodes.autocluster('tls')
  await nodes.start('tls', { properties: cluster })
  await nodes.start('mutual', {
    properties: {
      ...cluster,
      'axoniq.axonserver.ssl.client-auth': 'require',
      'axoniq.axonserver.ssl.trust-manager-file': file('ca.pem'),
      'axoniq.axonserver.ssl.client-cert-principal': 'cn',
      'server.ssl.client-auth': 'none'
    }
  })
  const plain = await ServerProcess.start({
    properties: {
      'axoniq.axonserver.standalone-dcb': 'true',
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.accesscontrol.token': tokenOf('shop'),
      'security.require-ssl': 'true',
      'server.ssl.certificate': file('localhost.pem'),
      'server.ssl.certificate-private-key': file('localhost.key')
    },
    standalone: false
  })
  t.teardown(() => plain.remove())
  await nodes.formed(['tls', 'mutual'])
  /** Runs a command on the node `mutual`, which an application without a certificate never uses. */
  const myelin = (command: string, token = tokenOf('operator')) =>
    nodes.succeed('mutual', ...command.split(' '), '-t', token)
  const register = (name: string, roles: string) =>
    myelin(`register-application -a ${name} -r ${roles} -T ${tokenOf(name)}`, ADMIN_TOKEN)
  await register('operator', 'ADMIN,USE_CONTEXT,TRANSFORM_ADMIN')
  await register('shop', 'USE_CONTEXT')
  await register('reader', 'READ_EVENTS')
  await register('stranger', 'USE_CONTEXT@default')
  await myelin('register-context -c shop --dcb -n mutual tls')
  await nodes.formed(['tls', 'mutual'], ['shop'])
  const tls = {
    [SERVERS]: nodes.server('tls').address,
    'axon.axonserver.context': 'shop',
    [TOKEN]: tokenOf('shop'),
    [TLS]: 'true',
    [AUTHORITY]: file('ca.pem')
  }
  const mutual = {
    ...tls,
    [SERVERS]: nodes.server('mutual').address,
    [CERTIFICATE]: file('shop.pem'),
    [KEY]: file('shop.key')
  }
  return { nodes, plain, myelin, file, tls, mutual }
}

async function checkConnections(t: Test, { plain, tls, mutual }: Setup, office: BoxOffice): Promise<void> {
  const ways = {
    'a token': { [SERVERS]: plain.address, [TOKEN]: tokenOf('shop') },
    'TLS and a token': tls,
    'mutual TLS and a token': mutual,
    'a certificate in place of a token': without(mutual, TOKEN)
  }
  for (const [i, [name, properties]] of Object.entries(ways).entries()) {
    t.equal(await office.start(properties), 'ok started', `with ${name}`)
    t.equal(
      await office.call(['book', `show-${i}`, 'ada', 'first', 'reminded']),
      'ok booked []',
      'a command works'
    )
  }
}

async function checkMistakes(t: Test, setup: Setup, office: BoxOffice): Promise<void> {
  const { nodes, plain, file, tls, mutual } = setup
  const clear = without(tls, TLS, AUTHORITY)
  const http = `localhost:${nodes.server('tls').httpPort}`
  const mistakes: Record<string, [Properties, RegExp]> = {
    'no token': [without(tls, TOKEN), /requires an access token\. Set axon.axonserver.token/],
    'a wrong token': [{ ...tls, [TOKEN]: 'wrong' }, /not valid\. Set axon.axonserver.token/],
    'a token for another context': [
      { ...tls, [TOKEN]: tokenOf('stranger') },
      /stranger has no role in context shop\. Set axon.axonserver.token/
    ],
    'a token that may not handle commands': [
      { ...tls, [TOKEN]: tokenOf('reader') },
      /requires role SUBSCRIBE_COMMAND_HANDLER/
    ],
    'TLS to a plain port': [
      { ...tls, [SERVERS]: plain.address },
      /does not use TLS.* axon.axonserver.ssl-enabled=false/
    ],
    'no TLS to a port that needs it': [clear, /set axon.axonserver.ssl-enabled=true/],
    'no CA': [without(tls, AUTHORITY), /Set axon.axonserver.cert-file/],
    'another CA': [{ ...tls, [AUTHORITY]: file('foreign/ca.pem') }, /Set axon.axonserver.cert-file/],
    'a host that the certificate does not name': [
      { ...tls, [SERVERS]: `127.0.0.2:${nodes.server('tls').grpcPort}` },
      /Use a name from the certificate/
    ],
    'no client certificate': [without(mutual, CERTIFICATE, KEY), /set axon.myelin.client-cert-file/i],
    'a client certificate of another CA': [
      { ...mutual, [CERTIFICATE]: file('foreign/shop.pem'), [KEY]: file('foreign/shop.key') },
      /trusts the CA of axon.myelin.client-cert-file/
    ],
    'the key of another certificate': [
      { ...mutual, [KEY]: file('foreign/shop.key') },
      /client-key-file must be the key of/
    ],
    'a certificate in place of the key': [{ ...mutual, [KEY]: file('shop.pem') }, /PKCS #8/],
    'the HTTP port': [{ ...clear, [SERVERS]: http }, /not the port for clients/],
    'the HTTP port, with TLS': [{ ...tls, [SERVERS]: http }, /not the port for clients/],
    'the HTTPS port': [{ ...tls, [SERVERS]: `localhost:${plain.httpPort}` }, /not the port for clients/],
    'the HTTPS port, without TLS': [
      { ...clear, [SERVERS]: `localhost:${plain.httpPort}` },
      /names the gRPC port/
    ],
    'the internal port': [
      { ...tls, [SERVERS]: `localhost:${(await nodes.ports('tls')).internal}` },
      /not the port for clients/
    ]
  }
  // Side by side, because a start that gets no clear refusal fails only at the retry timeout.
  const checks = Object.entries(mistakes).map(async ([name, [properties, remedy]]) =>
    t.match(await office.start({ ...properties, 'axon.myelin.retry-timeout': '8s' }), remedy, name)
  )
  await Promise.all(checks)
}

async function checkCache(t: Test, { nodes, myelin, file, tls }: Setup, office: BoxOffice): Promise<void> {
  const certificates = `--cacert ${file('ca.pem')} --cert ${file('operator.pem')} --key ${file('operator.key')}`
  const fields = BOOKED_TYPES.map(type => `${type}:$.attempt:$.guest`).join()
  await myelin(`configure-plugin -p encryption -c shop -prop key=secret:master fields=${fields}`)
  await myelin('activate-plugin -p encryption -c shop')
  const cache = { 'axon.myelin.entity-cache.size': '1MB', 'axon.myelin.entity-cache.max-age': '1h' }
  t.equal(await office.start({ ...tls, ...cache }), 'ok started', 'it starts with the cache')
  // The attempt serves as the subject of the encrypted field.
  const book = (show: string, guest: string) => office.call(['book', show, guest, `id-${guest}`])

  /** Only a decision that came from the cache runs twice. */
  async function checkNext(show: string, seen: string, change: string): Promise<void> {
    await office.call(['runs'])
    t.equal(await book(show, 'zoe'), `ok booked [${seen}]`, `after ${change}`)
    t.equal(await office.call(['runs']), 'ok 2', 'the cached decision was made again')
  }

  await book('shredded', 'ada')
  t.equal(await book('shredded', 'bob'), 'ok booked [ada]', 'before a shred')
  await myelin('shred -c shop id-ada --yes')
  await checkNext('shredded', 'null, bob', 'a shred')

  await book('erased', 'cat')
  await myelin(`erase -c shop --tag show=erased --field $.guest --yes ${certificates}`)
  await checkNext('erased', '', 'an erasure')

  await book('restored', 'dan')
  await myelin('backup create before-eve')
  t.equal(await book('restored', 'eve'), 'ok booked [dan]', 'after a backup')
  const restore = 'backup restore before-eve --context shop --into-cluster'
  await succeed(restore.split(' '), nodes.directory('mutual'))
  await myelin('delete-context -c shop --yes')
  await nodes.settled('mutual')
  await myelin('register-context -c shop --dcb -n mutual tls')
  await nodes.formed(['tls', 'mutual'], ['shop'])
  // The new history must reach the cached marker, or that alone would give it away.
  for (let i = 0; i < 2; i++) await myelin(`append Noted {} -c shop --tag show=other ${certificates}`)
  await until('the command handler is back', async () => {
    const url = `${nodes.server('tls').url}/v1/components/application/commands?context=shop`
    const response = await fetch(url, { headers: { 'AxonIQ-Access-Token': tokenOf('operator') } })
    return (await response.text()).includes('Book')
  })
  await checkNext('restored', 'dan', 'a restore')
}

async function checkExtension(t: Test, { nodes, myelin, mutual }: Setup, classPath: string): Promise<void> {
  const properties = {
    ...without(mutual, SERVERS, 'axon.axonserver.context'),
    'axon.myelin.test.servers': nodes.server('mutual').address,
    [TOKEN]: tokenOf('operator')
  }
  const java = ['java', ...JAVA_OPTIONS, ...Object.entries(properties).map(pair => `-D${pair.join('=')}`)]
  const test = 'myelin.axon.DeadlineTest#deadlinesFireInOrderAsTheClockAdvances'
  const tests = ['-cp', classPath, 'myelin.axon.programs.RunTests', test]
  const { code, output } = await run([...java, ...tests], { deadlineMs: 300_000 })
  t.equal(code, 0, code === 0 ? 'a test of deadlines passes' : output.slice(-8000))
  t.match(output, /Connected to context test-\S+ on localhost:/, 'it has not started a node of its own')
  await nodes.settled('mutual')
  t.notMatch(await myelin('contexts'), 'test-', 'its contexts are gone')
}

async function succeed(args: readonly string[], cwd: string): Promise<void> {
  const { exitCode, errors } = await runMyelin(args, cwd)
  if (exitCode !== 0) throw new Error(`myelin ${args.join(' ')} exited with ${exitCode}: ${errors}`)
}

function without(properties: Properties, ...names: string[]): Properties {
  return Object.fromEntries(Object.entries(properties).filter(([name]) => !names.includes(name)))
}
