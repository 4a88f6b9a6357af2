import { javaApplication } from '../../test/compat/support/cluster-application.js'
import { ClientProgram } from '../../test/support/client-program.js'
import type { ClusterProcesses } from '../../test/support/cluster-processes.js'
import { EventClient } from '../../test/support/event-client.js'
import { javaProject } from '../../test/support/java-project.js'
import { median, targetText } from './stats.js'
import { INITIAL_NODES, startInitialNode, threeNodes } from './three-nodes.js'

/** The application's two clients. One handles commands and appends events, and the other sends the commands. */
const CLIENTS = ['aggregates', 'calling']
const WATCH_MS = 8_000
const DEADLINE_MS = 60_000
const PAUSE_MS_MAX = 3_000

export interface JavaClientsResult {
  /** For each kill, the longest time without a new event. */
  readonly pausesMs: readonly number[]
}

/** Kills the node that an Axon Framework application is connected to, and measures how long its commands append no events. */
export async function javaClients(rounds: number): Promise<JavaClientsResult> {
  const classPath = await javaProject('framework')
  const nodes = await threeNodes()
  const application = new ClientProgram(
    javaApplication(
      classPath,
      INITIAL_NODES.map(name => nodes.server(name).address)
    )
  )
  const pausesMs: number[] = []
  try {
    await application.printed('ready', 1, 60_000)
    for (let round = 0; round < rounds; round++) {
      const name = await nodeOf(nodes, CLIENTS[round % CLIENTS.length]!)
      const other = INITIAL_NODES.find(one => one !== name)!
      pausesMs.push(await longestPause(nodes.server(other).address, () => nodes.kill(name)))
      await startInitialNode(nodes, name)
      await nodes.settled(name)
    }
  } finally {
    application.kill()
    await nodes.remove()
  }
  return { pausesMs }
}

export function* javaClientsLines({ pausesMs }: JavaClientsResult): Iterable<string> {
  const most = Math.max(...pausesMs)
  yield `kill -9 of a node with Axon Framework clients, time to their next event: median ${median(pausesMs).toFixed(0)} ms, at most ${most.toFixed(0)} (${pausesMs.length} rounds)`
  yield `  ${targetText(most <= PAUSE_MS_MAX, `all within ${PAUSE_MS_MAX} ms`)}`
}

async function nodeOf(nodes: ClusterProcesses, client: string): Promise<string> {
  for (const name of INITIAL_NODES) if ((await nodes.clients(name)).includes(client)) return name
  throw new Error(`${client} is not connected to any node`)
}

/** Returns the longest gap between events after `begin`. It keeps watching after the first event, which may have been sent earlier. */
async function longestPause(address: string, begin: () => Promise<void>): Promise<number> {
  const client = new EventClient(address)
  let last = await client.lastToken()
  let newMs = performance.now()
  let longestMs = 0
  const endMs = newMs + WATCH_MS
  await begin()
  while (performance.now() < endMs || longestMs < performance.now() - newMs) {
    if (performance.now() > endMs + DEADLINE_MS) throw new Error('appends did not resume')
    await new Promise(resolve => setTimeout(resolve, 5))
    const token = await client.lastToken().catch(() => last)
    if (token === last) continue
    longestMs = Math.max(longestMs, performance.now() - newMs)
    newMs = performance.now()
    last = token
  }
  client.close()
  return longestMs
}
