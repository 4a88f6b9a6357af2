import { fileURLToPath } from 'node:url'
import t from 'tap'
import { connect } from '../../src/client/entry.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { becomes } from '../support/retry.js'
import { until } from '../support/until.js'
import { collect, range } from './support/helpers.js'

const NODES = ['node-1', 'node-2', 'node-3']
const SEATS = 5
const ENROLLER = fileURLToPath(new URL('support/enroller.js', import.meta.url))

interface Courses {
  events: { Enrolled: { course: string; student: string } }
  commands: { Ping(): string }
  queries: { Count(): number }
}

t.test('enrolments, subscriptions, streams and handlers survive the loss of each node in turn', async t => {
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  await Promise.all(
    NODES.map(name => cluster.start(name, { properties: { 'axoniq.axonserver.tags.node': name } }))
  )
  await cluster.run('node-1', 'init-cluster', '--dcb')
  const { internal } = await cluster.ports('node-1')
  for (const name of NODES.slice(1))
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.settled('node-1')
  const servers = NODES.map(name => cluster.server(name).address)

  const options = { retryTimeoutMs: 60_000, onError() {} }
  const projector = await connect<Courses>({ ...options, servers, clientId: 'projector' })
  const observer = await connect<Courses>({ ...options, servers })
  t.teardown(() => Promise.all([projector.close(), observer.close()]))
  const visitor = await connect({ servers: [servers[0]!], clientId: 'visitor', tags: { node: 'node-3' } })
  t.ok(
    (await cluster.clients('node-3')).includes('visitor'),
    'a client goes to the node that the cluster assigns'
  )
  await visitor.queries.handle('Numbers', async function* () {
    yield* range(200)
  })
  const remote = await connect({ servers, tags: { node: 'node-1' } })
  await becomes(
    'results flow between nodes',
    async () => (await collect(remote.queries.query({ type: 'Numbers' }))).length,
    200
  )
  await Promise.all([visitor.close(), remote.close()])

  const projected = new Set<string>()
  await projector.commands.handle('Ping', () => 'pong')
  const count = await projector.queries.handle('Count', () => projected.size)
  const subscribed = projector.events.subscribe(
    'enrolments',
    async events => {
      for (const { data } of events) projected.add(data.student)
      await count.emit(projected.size)
    },
    { segments: 2, policy: { name: 'SequentialPerAggregatePolicy' } }
  )
  await becomes('the query is routed', async () => (await observer.queries.first({ type: 'Count' })).data, 0)
  const streamed: string[] = []
  let observedCount = 0
  const observing = Promise.all([
    (async () => {
      for await (const { data } of observer.events.stream()) streamed.push(data.student)
    })(),
    (async () => {
      for await (const { data } of observer.queries.subscribe({ type: 'Count' })) observedCount = data
    })()
  ])

  const enrollers = ['north', 'south'].map(
    name => new ClientProgram([process.execPath, ENROLLER, name, `${SEATS}`, ...servers])
  )
  t.teardown(() => Promise.all(enrollers.map(enroller => enroller.end(0))))
  const enrolledBy = ({ output }: ClientProgram) =>
    Array.from(output.matchAll(/^enrolled (\S+)\n/gm), match => match[1]!)
  async function everythingWorks(when: string): Promise<void> {
    const targets = enrollers.map(enroller => enrolledBy(enroller).length + 10)
    await until(`both programs enrol ${when}`, () =>
      enrollers.every((one, i) => enrolledBy(one).length >= targets[i]!)
    ).catch(error => t.fail(`${error}\n${enrollers.map(({ output }) => output.slice(-1500)).join('\n')}`))
    await becomes(
      `commands work ${when}`,
      async () => (await observer.commands.dispatch({ type: 'Ping' })).data,
      'pong'
    )
    const head = await observer.events.head()
    await until(`the readers catch up ${when}`, () => Math.min(streamed.length, observedCount) >= head)
  }

  await everythingWorks('at first')
  // Every client starts on some node, and some node leads, so each of them is hit at least once.
  for (const name of NODES) {
    await cluster.kill(name)
    await everythingWorks(`without ${name}`)
    await cluster.start(name, { properties: { 'axoniq.axonserver.tags.node': name } })
    await cluster.settled(name)
  }
  for (const name of NODES) {
    if (!(await cluster.clients(name)).includes('projector')) continue
    t.equal(await cluster.server(name).stop('SIGTERM'), 0)
    await everythingWorks(`after ${name} has stopped gracefully`)
    break
  }

  for (const enroller of enrollers) {
    const { code, output } = await enroller.end(60_000)
    t.equal(
      code,
      0,
      code === 0 ? 'a program settled every enrolment, and exited by itself' : output.slice(-3000)
    )
  }
  const stored = (await collect(observer.events.source('all'))).map(({ data }) => data)
  const students = stored.map(({ student }) => student)
  t.strictSame(students.toSorted(), enrollers.flatMap(enrolledBy).sort(), 'no enrolment is lost or doubled')
  const taken = new Map<string, number>()
  for (const { course } of stored) taken.set(course, (taken.get(course) ?? 0) + 1)
  t.equal(Math.max(...taken.values()), SEATS, 'no course is overbooked')
  await until(
    'the readers have everything',
    () => Math.min(streamed.length, observedCount) >= students.length
  )
  t.strictSame(streamed, students, 'the stream has no gap and no duplicate')
  t.strictSame([...projected].sort(), students.toSorted(), 'the subscription saw every enrolment')
  await Promise.all([projector.close(), observer.close(), subscribed, observing])
})
