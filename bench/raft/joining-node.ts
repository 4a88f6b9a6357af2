import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { BytesClient } from '../../test/support/bytes-client.js'
import { type ClusterProcesses, until } from '../../test/support/cluster-processes.js'
import { EventClient } from '../../test/support/event-client.js'
import { fill } from '../scenarios/append.js'
import { targetText } from './stats.js'
import { steadyAppends } from './steady-appends.js'
import { INITIAL_NODES, threeNodes } from './three-nodes.js'

const JOIN_DEADLINE_MS = 600_000
const P99_RATIO_MAX = 3
const COPY_RATIO_MAX = 4

export interface JoinLoad {
  /** Number of events in the store before a node joins. */
  readonly events: number
  /** Duration of the baseline measurement before the join. */
  readonly seconds: number
}

export interface JoinResult {
  readonly events: number
  readonly p99BeforeMs: number
  readonly p99MeanwhileMs: number
  readonly loadedJoinMs: number
  readonly joinMs: number
  /** Time to copy and fsync the context's files on the same disk. */
  readonly copyMs: number
}

/** Measures one node joining a cluster under load, and then another joining without load. */
export async function joiningNode({ events, seconds }: JoinLoad): Promise<JoinResult> {
  const nodes = await threeNodes()
  const clients = INITIAL_NODES.map(name => new BytesClient(nodes.server(name).address))
  try {
    await fill(clients, events)
    for (const name of ['node-4', 'node-5']) await nodes.start(name)
    const p99BeforeMs = await steadyAppends(clients, pause(seconds * 1000))
    const loaded = joined(nodes, 'node-4')
    const p99MeanwhileMs = await steadyAppends(clients, loaded)
    const loadedJoinMs = await loaded
    const copyMs = syncedCopy(join(nodes.server(INITIAL_NODES[0]).directory, 'data', 'default'))
    const joinMs = await joined(nodes, 'node-5')
    return { events, p99BeforeMs, p99MeanwhileMs, loadedJoinMs, joinMs, copyMs }
  } finally {
    for (const client of clients) client.close()
    await nodes.remove()
  }
}

export function* joinLines(result: JoinResult): Iterable<string> {
  const { p99BeforeMs, p99MeanwhileMs, loadedJoinMs, joinMs, copyMs } = result
  yield `joining a three-node cluster with ${result.events.toLocaleString('en')} events under load: ${seconds(loadedJoinMs)}, append p99 ${p99BeforeMs.toFixed(1)} ms before and ${p99MeanwhileMs.toFixed(1)} ms during the join`
  const p99 = p99MeanwhileMs / p99BeforeMs
  yield `  ${targetText(p99 <= P99_RATIO_MAX, `${p99.toFixed(2)}x, at most ${P99_RATIO_MAX}`)}`
  yield `joining without load: ${seconds(joinMs)}; copying and fsyncing the files: ${seconds(copyMs)}`
  const ratio = joinMs / copyMs
  yield `  ${targetText(ratio <= COPY_RATIO_MAX, `${ratio.toFixed(2)}x, at most ${COPY_RATIO_MAX}`)}`
}

/** Joins a node, and returns the milliseconds until it is a member of `default` and has all acknowledged events. */
async function joined(nodes: ClusterProcesses, name: string): Promise<number> {
  const { internal } = await nodes.ports(INITIAL_NODES[0])
  const startedMs = performance.now()
  const response = await fetch(`${nodes.server(name).url}/v1/cluster`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ internalHostName: 'localhost', internalGrpcPort: internal })
  })
  if (!response.ok) throw new Error(`${name} failed to join: ${await response.text()}`)
  const isMember = async () => {
    const found = (await nodes.contexts(name)).find(({ context }) => context === 'default')
    return found?.changePending === false && found.roles.some(({ node }) => node === name)
  }
  await until(`${name} is a member of default`, isMember, JOIN_DEADLINE_MS)
  // The node responds only once it has applied everything that was acknowledged before the call.
  const client = new EventClient(nodes.server(name).address)
  await client.lastToken()
  client.close()
  return performance.now() - startedMs
}

function syncedCopy(directory: string): number {
  const copy = mkdtempSync(join(tmpdir(), 'myelin-bench-copy-'))
  const startedMs = performance.now()
  execFileSync('cp', ['-r', '--reflink=never', directory, copy])
  execFileSync('find', [copy, '-type', 'f', '-exec', 'sync', '{}', '+'])
  const elapsedMs = performance.now() - startedMs
  rmSync(copy, { recursive: true })
  return elapsedMs
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

function pause(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}
