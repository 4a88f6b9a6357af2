import { randomUUID } from 'node:crypto'
import { parseArgs } from 'node:util'
import { runMyelin } from '../../test/support/cluster-processes.js'
import { ServerProcess } from '../../test/support/server-process.js'
import { BytesClient } from '../client.js'
import { measure, residentMegabytes } from '../measure.js'
import { median } from '../raft/figures.js'
import { cpuMicros } from '../raft/process-cpu.js'
import { Appender } from '../scenarios/append.js'
import { RARE_EVERY, STRETCH, TaggedClient } from './tagged-client.js'

type Operation = (worker: number) => Promise<void>

const { values } = parseArgs({
  options: { events: { type: 'string', default: '10000000' }, rounds: { type: 'string', default: '9' } }
})
const largeEvents = Math.ceil(Number(values.events) / STRETCH) * STRETCH
const server = await ServerProcess.start()
const clients = ['default', 'small', 'large'].map(context => new BytesClient(server.address, context))
try {
  for (const name of ['small', 'large'])
    await runMyelin(['register-context', '-c', name, '--dcb', '-S', server.url])
  await compareAll(new TaggedClient(clients[1]!), new TaggedClient(clients[2]!))
} finally {
  for (const client of clients) client.close()
  await server.stop()
  server.remove()
}

async function compareAll(small: TaggedClient, large: TaggedClient): Promise<void> {
  await small.fill(STRETCH)
  const fillMicros = await serverMicros(() => large.fill(largeEvents), 1, 1)
  console.log(
    `filling: ${(fillMicros / largeEvents).toFixed(1)} us an event, ${residentMegabytes(server.pid).toFixed(0)} MB`
  )
  const all = await serverMicros(() => small.source({}, STRETCH), 1, 1)
  const rare = await serverMicros(() => small.source({ names: ['Rare'] }, STRETCH / RARE_EVERY), 100, 1)
  print('read a rare name, to everything', rare, all)
  const classic = Array.from({ length: 64 }, () => new Appender(clients[0]!, 1))
  const plain = () => small.append()
  const others = () => Array.from({ length: 19 }, () => ({ tags: [`course=${randomUUID()}`] }))
  await compare(
    'conditional to classic append, 64 in flight',
    [plain, worker => classic[worker]!.append()],
    64
  )
  await compare('conditional to classic append, 1 in flight', [plain, () => classic[0]!.append()], 1)
  await compare('20 alternatives to one', [() => small.append(others()), plain], 1)
  await compare('frequent to rare tag', [() => small.append([{ tags: ['tenant=acme'] }]), plain], 1)
  await compare('append, large to small', [() => large.append(), plain], 64)
  await compare(
    'source 20 events, large to small',
    [() => large.sourceCourse(), () => small.sourceCourse()],
    1
  )
  const p99 = async () =>
    (
      await measure('', '', { inFlight: 1, seconds: 3, warmUpSeconds: 0.2, serverPid: undefined }, () =>
        large.append()
      )
    ).p99Ms! * 1000
  const alone = await p99()
  let isWalking = true
  const walks = Array.from({ length: 2 }, async () => {
    while (isWalking) await large.append([{ tags: ['half=0', 'half=1'] }], -1)
  })
  print('p99 of appends, during long checks to without', await p99(), alone)
  isWalking = false
  await Promise.all(walks)
}

/** The first round warms up. */
async function compare(
  name: string,
  operations: readonly [Operation, Operation],
  inFlight: number
): Promise<void> {
  const micros: [number[], number[]] = [[], []]
  for (let round = 0; round <= Number(values.rounds); round++) {
    for (const side of round % 2 === 0 ? [0, 1] : [1, 0])
      micros[side]!.push(await serverMicros(operations[side]!, inFlight === 1 ? 600 : 3000, inFlight))
  }
  print(name, median(micros[0].slice(1)), median(micros[1].slice(1)))
}

async function serverMicros(operation: Operation, count: number, inFlight: number): Promise<number> {
  const before = cpuMicros([server.pid])
  let left = count
  const work = async (worker: number) => {
    while (left-- > 0) await operation(worker)
  }
  await Promise.all(Array.from({ length: inFlight }, (_, worker) => work(worker)))
  return (cpuMicros([server.pid]) - before) / count
}

function print(name: string, micros: number, baseMicros: number): void {
  console.log(
    `${name}: ${micros.toFixed(0)} / ${baseMicros.toFixed(0)} us = ${(micros / baseMicros).toFixed(3)}`
  )
}
