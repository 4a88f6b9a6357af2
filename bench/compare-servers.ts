import { BytesClient, type Credentials } from '../test/support/bytes-client.js'
import { ServerProcess, type ServerProcessOptions } from '../test/support/server-process.js'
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
    for (const one of all) await fill(one.clients, PERMITS * 2)
    // One scenario at a time, so that the measurements of a round are close together.
    for (const scenario of options.scenarios ?? SCENARIOS) {
      for (const one of all) await measure(one, options.warmUpSeconds, scenario)
      for (let round = 0; round < options.rounds; round++)
        for (const one of round % 2 === 0 ? all : all.toReversed())
          one.rows[round] = [...(one.rows[round] ?? []), ...(await measure(one, options.seconds, scenario))]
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
  scenario: Scenario
): Promise<Row[]> {
  const load = { seconds, warmUpSeconds: Math.min(0.1, seconds / 5), serverPid: server.pid }
  switch (scenario) {
    case 'append':
      return append(clients[0], load)
    case 'stream':
      return stream(clients[0], load)
    case 'aggregate':
      return aggregateReads(clients[0], load)
    case 'command':
      return [
        ...(await commands(...clients, load)),
        ...(await commandsFromManyClients(connect, clients[1], load))
      ]
  }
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
