import { once } from 'node:events'
import { createServer } from 'node:net'

// Below the ports that systems give to outgoing connections (RFC 6335: from 49152; Linux: from 32768). Such a connection could take the
// port before the program starts, or while a killed program is down.
const FIRST = 10_000
const PER_PROCESS = 50
const PROCESSES = 440
let claimed: Promise<number> | undefined
let taken = 0

/** Free ports for programs that need to be told theirs. Tests that run at the same time get different ports. */
export async function freePorts(count: number): Promise<number[]> {
  claimed ??= claimRange()
  const first = await claimed
  const ports: number[] = []
  for (let tries = 0; ports.length < count; tries++) {
    if (tries === PER_PROCESS) throw new Error(`fewer than ${count} ports are free from ${first} on`)
    const port = first + (taken++ % PER_PROCESS)
    if (await isFree(port)) ports.push(port)
  }
  return ports
}

/** Resolves with the first port of a range. This process listens there until it ends, so that no other one takes the same range. */
async function claimRange(): Promise<number> {
  for (let tries = 0; tries < PROCESSES; tries++) {
    const first = FIRST + ((process.pid + tries) % PROCESSES) * PER_PROCESS
    const listening = once(createServer().listen(first).unref(), 'listening')
    if (await listening.catch(() => false)) return first
  }
  throw new Error(`no range of ports is free from ${FIRST} on`)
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
