import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { connect } from '../../src/client/entry.js'
import { GetAggregateEventsRequest } from '../../src/wire/generated/event.js'
import { encodeMessage } from '../../src/wire/index.js'
import { emails, withSecret } from '../plugins/add-ons/encryption/fixtures.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { becomes } from '../support/retry.js'
import { until } from '../support/until.js'

const NODES = ['store', 'gateway']
const FILLER_COUNT = 500
/** As JSON within JSON, this is more than the kernel buffers for a connection. */
const LARGE = '\\'.repeat(1_900_000)

const cluster = new ClusterProcesses({ 'myelin.plugins': '+encryption' })
t.teardown(() => cluster.remove())

t.before(async () => {
  const start = (node: string, transport: string) =>
    cluster.start(node, {
      directory: withSecret(cluster.directory(node)),
      properties: { 'myelin.grpc.transport': transport }
    })
  await Promise.all([start('store', 'own'), start('gateway', 'grpc-js')])
  await cluster.succeed('store', 'init-cluster')
  const seed = ['-h', 'localhost', '-p', `${(await cluster.ports('store')).internal}`]
  await cluster.succeed('gateway', 'register-node', ...seed, '--no-contexts')
  await cluster.settled('store')
  const context = ['-c', 'default']
  await cluster.succeed('store', 'add-node-to-context', ...context, '-n', 'gateway', '-r', 'MESSAGING_ONLY')
  await cluster.settled('store')
  const properties = ['-prop', 'key=secret:master', 'fields=Joined:aggregate:$.email']
  await cluster.succeed('store', 'configure-plugin', '-p', 'encryption', ...context, ...properties)
  await cluster.succeed('store', 'activate-plugin', '-p', 'encryption', ...context)
})

async function open(t: Test, node: string) {
  const errors: unknown[] = []
  const servers = [cluster.server(node).address]
  const client = await connect({ servers, direct: true, onError: error => errors.push(error) })
  t.teardown(() => client.close())
  return { events: client.events, errors }
}

const joined = (id: string, sequence: number, data: unknown) => ({
  type: 'Joined',
  aggregate: { type: 'Member', id, sequence },
  data
})

/** Reads an aggregate with a window that ends within the first message. The result opens the window, and returns all that has arrived. */
async function stalledRead(t: Test, node: string, aggregateId: string, maxSequence: number) {
  const session = connectHttp2(`http://${cluster.server(node).address}`, {
    settings: { initialWindowSize: 10 }
  })
  t.teardown(() => session.destroy())
  await once(session, 'localSettings')
  const stream = session.request({
    ':method': 'POST',
    ':path': '/io.axoniq.axonserver.grpc.event.EventStore/ListAggregateEvents',
    'content-type': 'application/grpc',
    te: 'trailers'
  })
  const request = { aggregateId, initialSequence: 0, maxSequence, allowSnapshots: false, minToken: 0 }
  const message = encodeMessage(GetAggregateEventsRequest, request)
  stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]))
  const result = { text: '', outcome: '' }
  stream.on('trailers', trailers => (result.outcome = `status ${trailers['grpc-status']}`))
  stream.on('error', () => (result.outcome = 'reset'))
  const closed = new Promise(resolve => stream.on('close', resolve))
  await once(stream, 'response')
  return async () => {
    session.settings({ initialWindowSize: 1 << 24 })
    stream.on('data', chunk => (result.text += chunk))
    await closed
    return result
  }
}

async function stalledHttpRead(node: string, aggregateId: string) {
  const request = get(`${cluster.server(node).url}/v1/events?aggregateId=${aggregateId}&initialSequence=2`)
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  await until('the event begins', () => response.readableLength > 100)
  return async () => {
    let text = ''
    response.on('data', chunk => (text += chunk)).on('error', () => {})
    if (!response.closed) await new Promise(resolve => response.on('close', resolve))
    return text
  }
}

for (const [command, ...args] of [['shred'], ['erase', '--aggregate']] as const)
  t.test(`after ${command}, no node sends what slow readers have left in its queues`, async t => {
    const { events } = await open(t, 'store')
    const email = `${command}@example.com`
    for (const [sequence, text] of ['', '', LARGE, LARGE].entries())
      await events.append([joined(command, sequence, { text, email })])
    const reads = []
    // The short read has ended on the node that serves it. The long one also waits there, and between the nodes.
    for (const node of NODES)
      for (const maxSequence of [1, 3])
        reads.push({ node, finish: await stalledRead(t, node, command, maxSequence) })
    const httpReads = await Promise.all(NODES.map(node => stalledHttpRead(node, command)))

    await cluster.succeed('store', command, ...args, command, '--yes')
    for (const { node, finish } of reads) {
      const { text, outcome } = await finish()
      t.notOk(text.includes(email), `gRPC on ${node}`)
      t.equal(outcome, node === 'store' ? 'status 14' : 'reset')
    }
    for (const finish of httpReads) t.notOk((await finish()).includes(email), 'HTTP')
  })

t.test('a read that continues during the grace period succeeds', async t => {
  const { events } = await open(t, 'store')
  await events.append([joined('prompt', 0, { email: 'prompt@example.com' })])
  const reads = await Promise.all(NODES.map(node => stalledRead(t, node, 'prompt', 1)))
  const shredded = cluster.succeed('store', 'shred', 'prompt', '--yes')
  await becomes('the key is destroyed', () => emails(cluster.server('store').url, 'prompt'), [null])
  for (const { outcome } of await Promise.all(reads.map(finish => finish()))) t.equal(outcome, 'status 0')
  await shredded
})

t.test('a stalled stream resumes without gaps or duplicates, and others are not disturbed', async t => {
  const { events: writer } = await open(t, 'store')
  const from = await writer.head()
  await writer.append(Array(FILLER_COUNT).fill({ type: 'Filled', data: 'x'.repeat(8000) }))
  await writer.append([joined('last', 0, { email: 'last@example.com' })])
  const reader = async (node: string, from: number) => {
    const { events, errors } = await open(t, node)
    const stream = events.stream({ from })[Symbol.asyncIterator]()
    await stream.next()
    return { stream, errors }
  }
  const stalled = await Promise.all(NODES.map(node => reader(node, from)))
  const idle = await Promise.all(NODES.map(node => reader(node, from + FILLER_COUNT)))
  const sent = async () => {
    const urls = NODES.map(
      node => `${cluster.server(node).url}/actuator/metrics/grpc.server.messages.sent?diagnostic=true`
    )
    return String(await Promise.all(urls.map(async url => (await fetch(url)).text())))
  }
  await until('the streams are blocked', async () => (await sent()) === (await delay(300).then(sent)))

  await cluster.succeed('store', 'shred', 'last', '--yes')
  for (const { stream, errors } of stalled) {
    const rest = []
    while (rest.length < FILLER_COUNT) rest.push((await stream.next()).value)
    t.ok(rest.every(({ position }, i) => position === from + 1 + i))
    t.strictSame(rest.at(-1).data, { email: null })
    t.equal(errors.length, 1)
  }
  await writer.append([{ type: 'Filled', data: 'later' }])
  for (const { stream, errors } of idle) {
    t.equal((await stream.next()).value.data, 'later')
    t.strictSame(errors, [])
  }
})
