import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { BytesClient } from '../../test/support/bytes-client.js'
import { runMyelin } from '../../test/support/cluster-processes.js'
import { ServerProcess } from '../../test/support/server-process.js'
import { measure, residentMegabytes } from '../measure.js'
import { cpuMicros } from '../raft/process-cpu.js'
import { Appender } from '../scenarios/append.js'
import { compare, microsEach, type Operation, wallMicros } from './compare.js'
import { fillClassic, MyelinStore } from './myelin-store.js'
import { RARE_EVERY, STRETCH, TaggedClient } from './tagged-client.js'
import { UmaStore } from './uma-store.js'

const { values } = parseArgs({
  options: {
    events: { type: 'string', default: '10000000' },
    rounds: { type: 'string', default: '9' },
    only: { type: 'string', default: 'appends,size,checks,names,bytes' },
    umadb: { type: 'string' }
  }
})
const rounds = Number(values.rounds)
const server = await ServerProcess.start()
const serverMicros = () => cpuMicros([server.pid])
const clients = [new BytesClient(server.address)]
try {
  if (values.umadb !== undefined) await compareWithUmaDb(values.umadb)
  else {
    const small = await filled('small', STRETCH)
    for (const [name, run] of Object.entries({ appends, size, checks, names, bytes }))
      if (values.only.split(',').includes(name)) await run(small)
  }
} finally {
  for (const client of clients) client.close()
  await server.stop()
  await server.remove()
}

async function appends(small: TaggedClient): Promise<void> {
  const classic = Array.from({ length: 64 }, () => new Appender(clients[0]!, 1))
  const plain = () => small.append()
  const others = () => Array.from({ length: 19 }, () => ({ tags: [`course=${randomUUID()}`] }))
  for (const inFlight of [64, 1])
    await compareOperations(
      'conditional vs. classic append',
      [plain, worker => classic[worker]!.append()],
      inFlight
    )
  await compareOperations('20 criteria vs. one', [() => small.append(others()), plain])
  await compareOperations('frequent vs. rare tag', [() => small.append([{ tags: ['tenant=acme'] }]), plain])
}

async function size(small: TaggedClient): Promise<void> {
  const large = await filled('large', Math.ceil(Number(values.events) / STRETCH) * STRETCH)
  console.log(`after filling: ${residentMegabytes(server.pid).toFixed(0)} MB`)
  await compareOperations('append, large vs. small context', [() => large.append(), () => small.append()], 64)
  const sources = [() => large.sourceCourse(), () => small.sourceCourse()]
  await compareOperations('source 20 events, large vs. small context', sources)
  await compareOperations('the same in wall-clock time', sources, 1, wallMicros)
  const before = diskBytes('read')
  for (let i = 0; i < 1000; i++) await large.sourceCourse()
  console.log(
    `disk reads per source call in the large context: ${Math.round((diskBytes('read') - before) / 1000)} bytes`
  )
}

/** Measures append latency during slow condition checks. No event has both `half` tags, so each check scans all events. */
async function checks(small: TaggedClient): Promise<void> {
  const load = { inFlight: 1, seconds: 2, warmUpSeconds: 0.1, serverPid: undefined }
  const p99Micros = async (longChecks: number) => {
    let isWalking = true
    const walks = Array.from({ length: longChecks }, async () => {
      while (isWalking) await small.append([{ tags: ['half=0', 'half=1'] }], -1)
    })
    const { p99Ms } = await measure('', '', load, () => small.append())
    isWalking = false
    await Promise.all(walks)
    return p99Ms! * 1000
  }
  await compare(
    'append p99, with vs. without slow condition checks',
    [() => p99Micros(2), () => p99Micros(0)],
    rounds
  )
}

async function names(small: TaggedClient): Promise<void> {
  const reads = [
    () => small.source({ names: ['Rare'] }, STRETCH / RARE_EVERY),
    () => small.source({}, small.head)
  ]
  const sides = reads.map(read => () => microsEach(wallMicros, read, { count: 1 }))
  await compare('time to source up to the head, rare name vs. all events', sides, 1)
}

/** Measures the bytes written per event to the journal, event files, index and state. Both kinds of event have the same payload. */
async function bytes(): Promise<void> {
  const events = 5 * STRETCH
  const bytesEach = async (write: () => Promise<unknown>) => {
    const before = diskBytes('write')
    await write()
    return Math.round((diskBytes('write') - before) / events)
  }
  const tagged = await bytesEach(() => filled('bytes', events))
  const classic = await bytesEach(() => fillClassic(clients[0]!, events))
  console.log(
    `bytes written, tagged vs. classic event: ${tagged} / ${classic}, ratio ${(tagged / classic).toFixed(3)}`
  )
}

async function compareWithUmaDb(program: string): Promise<void> {
  const uma = await UmaStore.start(program)
  try {
    const both = [await filled('beside', 2 * STRETCH), new TaggedClient(uma)]
    await both[1]!.fill(2 * STRETCH)
    for (const inFlight of [1, 64])
      await compareOperations(
        'time per append, Myelin vs. UmaDB',
        both.map(side => () => side.append()),
        inFlight,
        wallMicros
      )
    await compareOperations(
      'time to source 20 events, Myelin vs. UmaDB',
      both.map(side => () => side.sourceCourse()),
      1,
      wallMicros
    )
  } finally {
    await uma.stop()
  }
}

async function filled(context: string, events: number): Promise<TaggedClient> {
  await runMyelin(['register-context', '-c', context, '--dcb', '-S', server.url])
  const connection = new BytesClient(server.address, context)
  clients.push(connection)
  const client = new TaggedClient(new MyelinStore(connection))
  await client.fill(events)
  return client
}

function compareOperations(
  name: string,
  operations: readonly Operation[],
  inFlight = 1,
  readMicros = serverMicros
): Promise<void> {
  const load = { count: inFlight === 1 ? 600 : 3000, inFlight }
  const sides = operations.map(operation => () => microsEach(readMicros, operation, load))
  return compare(`${name}, ${inFlight} in flight`, sides, rounds)
}

function diskBytes(kind: 'read' | 'write'): number {
  return Number(readFileSync(`/proc/${server.pid}/io`, 'utf8').match(`\n${kind}_bytes: (\\d+)`)![1])
}
