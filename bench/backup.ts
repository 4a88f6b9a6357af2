import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { BackupStatus } from '../plugins/backup/backup-status.js'
import { BytesClient } from '../test/support/bytes-client.js'
import { ServerProcess } from '../test/support/server-process.js'
import { median } from './raft/stats.js'
import { Appender, fill } from './scenarios/append.js'

const RATIO_MIN = 0.9
const POLL_MS = 250

const { values } = parseArgs({
  options: {
    events: { type: 'string', default: '300000' },
    rounds: { type: 'string', default: '5' },
    seconds: { type: 'string', default: '5' },
    'in-flight': { type: 'string', default: '64' }
  }
})
const server = await ServerProcess.start()
const client = new BytesClient(server.address)
try {
  await fill([client], Number(values.events))
  await appendsPerSecond(() => true)
  const ratios: number[] = []
  const rates = [await appendsPerSecond(() => true)]
  for (let round = 1; round <= Number(values.rounds); round++) {
    const during = await rateDuringBackup(round)
    rates.push(await appendsPerSecond(() => true))
    const [before = 0, after = 0] = rates.slice(-2)
    // Averaging the runs before and after cancels out drift from the machine and from the growing store.
    ratios.push(during / ((before + after) / 2))
    console.log(
      `  appends/s: ${before.toFixed(0)} before, ${during.toFixed(0)} during, ${after.toFixed(0)} after`
    )
  }
  const noise = median(rates.slice(1).map((rate, i) => Math.abs(rate / rates[i]! - 1)))
  console.log(`noise: consecutive runs without a backup differ by ${(noise * 100).toFixed(0)}%`)
  console.log(
    `append throughput during a backup: ${median(ratios).toFixed(2)}x the baseline (at least ${RATIO_MIN})`
  )
  if (median(ratios) < RATIO_MIN) process.exitCode = 1
} finally {
  client.close()
  await server.stop()
  await server.remove()
}

/**
 * Measures append throughput during a backup. Each round uses its own parent directory, so that it copies everything instead of linking.
 */
async function rateDuringBackup(round: number): Promise<number> {
  const body = JSON.stringify({ folder: `round-${round}/backup` })
  const begun = await fetch(`${server.url}/v1/backups`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body
  })
  if (!begun.ok) throw new Error(await begun.text())
  const during = await appendsPerSecond(({ running }) => running !== undefined)
  while ((await status()).running !== undefined) await delay(POLL_MS)
  const { last, failed } = await status()
  if (failed !== undefined) throw new Error(failed.reason)
  const backup = `${(last!.writtenBytes / 1e6).toFixed(0)} MB in ${((Date.now() - last!.takenAtMs) / 1000).toFixed(1)} s`
  console.log(`round ${round}: ${backup}`)
  return during
}

/** Measures append throughput for as long as `shouldContinue` returns true, but for at most `--seconds`. */
async function appendsPerSecond(shouldContinue: (status: BackupStatus) => boolean): Promise<number> {
  const startedMs = performance.now()
  const seconds = () => (performance.now() - startedMs) / 1000
  let count = 0
  let isOver = false
  const workers = Array.from({ length: Number(values['in-flight']) }, async () => {
    for (const appender = new Appender(client, 1); !isOver; count++) await appender.append()
  })
  while (seconds() < Number(values.seconds) && shouldContinue(await status())) await delay(POLL_MS)
  isOver = true
  await Promise.all(workers)
  return count / seconds()
}

async function status(): Promise<BackupStatus> {
  return (await fetch(`${server.url}/v1/backups`)).json() as Promise<BackupStatus>
}
