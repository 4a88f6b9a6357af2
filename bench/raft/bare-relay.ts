import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { closedLoop, type LoopResult } from './closed-loop.js'
import { loopText, medianOf } from './stats.js'

/** Buffers with the wire size of a command and of its response. */
const REQUEST = Buffer.alloc(530)
const RESPONSE = Buffer.alloc(130)

export interface RelayRow {
  readonly one: LoopResult
  readonly two: LoopResult
}

/**
 * Sends bytes from a caller to a handler and back, through one and through two forwarding processes. This is a lower bound on the cost of a
 * single command on one node and across two.
 */
export async function bareRelay(load: {
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly rounds: number
}): Promise<RelayRow> {
  const handler = createServer(socket => {
    socket.setNoDelay(true)
    socket.on('data', () => socket.write(RESPONSE))
    socket.on('error', () => {})
  })
  handler.listen(0, '127.0.0.1')
  await once(handler, 'listening')
  const relays: ChildProcess[] = []
  const callers: Socket[] = []
  try {
    const relay = async (target: number): Promise<number> => {
      const child = fork(new URL('relay-server.js', import.meta.url), [String(target)])
      relays.push(child)
      const [port] = (await once(child, 'message')) as [number]
      return port
    }
    const near = await relay((handler.address() as AddressInfo).port)
    const ports = { one: near, two: await relay(near) }
    const pids = relays.map(({ pid }) => pid!)
    const results: Record<'one' | 'two', LoopResult[]> = { one: [], two: [] }
    for (const name of ['one', 'two'] as const) {
      const caller = connect(ports[name], '127.0.0.1')
      callers.push(caller)
      caller.setNoDelay(true)
      await once(caller, 'connect')
    }
    for (let round = 0; round <= load.rounds; round++)
      for (const [i, name] of (['one', 'two'] as const).entries()) {
        const result = await closedLoop(
          done => {
            callers[i]!.once('data', () => done())
            callers[i]!.write(REQUEST)
          },
          { ...load, inFlight: 1, pids }
        )
        // The first round is a JIT warm-up and is not counted.
        if (round > 0) results[name].push(result)
      }
    return { one: medianOf(results.one)!, two: medianOf(results.two)! }
  } finally {
    for (const caller of callers) caller.destroy()
    for (const child of relays) child.kill()
    handler.close()
  }
}

export function* relayLines({ one, two }: RelayRow): Iterable<string> {
  yield `raw bytes through one forwarding process, 1 in flight: ${loopText(one)}`
  yield `  through two: ${loopText(two)}`
  const p50 = (two.p50Ms / one.p50Ms).toFixed(2)
  yield `  p50 ${p50}x, CPU ${(two.serverMicros / one.serverMicros).toFixed(2)}x`
}
