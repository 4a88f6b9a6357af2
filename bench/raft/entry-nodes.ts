import { randomBytes } from 'node:crypto'
import type { RaftProcess } from '../../test/cluster/processes/raft-process.js'
import { RaftProcesses } from '../../test/cluster/processes/raft-processes.js'
import { BytesClient } from '../../test/support/bytes-client.js'
import { closedLoop, type LoopResult } from './closed-loop.js'
import { Appender, type AppendLoad } from './replicated-appends.js'
import { loopText, median, medianOf, targetText } from './stats.js'

const APPEND = '/io.axoniq.axonserver.grpc.event.EventStore/AppendEvent'

export interface EntryRow {
  readonly inFlight: number
  readonly leader: EntryResult
  readonly follower: EntryResult
  /** The result with the clients spread evenly over all three nodes. */
  readonly spread: EntryResult
}

export interface EntryResult extends LoopResult {
  /** CPU time of the leader's process per append, in microseconds. */
  readonly leaderMicros: number
}

/** Alternately measures gRPC appends through the leader, through a follower, and through all nodes. */
export async function entryNodes(
  load: Omit<AppendLoad, 'inFlight' | 'eventsPerTransaction'> & { readonly rounds: number }
): Promise<EntryRow[]> {
  const processes = await RaftProcesses.start()
  try {
    const rows: EntryRow[] = []
    for (const inFlight of [1, 64]) {
      const results = { leader: [], follower: [], spread: [] } as Record<string, EntryResult[]>
      const leader = await processes.leader()
      const [follower] = processes.nodes.filter(node => node !== leader)
      const targets = { leader: [leader], follower: [follower!], spread: processes.nodes }
      for (let round = 0; round <= load.rounds; round++)
        for (const [name, nodes] of Object.entries(targets)) {
          const result = await through(nodes, leader, { ...load, inFlight }, processes.pids)
          // The first round is a JIT warm-up and is not counted.
          if (round > 0) results[name]!.push(result)
        }
      const of = (name: string): EntryResult => ({
        ...medianOf(results[name]!)!,
        leaderMicros: median(results[name]!.map(({ leaderMicros }) => leaderMicros))
      })
      rows.push({ inFlight, leader: of('leader'), follower: of('follower'), spread: of('spread') })
    }
    return rows
  } finally {
    await processes.remove()
  }
}

/** Formats the results, and whether they meet their targets. */
export function* entryLines({ inFlight, leader, follower, spread }: EntryRow): Iterable<string> {
  yield `append over gRPC through the leader, ${inFlight} in flight: ${loopText(leader)}`
  yield `  through a follower: ${loopText(follower)}`
  yield `  through all three: ${loopText(spread)}`
  const p50 = follower.p50Ms / leader.p50Ms
  yield `  ${targetText(p50 <= 1.5, `p50 ${p50.toFixed(2)}x, at most 1.5`)}`
  const cpu = follower.serverMicros / leader.serverMicros
  yield `  ${targetText(cpu <= 1.3, `CPU ${cpu.toFixed(2)}x, at most 1.3`)}`
  const share = follower.leaderMicros / leader.leaderMicros
  yield `  ${targetText(share <= 0.8, `leader CPU ${share.toFixed(2)}x, at most 0.8`)}`
  const rate = spread.perSecond / leader.perSecond
  yield `  ${targetText(rate >= 0.9, `throughput over three nodes ${rate.toFixed(2)}x, at least 0.9`)}`
}

async function through(
  nodes: readonly RaftProcess[],
  leader: RaftProcess,
  load: Omit<AppendLoad, 'eventsPerTransaction'>,
  pids: readonly number[]
): Promise<EntryResult> {
  const payload = randomBytes(load.payloadBytes)
  const clients = nodes.map(({ grpcAddress }) => new BytesClient(grpcAddress))
  const free = Array.from({ length: load.inFlight }, (_, i) => ({
    appender: new Appender(payload, 1),
    client: clients[i % clients.length]!
  }))
  try {
    const result = await closedLoop(
      done => {
        const next = free.pop()!
        const call = next.client.clientStream(APPEND, error => {
          free.push(next)
          done(error ?? undefined)
        })
        call.write(next.appender.nextEvent())
        call.end()
      },
      { ...load, pids }
    )
    return { ...result, leaderMicros: result.microsByProcess![pids.indexOf(leader.pid)]! }
  } finally {
    for (const client of clients) client.close()
  }
}
