// Compares a node's startup time and idle memory with those of the last release.
import { rmSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { ServerProcess, type ServerProcessOptions } from '../test/support/server-process.js'
import { lastReleaseServer } from '../test/upgrade/last-release.js'
import { cpuMicros, residentMegabytes } from './measure.js'
import { median } from './raft/stats.js'

const ROUNDS = 5
/** How long to idle before measuring memory. V8 releases the garbage from startup only after several idle seconds. */
const IDLE_MS = 30_000

const checkout = lastReleaseServer()
const candidates: Record<string, ServerProcessOptions> = {
  'last release': { checkout },
  'without dashboard and search': { properties: { 'myelin.plugins': '-dashboard,-search,-rest-messages' } },
  'all plugins': {}
}
const started: { name: string; server: ServerProcess; cpuMs: number }[] = []
try {
  for (let round = 0; round < ROUNDS; round++) {
    for (const [name, options] of Object.entries(candidates)) {
      const server = await ServerProcess.start(options)
      started.push({ name, server, cpuMs: cpuMicros(server.pid)! / 1000 })
    }
  }
  await delay(IDLE_MS)
  for (const name of Object.keys(candidates)) {
    const own = started.filter(start => start.name === name)
    const megabytes = median(own.map(({ server }) => residentMegabytes(server.pid)))
    console.log(
      `${name}: ${median(own.map(({ cpuMs }) => cpuMs))} ms of CPU time to start, ${megabytes.toFixed(1)} MB when idle`
    )
  }
} finally {
  await Promise.all(started.map(({ server }) => server.remove()))
  rmSync(checkout, { recursive: true })
}
