import { createHash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { TransformationState } from '../../../src/wire/generated/event.js'
import { eventWithToken, readEmbeddedMessage, scanEvent, wrapMessage } from '../../../src/wire/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { filesWith } from '../../support/files-with.js'
import { becomes } from '../../support/retry.js'
import { TransformationClient } from '../../support/transformation-client.js'
import { until } from '../../support/until.js'
import { autocluster, NODES, waitUntilFormed } from '../../upgrade/last-release.js'

const IS_FULL = process.env.CI_FULL === '1'
const EVENTS = IS_FULL ? 2_000_000 : 10_000
const CHANGES = EVENTS / 10
const EVENTS_PER_AGGREGATE = 250
const DEADLINE_MS = IS_FULL ? 900_000 : 120_000
const SECRET = 'Qx7#Zk9!Wv3'
const [FIRST, SECOND, THIRD] = NODES

function eventAt(token: number, isReplaced: boolean): Buffer {
  const text = token % 10 !== 0 ? 'nothing personal' : isReplaced ? '*'.repeat(token % 23) : SECRET
  return event(`a${Math.floor(token / EVENTS_PER_AGGREGATE)}`, token % EVENTS_PER_AGGREGATE, 1000, text)
}

function* replacements(from: number) {
  for (let sequence = from; sequence < CHANGES; sequence++)
    yield { sequence, token: sequence * 10, event: eventAt(sequence * 10, true) }
}

/** Retries a step that may hit a dead node or an election, until it succeeds with a result other than false. */
async function retry(what: string, step: () => Promise<unknown>): Promise<void> {
  let cause: unknown
  const attempt = () =>
    step().then(
      result => result !== false,
      error => {
        cause = error
        return false
      }
    )
  await until(what, attempt, DEADLINE_MS).catch(error => Promise.reject(new Error(`${error}; ${cause}`)))
}

t.test(
  'every tenth event is replaced under load while each node is killed',
  { timeout: 4 * DEADLINE_MS },
  async t => {
    const nodes = new ClusterProcesses({
      'axoniq.axonserver.event.segment-size': IS_FULL ? '4MB' : '16KB',
      'myelin.journal.segment-size': IS_FULL ? '16MB' : '1MB'
    })
    t.teardown(() => nodes.remove())
    const properties = autocluster((await nodes.ports(FIRST)).internal)
    await Promise.all(NODES.map(name => nodes.start(name, { properties })))
    await waitUntilFormed(nodes)
    const clients = NODES.map(name => new TransformationClient(nodes.server(name).address))
    const writers = NODES.map(name => new EventClient(nodes.server(name).address))
    t.teardown(() => [...clients, ...writers].map(each => each.close()))
    const client = clients[0]!
    const crash = async (...names: string[]) => {
      await Promise.all(names.map(name => nodes.kill(name)))
      await Promise.all(names.map(name => nodes.start(name)))
    }
    await retry('the events are stored', async () => {
      for (let next = (await writers[0]!.lastToken()) + 1; next < EVENTS; next += EVENTS_PER_AGGREGATE)
        await writers[0]!.appendEncoded(
          Array.from({ length: EVENTS_PER_AGGREGATE }, (_, i) => eventAt(next + i, false))
        )
    })
    t.not(
      filesWith(nodes.server(FIRST).directory, SECRET).length +
        filesWith(nodes.server(SECOND).directory, SECRET).length,
      0
    )
    const stopLoad = startLoad(clients, writers)
    t.teardown(stopLoad)

    let id = ''
    await retry('the transformation has started', async () => {
      id = (await client.newest())?.transformationId?.id ?? (await client.start('every tenth'))
    })
    const leader = (await nodes.contexts(FIRST)).find(({ context }) => context === 'default')?.leader ?? FIRST
    await Promise.all([
      retry('all changes are stored', async () =>
        client.replace(id, replacements((await client.newest())!.sequence + 1))
      ),
      retry('some changes are stored', async () => (await client.newest())!.sequence >= 0).then(() =>
        crash(leader)
      )
    ])
    const isApplied = async (each: TransformationClient) =>
      (await each.newest())!.state === TransformationState.APPLIED
    await Promise.all([
      retry(
        'the transformation is being applied',
        async () =>
          (await client.newest())!.state !== TransformationState.ACTIVE || client.apply(id, CHANGES - 1)
      ),
      ...NODES.map(async (name, i) => {
        // A node that is far behind receives the finished files and rewrites none itself.
        await retry(
          `${name} is rewriting`,
          async () => nodes.server(name).output.includes('rewrote an event segment') || isApplied(clients[i]!)
        )
        await crash(name)
      })
    ])
    await retry('the transformation is applied', () => isApplied(client))
    const { confirmed, wrongReads } = await stopLoad()
    t.same(wrongReads, [], 'every read returned either the old or the new version of each event')

    let count = 0
    await retry('the last token is known', async () => {
      count = (await writers[0]!.lastToken()) + 1
    })
    const replicas: Awaited<ReturnType<typeof readAll>>[] = []
    for (const each of clients)
      await retry('all events are read', async () => replicas.push(await readAll(each, count, confirmed)))
    t.same(
      replicas,
      NODES.map(() => ({ wrong: 0, missing: [], digest: replicas[0]!.digest })),
      'all nodes serve the same transformed bytes'
    )

    await retry('compaction has started', () => client.call('Compact'))
    await crash(THIRD)
    for (const name of NODES) {
      const { url, directory } = nodes.server(name)
      await retry(`${name} has erased the old content`, async () =>
        /^myelin_transformation_old_content\{.*\} 0/m.test(
          await (await fetch(`${url}/actuator/prometheus`)).text()
        )
      )
      // RocksDB deletes compacted files in a background thread.
      await becomes(`no file of ${name} holds an old payload`, () => filesWith(directory, SECRET), [])
    }
  }
)

/** Starts appending and reading old aggregates, using the nodes round-robin. Returns a function that stops the load. */
function startLoad(clients: readonly TransformationClient[], writers: readonly EventClient[]) {
  const seen = { confirmed: [] as string[], wrongReads: [] as string[] }
  let isStopped = false
  const round = async (n: number) => {
    await writers[n % writers.length]!.append(`load-${n}`, 0, 1)
    seen.confirmed.push(`load-${n}`)
    const aggregate = (n * 37) % (EVENTS / EVENTS_PER_AGGREGATE)
    const request = wrapMessage(1, Buffer.from(`a${aggregate}`))
    const events = await clients[n % clients.length]!.call('ListAggregateEvents', [request], 'EventStore')
    const isRight = (read: Buffer, i: number) =>
      [false, true].some(isNew => read.equals(eventAt(aggregate * EVENTS_PER_AGGREGATE + i, isNew)))
    if (events.length !== EVENTS_PER_AGGREGATE || !events.every(isRight))
      seen.wrongReads.push(`a${aggregate}`)
  }
  const work = async () => {
    for (let n = 0; !isStopped; n++) {
      await round(n).catch(error => /damaged|corrupt/.test(error) && seen.wrongReads.push(String(error)))
      await setTimeout(20)
    }
    return seen
  }
  const working = work()
  return () => {
    isStopped = true
    return working
  }
}

async function readAll(client: TransformationClient, count: number, confirmed: readonly string[]) {
  const hash = createHash('sha256')
  const missing = new Set(confirmed)
  let wrong = 0
  // A node that has just started may not know the leader yet, and would then serve stale data.
  await client.newest()
  await client.read(count, (message, token) => {
    hash.update(message)
    if (token >= EVENTS) missing.delete(scanEvent(readEmbeddedMessage(message, 2)!).aggregateIdentifier)
    else if (!message.equals(eventWithToken(token, eventAt(token, true)))) wrong++
  })
  return { wrong, missing: [...missing], digest: hash.digest('hex') }
}
