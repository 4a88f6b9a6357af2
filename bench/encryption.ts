/**
 * Measures what the plugin `encryption` costs. One server has a context with the plugin and one without it. They take turns, and each ratio
 * is the median over the rounds. Every event has two encrypted fields.
 */
import { randomBytes, randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Client, connect } from '../src/client/entry.js'
import { allSettled, runMyelin } from '../test/support/cluster-processes.js'
import { ServerProcess } from '../test/support/server-process.js'
import { measure, median } from './measure.js'

const STREAMED_EVENTS = 10_000
const SUBJECTS = 1000
const CONTEXTS = ['plain', 'encrypted']
const FIELDS = 'fields=Registered:$.id:$.email,Registered:$.id:$.address'

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '9' }, seconds: { type: 'string', default: '0.5' } }
})
const server = await ServerProcess.start({
  properties: { 'myelin.plugins': '+encryption', 'axoniq.axonserver.name': 'node' }
})
const clients: Client[] = []
try {
  mkdirSync(join(server.directory, 'secrets'))
  writeFileSync(join(server.directory, 'secrets', 'master'), randomBytes(32).toString('base64'))
  for (const context of CONTEXTS) await run('register-context', '-c', context, '-n', 'node')
  await allSettled(server.url)
  await run('configure-plugin', '-p', 'encryption', '-c', 'encrypted', '-prop', 'key=secret:master', FIELDS)
  await run('activate-plugin', '-p', 'encryption', '-c', 'encrypted')
  for (const context of CONTEXTS) {
    const client = await connect({ servers: [server.address], context })
    clients.push(client)
    for (let sequence = 0; sequence < STREAMED_EVENTS / SUBJECTS; sequence++)
      await client.events.append(
        Array.from({ length: SUBJECTS }, (_, i) => newEvent(`subject-${i}`, `subject-${i}`, sequence))
      )
  }
  console.log(
    '| operation | in flight | plain per second | encrypted per second | ratio |\n|---|---|---|---|---|'
  )
  for (const inFlight of [1, 64]) {
    await compare('append, known subject', inFlight, ({ events }) =>
      events.append([newEvent(knownSubject())])
    )
    await compare('append, new subject', inFlight, ({ events }) => events.append([newEvent(randomUUID())]))
    await compare('read an aggregate of 10 events', inFlight, async ({ events }) => {
      for await (const _ of events.aggregate(knownSubject()));
    })
  }
  const stream = async ({ events }: Client) => {
    for await (const { position } of events.stream()) if (position === STREAMED_EVENTS - 1) break
  }
  await compare('stream events', 1, stream, STREAMED_EVENTS)
} finally {
  await Promise.all(clients.map(client => client.close()))
  await server.remove()
}

async function run(...args: string[]): Promise<void> {
  const { exitCode, errors } = await runMyelin([...args, '-S', server.url])
  if (exitCode !== 0) throw new Error(errors)
}

async function compare(
  name: string,
  inFlight: number,
  operation: (client: Client) => Promise<unknown>,
  items = 1
) {
  const [plain, encrypted] = [[], []] as [number[], number[]]
  for (let round = 0; round < Number(values.rounds); round++) {
    const load = {
      inFlight,
      seconds: Number(values.seconds),
      warmUpSeconds: round === 0 ? 1 : 0,
      serverPid: undefined
    }
    for (const i of round % 2 === 0 ? [0, 1] : [1, 0]) {
      const { perSecond } = await measure(name, '', load, async () => void (await operation(clients[i]!)))
      const rates = i === 0 ? plain : encrypted
      rates.push(perSecond * items)
    }
  }
  const ratio = median(encrypted.map((rate, round) => rate / plain[round]!))
  const rates = [plain, encrypted].map(all => Math.round(median(all)))
  console.log(`| ${[name, inFlight, ...rates, ratio.toFixed(2)].join(' | ')} |`)
}

function knownSubject(): string {
  return `subject-${Math.floor(Math.random() * SUBJECTS)}`
}

function newEvent(id: string, aggregateId: string = randomUUID(), sequence = 0) {
  const data = {
    id,
    email: 'ada@example.com',
    address: { street: '1 Main Street', city: 'London' },
    note: 'x'.repeat(200)
  }
  return { type: 'Registered', data, aggregate: { type: 'Customer', id: aggregateId, sequence } }
}
