import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { Worker } from 'node:worker_threads'
import { BytesClient } from '../test/support/bytes-client.js'
import { ServerProcess } from '../test/support/server-process.js'
import { TransformationClient } from '../test/support/transformation-client.js'
import { median, targetText } from './raft/stats.js'
import { Appender, fill } from './scenarios/append.js'

const RATIO_MAX = 2
const QUIET_MS = 2000

const { values } = parseArgs({
  options: {
    events: { type: 'string', default: '300000' },
    rounds: { type: 'string', default: '5' },
    'in-flight': { type: 'string', default: '1' }
  }
})
const server = await ServerProcess.start()
const client = new BytesClient(server.address)
const transformations = new TransformationClient(server.address)
try {
  await fill([client], Number(values.events))
  const workerData = { address: server.address, events: Number(values.events) }
  const sender = new Worker(new URL('./transformation-sender.js', import.meta.url), { workerData })
  await once(sender, 'message')
  await appendsDuring('warming up', () => delay(QUIET_MS))
  const rounds: Awaited<ReturnType<typeof compare>>[] = []
  for (let round = 1; round <= Number(values.rounds); round++) rounds.push(await compare(round, sender))
  await sender.terminate()
  for (const phase of ['collecting', 'applying'] as const) {
    const ratio = median(rounds.map(round => round[phase]))
    console.log(
      targetText(
        ratio <= RATIO_MAX,
        `append p99 while ${phase}: ${ratio.toFixed(2)}x the baseline (at most ${RATIO_MAX})`
      )
    )
    if (ratio > RATIO_MAX) process.exitCode = 1
  }
} finally {
  client.close()
  transformations.close()
  await server.stop()
  await server.remove()
}

async function compare(round: number, sender: Worker) {
  const id = await transformations.start(`round ${round}`)
  const quiet = await appendsDuring('quiet', () => delay(QUIET_MS))
  const collecting = await appendsDuring('collecting', () => {
    sender.postMessage(id)
    return once(sender, 'message')
  })
  const applying = await appendsDuring('applying', async () => {
    server.output = ''
    await transformations.apply(id, (await transformations.newest())!.sequence)
    await server.waitFor(/APPLIED/, 600_000)
    await transformations.call('Compact')
    await server.waitFor(/compaction finished/, 600_000)
  })
  return { collecting: collecting / quiet, applying: applying / quiet }
}

/** Appends while `work` runs, and returns the p99 latency in milliseconds. */
async function appendsDuring(phase: string, work: () => Promise<unknown>): Promise<number> {
  const beganMs = performance.now()
  const times: number[] = []
  let isOver = false
  const workers = Array.from({ length: Number(values['in-flight']) }, async () => {
    for (const appender = new Appender(client, 1); !isOver; ) {
      const sentMs = performance.now()
      await appender.append()
      times.push(performance.now() - sentMs)
    }
  })
  await work()
  isOver = true
  await Promise.all(workers)
  const p99Ms = times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)]!
  const seconds = (performance.now() - beganMs) / 1000
  console.log(
    `${phase}: ${seconds.toFixed(1)} s, ${times.length} appends, p50 ${median(times).toFixed(2)} ms, p99 ${p99Ms.toFixed(2)} ms`
  )
  return p99Ms
}
