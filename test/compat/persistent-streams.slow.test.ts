import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { EventClient, testEvent } from '../support/event-client.js'
import { javaProject } from '../support/java-project.js'
import { listedSegments } from '../support/stream-client.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { autocluster, NODES, waitUntilFormed } from '../upgrade/last-release.js'
import { javaApplication } from './support/cluster-application.js'

const AGGREGATES = Array.from({ length: 16 }, (_, i) => `order-${i}`)
/** The framework waits up to a minute before it reopens a stream. */
const DEADLINE_MS = 150_000
const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 540_000 }

t.test(
  'two Axon Framework 4 processes handle every event in order across kills, a resize and a reset',
  options,
  async t => {
    const classPath = await javaProject('framework')
    const file = join(testDirectory(t, { handled: '' }), 'handled')
    const nodes = new ClusterProcesses({ 'axoniq.axonserver.streams.segment-close-seconds': '2' })
    t.teardown(() => nodes.remove())
    const properties = autocluster((await nodes.ports(NODES[0])).internal)
    await Promise.all(NODES.map(name => nodes.start(name, { properties })))
    await waitUntilFormed(nodes)
    const addresses = NODES.map(name => nodes.server(name).address)
    const writer = startWriter(addresses)
    t.teardown(() => writer.stop())
    let queriedNode: string = NODES[0]
    const start = (clientId: string) => {
      const program = new ClientProgram([
        ...javaApplication(classPath, addresses, 'StreamMain'),
        clientId,
        file
      ])
      t.teardown(() => program.kill())
      return program
    }
    /** Waits until exactly these clients own the segments and have acknowledged events appended after this call. */
    const waitForProgress = async (step: string, owners: string, count = 4) => {
      const token = (writer.rounds + 2) * AGGREGATES.length
      const hasAdvanced = async () => {
        const segments = await listedSegments(nodes.server(queriedNode).url)
        const found = [...new Set(segments.map(({ clientId }) => clientId))].sort().join()
        return (
          found === owners && segments.length === count && segments.every(({ position }) => position > token)
        )
      }
      await until(`the stream makes progress after ${step}`, hasAdvanced, DEADLINE_MS)
      t.comment(`after ${step}: ${JSON.stringify(handledIn(file, 'REGULAR').counts)}`)
    }

    const [first, second] = [start('a'), start('b')]
    await waitForProgress('startup', 'a,b')
    second.kill()
    await waitForProgress('killing a process', 'a')
    start('c')
    await waitForProgress('starting another process', 'a,c')
    const leader =
      (await nodes.contexts(queriedNode)).find(({ context }) => context === 'default')?.leader ?? queriedNode
    await nodes.kill(leader)
    queriedNode = NODES.find(name => name !== leader)!
    await waitForProgress('killing the leader', 'a,c')
    const acknowledgedRounds = writer.rounds
    first.send('resize')
    await waitForProgress('the resize', 'a,c', 8)
    t.equal(handledIn(file, 'REPLAY').counts.events, 0)
    first.send('reset')
    await first.printed('reset done', 1, DEADLINE_MS)
    await waitForProgress('the reset', 'a,c', 8)

    const { rounds } = writer
    await until('every event is handled', () => handledIn(file, 'REGULAR').rounds >= rounds, DEADLINE_MS)
    t.equal(handledIn(file, 'REGULAR').counts.early, 0, 'no event arrived before its predecessor')
    t.equal(handledIn(file, 'REPLAY').counts.early, 0, 'no replayed event arrived before its predecessor')
    t.ok(handledIn(file, 'REPLAY').rounds >= acknowledgedRounds, 'all acknowledged events were replayed')
  }
)

/**
 * Summarizes the handled events in the file. `rounds` is the number of events handled for every aggregate. A repeat is an event that was
 * redelivered because its acknowledgement was lost.
 */
function handledIn(file: string, expectedStatus: 'REGULAR' | 'REPLAY') {
  const next = new Map(AGGREGATES.map(aggregate => [aggregate, 0]))
  const counts = { events: 0, repeats: 0, early: 0 }
  for (const line of readFileSync(file, 'utf8').split('\n')) {
    const [aggregate, sequence, status] = line.split(' ')
    if (status !== expectedStatus) continue
    const expected = next.get(aggregate!)!
    counts.events++
    if (Number(sequence) < expected) counts.repeats++
    if (Number(sequence) > expected) counts.early++
    next.set(aggregate!, Math.max(expected, Number(sequence) + 1))
  }
  return { rounds: Math.min(...next.values()), counts }
}

/** Starts a writer that appends one event to every aggregate per round, using the nodes round-robin. */
function startWriter(addresses: readonly string[]) {
  const clients = addresses.map(address => new EventClient(address))
  let isStopped = false
  const writer = {
    rounds: 0,
    stop: () => {
      isStopped = true
    }
  }
  const work = async () => {
    for (let i = 0; !isStopped; i++) {
      const client = clients[i % clients.length]!
      try {
        writer.rounds = ((await client.lastToken()) + 1) / AGGREGATES.length
        await client.appendEncoded(AGGREGATES.map(aggregate => testEvent(aggregate, writer.rounds)))
      } catch {
        // The next round determines whether this append was stored.
      }
      await setTimeout(100)
    }
    for (const client of clients) client.close()
  }
  void work()
  return writer
}
