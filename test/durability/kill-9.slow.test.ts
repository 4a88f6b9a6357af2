import t from 'tap'
import { ServerProcess } from '../support/server-process.js'
import { KillLoad } from './kill-load.js'

const ROUNDS = process.env.CI_FULL === '1' ? 100 : 6
const CONTEXTS = ['default', 'second', 'third']
const WRITERS = 4

/** Small files and frequent checkpoints, so that kills hit every step of a file rollover and of a checkpoint. */
const PROPERTIES = {
  'axoniq.axonserver.event.segment-size': '16KB',
  'myelin.journal.segment-size': '64KB',
  'myelin.checkpoint.interval': '20ms'
}

t.test(
  `acknowledged events survive ${ROUNDS} kills under load, exactly once and in order`,
  { timeout: 1_200_000 },
  async t => {
    const loads = CONTEXTS.map(context => new KillLoad(context, WRITERS))
    let server = await ServerProcess.start({ properties: PROPERTIES })
    t.teardown(() => server.remove())
    t.teardown(() => server.stop('SIGKILL'))
    for (const context of CONTEXTS.slice(1)) await createContext(server, context)
    const stored = () => loads.reduce((sum, load) => sum + load.stored, 0)
    // A busy machine needs more rounds to store enough events.
    for (let round = 1; round <= (stored() > ROUNDS * 20 ? ROUNDS : 3 * ROUNDS); round++) {
      const running = loads.map(load => load.run(server.address))
      await new Promise(resolve => setTimeout(resolve, 50 + Math.random() * 400))
      await server.stop('SIGKILL')
      await Promise.all(running)
      server = await ServerProcess.start({ directory: server.directory, properties: PROPERTIES })
      for (const load of loads) {
        const problem = await load.verify(server.address)
        if (problem !== undefined) return t.fail(`round ${round}, ${load.context}: ${problem}`)
      }
    }
    t.ok(stored() > ROUNDS * 20, `${stored()} events over at least ${ROUNDS} kills`)
  }
)

async function createContext(server: ServerProcess, context: string): Promise<void> {
  const created = await fetch(`${server.url}/v1/context`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ context })
  })
  if (created.status !== 202) throw new Error(`${created.status} ${await created.text()}`)
}
