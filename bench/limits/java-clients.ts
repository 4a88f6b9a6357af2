import { javaApplication } from '../../test/compat/support/cluster-application.js'
import { missingProgram } from '../../test/support/client-checks.js'
import { ClientProgram } from '../../test/support/client-program.js'
import { EventClient } from '../../test/support/event-client.js'
import { javaProject } from '../../test/support/java-project.js'
import { valuesOf } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { type Myelin, withMyelin } from '../systems/myelin.js'

/** The application's two clients. One handles commands and appends events, and the other sends the commands. */
const CLIENTS = ['aggregates', 'calling']
const WATCH_MS = 8_000
const DEADLINE_MS = 60_000
const PAUSE_MS_MAX = 3_000

/** Kills the node that an Axon Framework application is connected to, and measures how long its commands append no events. */
export async function javaClients(run: Run): Promise<void> {
  const missing = missingProgram('java', 'mvn')
  if (missing !== undefined) return console.log(`skipped: ${missing}`)
  const classPath = await javaProject('framework')
  await withMyelin({ nodes: 3, contexts: ['default'], classicPrefix: 'default' }, async myelin => {
    const addresses = myelin.nodes.map((_, node) => myelin.server(node).address)
    const application = new ClientProgram(javaApplication(classPath, addresses))
    let round = 0
    const measure = async () => {
      const node = await nodeOf(myelin, CLIENTS[round++ % CLIENTS.length]!)
      const elapsedMs = await longestPause(addresses.at(node - 1)!, () =>
        myelin.cluster.kill(myelin.nodes[node]!)
      )
      await myelin.startNode(node)
      await myelin.settle()
      return { elapsedMs }
    }
    try {
      await application.printed('ready', 1, DEADLINE_MS)
      const subjects = [{ name: 'Axon Framework', measure }]
      const [pauses] = await run.compare('kill -9 of its node, to its next event', subjects, {
        rounds: 10,
        warmUpSeconds: 0
      })
      run.atMost('longest pause in ms', Math.max(...valuesOf(pauses!, 'elapsedMs')), PAUSE_MS_MAX)
    } finally {
      application.kill()
    }
  })
}

async function nodeOf({ cluster, nodes }: Myelin, client: string): Promise<number> {
  for (const [node, name] of nodes.entries()) if ((await cluster.clients(name)).includes(client)) return node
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
