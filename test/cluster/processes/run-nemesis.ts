import { SeededRandom } from '../../../src/storage/testing.js'
import type { LoggedValue } from '../../simulation/history/operation.js'
import { demand } from '../../simulation/world/violation.js'
import { missingProgram } from '../../support/client-checks.js'
import { until } from '../../support/until.js'
import { EventCalls } from './event-calls.js'
import { type Fault, heal } from './faults.js'
import { History, type Operation } from './history.js'
import { HistoryClients } from './history-clients.js'
import { Porcupine, type Verdict } from './porcupine/check.js'
import { findPlantedFaults } from './porcupine/planted-faults.js'
import type { RaftProcess } from './raft-process.js'
import { DCB_CONTEXT, type RaftProcesses } from './raft-processes.js'
import { anyOf, settled } from './role-faults.js'

const FAULT_INTERVAL_MS = 1500
const AGREE_DEADLINE_MS = 60_000
const READ_DEADLINE_MS = 120_000

export interface NemesisOptions {
  /** How long to inject faults. By default, each is injected once. */
  readonly minutes?: number | undefined
  /** The pause between the operations of each client. Defaults to 15. */
  readonly pauseMs?: number
  /** Whether to prove that the check can fail, which needs a history with a few thousand operations. */
  readonly plantsFaults?: boolean
  readonly seed: number
  readonly log: (line: string) => void
  readonly faults: Readonly<Record<string, Fault>>
}

export interface NemesisReport {
  /** How many times each fault was injected. */
  readonly faults: Readonly<Record<string, number>>
  readonly contexts: Readonly<Record<string, ContextReport>>
}

export interface ContextReport {
  /** How many operations of each kind had each outcome, such as `append with a key: repeat`. */
  readonly operations: Readonly<Record<string, number>>
  readonly events: number
  readonly longestGapMs: number
  readonly term: number
  /** Undefined if Go is not installed. */
  readonly porcupine: (Verdict & { readonly plantedFaultsFound: readonly string[] }) | undefined
}

/**
 * Injects one fault after another while clients run. Then heals everything, and checks that all nodes are serving, that they have the same
 * events, and that the history of each context is linearizable. Throws on any violation.
 */
export async function runNemesis(processes: RaftProcesses, options: NemesisOptions): Promise<NemesisReport> {
  const skipReason = missingProgram('go')
  const porcupine = skipReason === undefined ? await Porcupine.build() : undefined
  try {
    const loads = processes.contexts.map((context, i) => {
      const history = new History()
      // The clients have their own random number generators, so that the order of the faults depends only on the seed.
      const random = new SeededRandom(options.seed + 1 + i)
      const isDcb = context === DCB_CONTEXT
      const clients = new HistoryClients({
        processes,
        context,
        isDcb,
        history,
        random,
        pauseMs: options.pauseMs ?? 15
      })
      return { history, clients }
    })
    const faults = await runFaults(
      processes,
      loads.map(({ clients }) => clients),
      options
    )
    await processes.serving(AGREE_DEADLINE_MS)
    await settled(processes, AGREE_DEADLINE_MS)
    const contexts: Record<string, ContextReport> = {}
    for (const { history, clients } of loads) {
      const { context, longestGapMs } = clients
      const recording = { operations: history.operations, log: await commonLog(processes, context) }
      history.checkStreams(recording.log)
      contexts[context] = {
        operations: countOutcomes(recording.operations),
        events: recording.log.length,
        longestGapMs: Math.round(longestGapMs),
        term: await checkAlive(processes, context),
        porcupine: porcupine && {
          ...(await porcupine.demandLinearizable(`context ${context}`, recording)),
          plantedFaultsFound:
            options.plantsFaults === true
              ? await findPlantedFaults(porcupine, recording, context === DCB_CONTEXT)
              : []
        }
      }
    }
    if (skipReason !== undefined) options.log(`  skipped: the check for linearizability (${skipReason})`)
    return { faults, contexts }
  } finally {
    porcupine?.remove()
  }
}

/** Runs the clients, and aims each fault at the context of some of them. */
async function runFaults(
  processes: RaftProcesses,
  allClients: readonly HistoryClients[],
  { minutes, seed, log, faults }: NemesisOptions
): Promise<Record<string, number>> {
  const random = new SeededRandom(seed)
  const counts: Record<string, number> = {}
  const startedMs = performance.now()
  const isOver = () =>
    minutes === undefined
      ? Object.keys(faults).every(name => name in counts)
      : performance.now() >= startedMs + minutes * 60_000
  let round: string[] = []
  for (const clients of allClients) clients.start()
  try {
    while (!isOver()) {
      await new Promise(resolve => setTimeout(resolve, FAULT_INTERVAL_MS))
      // Each round injects every fault once, in random order.
      if (round.length === 0) round = shuffled(Object.keys(faults), random)
      const name = round.pop()!
      const clients = anyOf(allClients, random)
      const description = await (faults[name] as Fault)({ processes, random, clients })
      counts[name] = (counts[name] ?? 0) + 1
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(1).padStart(7)
      log(`${seconds} s  ${name} (${clients.context}): ${description}`)
    }
    await heal({ processes })
  } finally {
    await Promise.all(allClients.map(clients => clients.stop()))
  }
  return counts
}

function shuffled(names: readonly string[], random: SeededRandom): string[] {
  const rest = [...names]
  return names.map(() => rest.splice(random.below(rest.length), 1)[0]!)
}

/** Returns the events of a context. Throws unless all nodes have the same. */
async function commonLog(processes: RaftProcesses, context: string): Promise<LoggedValue[]> {
  await caughtUp(processes, context)
  // Read sequentially, because a client that decodes five long streams at once may miss pings and be disconnected.
  const logs: LoggedValue[][] = []
  for (const node of processes.nodes) logs.push(await wholeLog(node, context))
  checkEqual(logs, await digestsOf(processes, context))
  return logs[0]!
}

/** Waits until all replicas have equally many events. A passive backup may lag, and serves stale reads until it finds its leader again. */
function caughtUp({ nodes }: RaftProcesses, context: string): Promise<void> {
  const isLevel = async () => {
    const lastTokens = new Set<number>()
    for (const { probe } of nodes)
      if ((await probe.command<string[]>('contexts')).includes(context))
        lastTokens.add(await probe.command<number>('lastToken', { context }))
    return lastTokens.size === 1
  }
  return until(`all replicas of ${context} have caught up`, isLevel, AGREE_DEADLINE_MS)
}

async function wholeLog(node: RaftProcess, context: string): Promise<LoggedValue[]> {
  const calls = new EventCalls(node.grpcAddress, node.entry).in(context)
  try {
    const length = (await calls.lastToken(READ_DEADLINE_MS)) + 1
    const values = length === 0 ? [] : await calls.stream(0, length, READ_DEADLINE_MS, true)
    demand(
      values.length === length,
      'gapless scans',
      () => `${node.name} returned ${values.length} of ${length} events`
    )
    return values
  } finally {
    calls.close()
  }
}

/** Returns a digest of the event files of each node that stores events. */
async function digestsOf({ nodes }: RaftProcesses, context: string): Promise<string[]> {
  const digests = await Promise.all(
    nodes.map(async ({ probe }) => {
      if (!(await probe.command<string[]>('contexts')).includes(context)) return []
      const upTo = (await probe.command<number>('lastToken', { context })) + 1
      return [`${upTo}:${await probe.command<string>('digest', { context, upTo })}`]
    })
  )
  return digests.flat()
}

function checkEqual(logs: readonly (readonly LoggedValue[])[], digests: readonly string[]): void {
  const [first, ...rest] = logs.map(log => JSON.stringify(log))
  const describe = () => `the nodes hold different events, ${logs.map(log => log.length).join(', ')} of them`
  for (const other of rest) demand(other === first, 'equal states', describe)
  for (const digest of digests)
    demand(digest === digests[0], 'equal states', () => `digests ${digests.join(', ')}`)
}

/** Checks that no group has stopped after an error, and returns the highest term. */
async function checkAlive(processes: RaftProcesses, context: string): Promise<number> {
  const statuses = await Promise.all(processes.nodes.map(node => node.status(context)))
  statuses.forEach((status, i) => {
    const { name } = processes.nodes[i]!
    demand(
      status?.failure === undefined,
      'no failed group',
      () => `${name} has stopped its group: ${status?.failure}`
    )
  })
  return Math.max(...statuses.map(status => status?.term ?? 0))
}

function countOutcomes(operations: readonly Operation[]): Record<string, number> {
  const counts: Record<string, number> = {}
  for (const { request, outcome } of operations) {
    const success = 'isRepeat' in outcome && outcome.isRepeat ? 'repeat' : 'ok'
    const result =
      outcome.kind === 'ok'
        ? success
        : 'reason' in outcome
          ? outcome.reason
          : `${outcome.kind}, ${outcome.code}`
    const name = `${request.kind}${'key' in request ? ' with a key' : ''}: ${result}`
    counts[name] = (counts[name] ?? 0) + 1
  }
  return Object.fromEntries(Object.entries(counts).sort())
}
