import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { ScrubStatus } from '../src/api/index.js'
import { BytesClient } from '../test/support/bytes-client.js'
import { ServerProcess } from '../test/support/server-process.js'
import { median } from './raft/stats.js'
import { Appender, fill } from './scenarios/append.js'

const RATIO_MAX = 1.5
const POLL_MS = 250

const { values } = parseArgs({
  options: {
    events: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '5' },
    'in-flight': { type: 'string', default: '16' }
  }
})
// As in production, the rounds without a manual scrub include the background scrub, which runs at 1 MB/s on a store of this size.
const server = await ServerProcess.start()
const client = new BytesClient(server.address)
try {
  await fill([client], Number(values.events))
  await p99Ms(async () => {})
  const ratios: number[] = []
  let before = await p99Ms(async () => {})
  for (let round = 1; round <= Number(values.rounds); round++) {
    const during = await p99Ms(async () => {
      if ((await scrub('GET')).state !== 'requested') await scrub('POST')
    })
    while ((await scrub('GET')).state === 'requested') await delay(POLL_MS)
    const after = await p99Ms(async () => void (await scrub('GET')))
    // Averaging the runs before and after cancels out drift from the machine and from the growing store.
    ratios.push(during / ((before + after) / 2))
    console.log(
      `round ${round}: p99 in ms: ${before.toFixed(2)} before, ${during.toFixed(2)} during, ${after.toFixed(2)} after`
    )
    before = after
  }
  console.log(`append p99 during a scrub: ${median(ratios).toFixed(2)}x the baseline (at most ${RATIO_MAX})`)
  if (median(ratios) > RATIO_MAX) process.exitCode = 1
} finally {
  client.close()
  await server.stop()
  await server.remove()
}

/** Appends for `--seconds` while calling `poll` a few times per second, and returns the p99 latency. */
async function p99Ms(poll: () => Promise<void>): Promise<number> {
  await poll()
  const endMs = performance.now() + 1000 * Number(values.seconds)
  const latenciesMs: number[] = []
  const workers = Array.from({ length: Number(values['in-flight']) }, async () => {
    for (const appender = new Appender(client, 1); performance.now() < endMs; ) {
      const beganMs = performance.now()
      await appender.append()
      latenciesMs.push(performance.now() - beganMs)
    }
  })
  while (performance.now() < endMs) await delay(POLL_MS).then(poll)
  await Promise.all(workers)
  return latenciesMs.sort((a, b) => a - b)[Math.floor(0.99 * latenciesMs.length)]!
}

async function scrub(method: 'GET' | 'POST'): Promise<ScrubStatus> {
  const response = await fetch(`${server.url}/v1/scrub`, { method })
  if (!response.ok) throw new Error(await response.text())
  return response.json() as Promise<ScrubStatus>
}
