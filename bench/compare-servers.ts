import { ServerProcess, type ServerProcessOptions } from '../test/support/server-process.js'
import { BytesClient, type Credentials } from './client.js'
import type { Row } from './measure.js'
import { median } from './raft/stats.js'
import { aggregateReads } from './scenarios/aggregate.js'
import { append, fill } from './scenarios/append.js'
import { commands, commandsFromManyClients } from './scenarios/command.js'
import { PERMITS, stream } from './scenarios/stream.js'

/** One of the servers in a comparison. */
export interface Candidate {
  readonly name: string
  readonly options: ServerProcessOptions
  /** The credentials that the server requires from clients. */
  readonly credentials?: Credentials
}

export interface ComparisonOptions {
  readonly rounds: number
  readonly seconds: number
  /** Warm-up time per case before the first round. */
  readonly warmUpSeconds: number
  /** The scenarios to run, by default all of them. */
  readonly scenarios?: readonly Scenario[] | undefined
}

export const SCENARIOS = ['append', 'stream', 'aggregate', 'command'] as const
type Scenario = (typeof SCENARIOS)[number]

/** The server CPU time per operation in one case. For each candidate, it has the median and the median ratio to the first candidate. */
export interface Comparison {
  readonly scenario: string
  readonly case: string
  readonly results: readonly { readonly name: string; readonly micros: number; readonly ratio: number }[]
}

interface Running extends Candidate {
  readonly server: ServerProcess
  readonly connect: () => BytesClient
  readonly clients: readonly [BytesClient, BytesClient]
  /** The rows of each round. */
  readonly rows: Row[][]
}

/** Runs all servers side by side and measures them alternately, so that changes in machine speed affect all of them equally. */
export async function compareServers(
  candidates: readonly Candidate[],
  options: ComparisonOptions
): Promise<Comparison[]> {
  const all: Running[] = []
  try {
    for (const candidate of candidates) all.push(await start(candidate))
    for (const one of all) {
      await fill(one.clients, PERMITS * 2)
      await measure(one, options.warmUpSeconds, options.scenarios)
    }
    for (let round = 0; round < options.rounds; round++) {
      for (const one of round % 2 === 0 ? all : all.toReversed())
        one.rows.push(await measure(one, options.seconds, options.scenarios))
    }
  } finally {
    for (const { server, clients } of all) {
      for (const client of clients) client.close()
      await server.stop()
      await server.remove()
    }
  }
  return compare(all)
}

export function comparisonText({ scenario, case: name, results }: Comparison): string {
  const texts = results.map(
    ({ name, micros, ratio }) => `${name} ${micros.toFixed(1)} us (${ratio.toFixed(2)})`
  )
  return `${scenario}, ${name}: ${texts.join(', ')}`
}

async function start(candidate: Candidate): Promise<Running> {
  const server = await ServerProcess.start(candidate.options)
  const connect = () => new BytesClient(server.address, undefined, candidate.credentials)
  return { ...candidate, server, connect, clients: [connect(), connect()], rows: [] }
}

async function measure(
  { server, connect, clients }: Running,
  seconds: number,
  scenarios: readonly Scenario[] = SCENARIOS
): Promise<Row[]> {
  const load = { seconds, warmUpSeconds: 0.1, serverPid: server.pid }
  const rows: Row[] = []
  if (scenarios.includes('append')) rows.push(...(await append(clients[0], load)))
  if (scenarios.includes('stream')) rows.push(...(await stream(clients[0], load)))
  if (scenarios.includes('aggregate')) rows.push(...(await aggregateReads(clients[0], load)))
  if (scenarios.includes('command'))
    rows.push(
      ...(await commands(...clients, load)),
      ...(await commandsFromManyClients(connect, clients[1], load))
    )
  return rows
}

function compare(all: readonly Running[]): Comparison[] {
  const [first] = all
  return first!.rows[0]!.map(({ scenario, case: name }, at) => {
    const microsOf = ({ rows }: Running) => rows.map(row => row[at]!.serverMicros!)
    const base = microsOf(first!)
    const results = all.map(one => {
      const micros = microsOf(one)
      const ratio = median(micros.map((value, round) => value / base[round]!))
      return { name: one.name, micros: median(micros), ratio }
    })
    return { scenario, case: name, results }
  })
}
