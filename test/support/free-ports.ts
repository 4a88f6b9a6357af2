import { once } from 'node:events'
import { createServer } from 'node:net'

// Stays below the ephemeral port range (RFC 6335: from 49152; Linux: from 32768). Otherwise an outgoing connection could take a port before
// the program starts, or while a killed program is down.
const FIRST = 10_000
const PER_PROCESS = 50
const PROCESSES = 440
let claimed: Promise<number> | undefined
let taken = 0

/** Returns free ports for programs that cannot listen on port 0. Concurrent tests get different ports. */
export async function freePorts(count: number): Promise<number[]> {
  claimed ??= claimRange()
  const first = await claimed
  const ports: number[] = []
  for (let tries = 0; ports.length < count; tries++) {
    if (tries === PER_PROCESS)
      throw new Error(`fewer than ${count} ports are free in the range starting at ${first}`)
    const port = first + (taken++ % PER_PROCESS)
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

/** Claims a range of ports by listening on its first port until this process exits, and resolves with that port. */
async function claimRange(): Promise<number> {
  for (let tries = 0; tries < PROCESSES; tries++) {
    const first = FIRST + ((process.pid + tries) % PROCESSES) * PER_PROCESS
    const listening = once(createServer().listen(first).unref(), 'listening')
    if (await listening.catch(() => false)) return first
  }
  throw new Error(`no free port range at or above ${FIRST}`)
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer()
  try {
    await once(server.listen(port), 'listening')
    return true
  } catch {
    return false
  } finally {
    if (server.listening) await new Promise(resolve => server.close(resolve))
  }
}
