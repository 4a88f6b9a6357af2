import assert from 'node:assert/strict'
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { z } from 'zod'
import {
  type Client,
  connect,
  defineEvent,
  defineProjection,
  type ProjectionStore,
  rpcs
} from '../../src/client/entry.js'
import { HistoryReport } from '../../src/wire/generated/stream-control.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { until } from '../support/until.js'
import { collect, failure, gate, range, unique } from './support/helpers.js'

const REPLACED = { code: 'AXONIQ-2020', message: /was purged, recreated or restored/ }
const DEVELOPMENT = { 'axoniq.axonserver.devmode.enabled': 'true' }
const criteria = [{ types: ['Counted'] }]
const append = ({ events }: Client, count: number, data: unknown = {}) =>
  events.append(range(count).map(() => ({ type: 'Counted', tags: { counter: 'a' }, data })))

/** Checks `history` unless it is empty, and returns the current one. */
async function historyOf(client: Client, history = ''): Promise<string> {
  const rpc = { ...rpcs.EventStore.GetLastToken, response: HistoryReport }
  return (await collect(client.call(rpc, [{ history }])))[0]!.history
}

/** Connects to one node. While `outage.until` is pending, the client cannot open a call. */
async function open(t: Test, cluster: ClusterProcesses, node: string, context: string) {
  const outage = { until: Promise.resolve() }
  const token = () => outage.until.then(() => 'any')
  const servers = [cluster.server(node).address]
  const client = await connect({ servers, context, token, tags: { node }, onError() {} })
  t.teardown(() => client.close())
  return { client, events: client.events, outage }
}

/** Starts an endless reader of each kind, and waits until each has `count` events. */
async function startReaders({ events }: Client, count: number) {
  const seen: number[][] = [[], [], []]
  const readers = [{}, { criteria }].map(async (options, i) => {
    for await (const { position } of events.stream(options)) seen[i]!.push(position)
  })
  readers.push(events.subscribe(unique('stream'), batch => seen[2]!.push(...batch.map(e => e.position))))
  const errors = Promise.all(readers.map(reader => reader.catch((error: unknown) => error)))
  const reach = (head: number) =>
    until(`all readers are at ${head}`, () => seen.every(s => s.includes(head - 1)))
  await reach(count)
  return { seen, errors, reach }
}

t.test('on one node', async t => {
  const cluster = new ClusterProcesses(DEVELOPMENT)
  t.teardown(() => cluster.remove())
  await cluster.start('a')
  const run = (command: string) => cluster.succeed('a', ...command.split(' '))
  await run('init-cluster --dcb')
  const create = async (context: string) => {
    await run(`register-context -c ${context} -g default --dcb`)
    await cluster.settled('a')
  }
  const setUp = async (t: Test, context = unique('context')) => {
    if (context !== 'default') await create(context)
    const { client: writer } = await open(t, cluster, 'a', context)
    await append(writer, 3)
    return { context, writer, ...(await open(t, cluster, 'a', context)) }
  }
  const restart = async (meanwhile?: () => Promise<unknown>) => {
    await cluster.server('a').stop()
    await meanwhile?.()
    await cluster.start('a')
    await cluster.settled('a')
  }

  await t.test('a purge ends connected readers', async t => {
    const { context, client } = await setUp(t, 'default')
    const { errors } = await startReaders(client, 3)
    await run('purge-events --yes')
    t.match(await errors, [REPLACED, REPLACED, REPLACED])
    t.notMatch(await run(`streams -c ${context}`), /stream-/, 'the persistent stream is not created again')
  })

  await t.test('a projection that was set up in an empty context has nothing to rebuild', async t => {
    const { client, events } = await open(t, cluster, 'a', 'default')
    let checkpoint: string | undefined
    const store: ProjectionStore<undefined> = {
      transaction: async work => work(undefined),
      async prepare() {},
      read: async () => checkpoint,
      lock: async () => checkpoint,
      async write(_transaction, _key, text) {
        checkpoint = text
      }
    }
    let count = 0
    const counter = defineProjection('counter', { store }).on(
      defineEvent('Counted', { schema: z.unknown() }),
      () => count++
    )
    await (await events.start(counter)).stop()
    await run('purge-events --yes')
    await append(client, 3)
    await (await events.start(counter)).reached()
    t.equal(count, 3)
  })

  await t.test('readers notice a recreated context that has grown past their position', async t => {
    const { context, writer, client, events, outage } = await setUp(t)
    const history = await historyOf(client)
    const { seen, errors } = await startReaders(client, 3)
    const back = gate()
    outage.until = back.opened
    await writer.close()
    await run(`delete-context -c ${context} --yes`)
    await create(context)
    await append((await open(t, cluster, 'a', context)).client, 10)
    back.open()
    t.match(await errors, [REPLACED, REPLACED, REPLACED])
    t.strictSame(seen, [range(3), range(3), range(3)])
    await t.rejects(historyOf(client, history), REPLACED)
    await t.rejects(collect(events.stream({ from: 3, history }), 1), REPLACED)
  })

  await t.test('a finite read does not continue in another history', async t => {
    const { writer, events } = await setUp(t, 'default')
    for (const _ of range(40)) await append(writer, 10, 'x'.repeat(100_000))
    const reads = [events.source(criteria), events.aggregate('a')].map(read => read[Symbol.asyncIterator]())
    for (const read of reads) await read.next()
    await run('purge-events --yes')
    await append(writer, 500)
    for (const read of reads)
      t.match(await failure(collect<unknown>({ [Symbol.asyncIterator]: () => read })), REPLACED)
  })

  await t.test(
    'a history survives an erasure and a restart, but not a rollback or an older backup',
    async t => {
      const { context, writer, client, outage } = await setUp(t)
      await append(writer, 300, { name: 'ann', padding: 'x'.repeat(1000) })
      const beforeErasure = await historyOf(client)
      const { errors, reach } = await startReaders(client, 303)
      await run(`erase -c ${context} --tag counter=a --field $.name --yes`)
      const directory = cluster.directory('a')
      const copy = cluster.directory('spare')
      await run('backup create backup')
      await restart(() => cp(directory, copy, { recursive: true }))
      t.equal(await historyOf(client, beforeErasure), beforeErasure)
      await append(writer, 2)
      await reach(305)
      const lost = await historyOf(client)

      const back = gate()
      outage.until = back.opened
      await restart(() =>
        rm(directory, { recursive: true }).then(() => cp(copy, directory, { recursive: true }))
      )
      await append(writer, 10)
      back.open()
      t.match(await errors, [REPLACED, REPLACED, REPLACED])
      await t.resolves(historyOf(client, beforeErasure))

      await restart(async () => {
        await rm(join(directory, 'data'), { recursive: true })
        const { exitCode, errors } = await runMyelin(['backup', 'restore', 'backup'], directory)
        assert.equal(exitCode, 0, errors)
      })
      await append(writer, 10)
      await t.rejects(historyOf(client, lost), REPLACED)
      await t.resolves(historyOf(client, beforeErasure), 'the backup has all of these events')
    }
  )

  await t.test('a history survives retention, and belongs to one context', async t => {
    const { context, writer, client, events } = await setUp(t)
    const includes = await historyOf(client)
    await run(
      `update-context -c ${context} -prop event.retention-time=1ms event.retention-deletes-last-copy=true`
    )
    await until('the events are deleted', () =>
      collect(events.source(criteria)).then(
        () => false,
        () => true
      )
    )
    await append(writer, 1)
    await t.resolves(historyOf(client, includes))
    await t.rejects(historyOf((await setUp(t)).client, includes), REPLACED)
  })
})

t.test('histories hold on every node and across a failover', async t => {
  const cluster = new ClusterProcesses(DEVELOPMENT)
  t.teardown(() => cluster.remove())
  const nodes = ['a', 'b', 'c', 'd']
  const properties = await cluster.autocluster('a', ['_admin'])
  await Promise.all(
    nodes.map(node =>
      cluster.start(node, { properties: { ...properties, 'axoniq.axonserver.tags.node': node } })
    )
  )
  await cluster.formed(nodes, ['_admin'])
  await cluster.succeed('a', ...'register-context -c default --dcb -n a,b,c -m d'.split(' '))
  await cluster.settled('a')
  const clients = await Promise.all(nodes.map(node => open(t, cluster, node, 'default')))
  const { client, events } = clients[3]!
  const empty = await historyOf(client)
  await append(client, 3)
  for (const includes of [empty, await historyOf(client)])
    for (const { client } of clients) await t.resolves(historyOf(client, includes))
  const { seen, errors, reach } = await startReaders(client, 3)
  let position = 0
  const onPosition = (next: number) => (position = next)
  const idle = failure(collect(events.stream({ criteria: [{ types: ['Never'] }], onPosition })))
  const { leader } = (await cluster.contexts('d')).find(({ context }) => context === 'default')!
  await cluster.kill(leader!)
  await append(client, 2)
  await reach(5)
  await until('the position is reported through the messaging-only node', () => position === 5)
  t.strictSame(seen.slice(0, 2), [range(5), range(5)])
  await cluster.start(leader!)
  await cluster.settled('d')
  await cluster.succeed('d', 'purge-events', '--yes')
  t.match([...(await errors), await idle], [REPLACED, REPLACED, REPLACED, REPLACED])
})
