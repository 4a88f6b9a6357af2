import { readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { runMyelin } from '../../support/command-line.js'
import { EventClient } from '../../support/event-client.js'
import { becomes } from '../../support/retry.js'
import { until } from '../../support/until.js'

const [FIRST, SECOND, THIRD] = ['node-1', 'node-2', 'node-3'] as const
const OTHERS = [SECOND, THIRD]
const NAMES = [FIRST, ...OTHERS]

// The tests share one cluster with three events. Until the split brain, each leaves it complete. The last test needs that split.
const nodes = new ClusterProcesses()
t.teardown(() => nodes.remove())
const autocluster = await nodes.autocluster(FIRST)
await nodes.form(NAMES)
await append(FIRST, 'first', 3)

t.test('a first node that has lost only its journal keeps its events, and rejoins', async t => {
  const events = join(nodes.directory(FIRST), 'data/default')
  const sizes = () => readdirSync(events).map(name => [name, statSync(join(events, name)).size] as const)
  await until('the events are written', () =>
    sizes().some(([name, size]) => name.endsWith('.events') && size > 0)
  )
  await outage(['data/_journal'])
  const before = sizes()
  await (await start(FIRST)).waitFor(/journal was lost/, 30_000)
  t.same(sizes(), before, 'the files are untouched while they may be the last copy')
  await Promise.all(OTHERS.map(name => start(name)))
  await untilRejoined(t)
})

t.test(
  'an empty first node abandons a provisional bootstrap that has stored nothing, even after a restart',
  async t => {
    await outage(['data'])
    await start(FIRST)
    await nodes.settled(FIRST)
    await nodes.kill(FIRST)
    await start(FIRST)
    await Promise.all(OTHERS.map(name => start(name)))
    await untilRejoined(t)
  }
)

t.test('with a list of peers, an empty first node does not bootstrap while they are down', async t => {
  await outage(['data'])
  await start(FIRST, await peers(NAMES))
  await untilStatus(FIRST, /will not bootstrap a cluster until .* peers localhost:\d+, localhost:\d+ \(/)
  await Promise.all(OTHERS.map(name => start(name)))
  await untilRejoined(t)
})

t.test('a first node that still has event files does not bootstrap', async t => {
  await outage(['data/state', 'data/_journal'])
  await start(FIRST)
  await untilStatus(FIRST, /has event files of context default/)
  await Promise.all(OTHERS.map(name => start(name)))
  await untilRejoined(t)
  await until('the old files are purged', async () =>
    /is empty/.test((await nodes.run(FIRST, 'quarantine', 'list')).output)
  )
})

t.test(
  'after a split brain, both clusters report it, and the new one rejects appends until an operator confirms it',
  async t => {
    await outage(['data'])
    await start(FIRST)
    await nodes.settled(FIRST)
    await append(FIRST, 'second', 1)
    await Promise.all(OTHERS.map(name => start(name)))
    for (const name of [FIRST, SECOND]) await untilStatus(name, /Split brain/)
    t.equal((await nodes.run(SECOND, 'status')).exitCode, 2)
    await t.rejects(append(FIRST, 'refused', 1), /bootstrapped a second cluster/)
    await nodes.settled(SECOND)
    await append(SECOND, 'later', 1)

    const { errors } = await nodes.run(THIRD, 'cluster')
    const printed = /^Split brain.*: myelin (unregister-node .*)$/m.exec(errors)![1]!
    await nodes.kill(FIRST)
    t.equal((await runMyelin(printed.split(' '))).exitCode, 0)
    await until(
      'the original cluster has removed the node',
      async () => (await nodes.run(SECOND, 'cluster')).errors === ''
    )
    await start(FIRST)
    await t.rejects(
      append(FIRST, 'refused', 1),
      /bootstrapped a second cluster/,
      'appends are still rejected after a restart'
    )
    const id = /continue-alone=([\w-]+)/.exec((await nodes.run(FIRST, 'cluster')).errors)![1]!
    await nodes.kill(FIRST)
    await start(FIRST, { 'myelin.cluster.continue-alone': id })
    await nodes.settled(FIRST)
    await append(FIRST, 'accepted', 1)
    t.strictSame([await lastToken(FIRST), await lastToken(SECOND)], [1, 3])
  }
)

t.test('an empty node joins through one of its peers while the first node is down', async t => {
  await nodes.kill(FIRST)
  await start('node-4', await peers(OTHERS))
  await t.resolves(
    until('it is a member', async () => /node-4/.test((await nodes.run(SECOND, 'cluster')).output))
  )
})

/** Kills all nodes, and deletes these directories on the first node. */
async function outage(lost: readonly string[]): Promise<void> {
  await Promise.all(NAMES.map(name => nodes.kill(name)))
  for (const directory of lost) rmSync(join(nodes.directory(FIRST), directory), { recursive: true })
}

function start(name: string, properties = {}) {
  return nodes.start(name, { properties: { ...autocluster, ...properties } })
}

async function peers(names: readonly string[]) {
  const ports = await Promise.all(names.map(name => nodes.ports(name)))
  return { 'myelin.autocluster.peers': ports.map(({ internal }) => `localhost:${internal}`).join() }
}

function append(name: string, aggregate: string, count: number) {
  const client = new EventClient(nodes.server(name).address)
  return client.append(aggregate, 0, count).finally(() => client.close())
}

function lastToken(name: string): Promise<number> {
  const client = new EventClient(nodes.server(name).address)
  return client.lastToken().finally(() => client.close())
}

function untilStatus(name: string, text: RegExp): Promise<void> {
  return until(`${name} reports ${text}`, async () => text.test((await nodes.run(name, 'cluster')).errors))
}

async function untilRejoined(t: Test): Promise<void> {
  await t.resolves(becomes('the first node has the events', () => lastToken(FIRST), 2))
  await until('the cluster is healthy', async () => (await nodes.run(FIRST, 'status')).exitCode === 0)
  await nodes.formed(NAMES)
}
