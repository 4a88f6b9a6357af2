import type { RaftProcess } from '../../test/cluster/processes/raft-process.js'
import { RaftProcesses } from '../../test/cluster/processes/raft-processes.js'
import { BytesClient } from '../../test/support/bytes-client.js'
import { command } from '../messages.js'
import { COMMAND_NAME, DISPATCH, handleCommands } from '../scenarios/command.js'
import { closedLoop, type LoopResult } from './closed-loop.js'
import { loopText, medianOf, targetText } from './stats.js'

export interface CommandRow {
  readonly inFlight: number
  /** The result with the handler connected to the same node as the caller. */
  readonly same: LoopResult
  readonly other: LoopResult
  /** The result with callers and handlers spread evenly over all three nodes. */
  readonly spread: LoopResult
}

export interface CommandLoad {
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly rounds: number
}

/** Alternately measures commands whose handler is on the caller's node, on another node, and on all nodes. */
export async function commandNodes(load: CommandLoad): Promise<CommandRow[]> {
  const processes = await RaftProcesses.start({
    properties: { 'axoniq.axonserver.cluster.auto-balancing': 'false' }
  })
  try {
    const rows: CommandRow[] = []
    const [one, two] = processes.nodes as [RaftProcess, RaftProcess]
    const layouts = {
      same: { callers: [one], handlers: [one] },
      other: { callers: [one], handlers: [two] },
      spread: { callers: processes.nodes, handlers: processes.nodes }
    }
    for (const inFlight of [1, 64]) {
      const results = { same: [], other: [], spread: [] } as Record<string, LoopResult[]>
      for (let round = 0; round <= load.rounds; round++)
        for (const [name, layout] of Object.entries(layouts)) {
          const result = await between(layout, { ...load, inFlight }, processes.pids)
          // The first round is a JIT warm-up and is not counted.
          if (round > 0) results[name]!.push(result)
        }
      const [same, other, spread] = ['same', 'other', 'spread'].map(name => medianOf(results[name]!)!)
      rows.push({ inFlight, same: same!, other: other!, spread: spread! })
    }
    return rows
  } finally {
    await processes.remove()
  }
}

/** Formats the results, and whether they meet their targets. */
export function* commandLines({ inFlight, same, other, spread }: CommandRow): Iterable<string> {
  yield `command with its handler on the same node, ${inFlight} in flight: ${loopText(same)}`
  yield `  on another node: ${loopText(other)}`
  yield `  callers and handlers on all three: ${loopText(spread)}`
  const p50 = other.p50Ms / same.p50Ms
  yield `  ${targetText(p50 <= 1.6, `p50 ${p50.toFixed(2)}x, at most 1.6`)}`
  const cpu = other.serverMicros / same.serverMicros
  yield `  ${targetText(cpu <= 1.6, `CPU ${cpu.toFixed(2)}x, at most 1.6`)}`
  const rate = spread.perSecond / same.perSecond
  yield `  ${targetText(rate >= 0.7, `throughput over three nodes ${rate.toFixed(2)}x, at least 0.7`)}`
}

async function between(
  { callers, handlers }: { callers: readonly RaftProcess[]; handlers: readonly RaftProcess[] },
  load: Omit<CommandLoad, 'rounds'> & { readonly inFlight: number },
  pids: readonly number[]
): Promise<LoopResult> {
  const clients = callers.map(({ grpcAddress }) => new BytesClient(grpcAddress))
  const workers = handlers.map(({ grpcAddress }) => new BytesClient(grpcAddress))
  const stops = await Promise.all(workers.map(handleCommands))
  // Other nodes learn about a handler shortly after its registration is acknowledged.
  await new Promise(resolve => setTimeout(resolve, 200))
  let next = 0
  try {
    return await closedLoop(
      done => {
        const client = clients[next++ % clients.length]!
        client.unary(DISPATCH, command(COMMAND_NAME)).then(() => done(), done)
      },
      { ...load, pids }
    )
  } finally {
    for (const stop of stops) stop()
    await new Promise(resolve => setTimeout(resolve, 200))
    for (const client of [...clients, ...workers]) client.close()
  }
}
