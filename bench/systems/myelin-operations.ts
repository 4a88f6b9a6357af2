// What an operator does to a running Myelin. Each function resolves once the operation has finished.
import { setTimeout as delay } from 'node:timers/promises'
import type { BackupReport, BackupStatus } from '../../plugins/add-ons/backup/backup-status.js'
import type { ScrubStatus } from '../../src/api/index.js'
import { until } from '../../test/support/until.js'
import type { Myelin } from './myelin.js'
import { connectToMyelin } from './myelin-client.js'
import { type ConnectOptions, contextOf } from './system.js'

const POLL_MS = 250
const JOIN_DEADLINE_MS = 3_600_000
const JSON_HEADERS = { 'Content-Type': 'application/json' }

/** Sends a request to the first node, and rejects unless it succeeds. */
export async function request(myelin: Myelin, path: string, init?: RequestInit): Promise<Response> {
  const response = await fetch(`${myelin.server().url}${path}`, init)
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`)
  return response
}

export async function scrubAll(myelin: Myelin): Promise<void> {
  const status = async () => (await (await request(myelin, '/internal/scrub')).json()) as ScrubStatus
  await request(myelin, '/internal/scrub', { method: 'POST' })
  while ((await status()).state === 'requested') await delay(POLL_MS)
}

export async function backUp(
  myelin: Myelin,
  target: object,
  pollMs = POLL_MS
): Promise<BackupReport & { elapsedMs: number }> {
  const startedMs = performance.now()
  await request(myelin, '/internal/backups', {
    method: 'POST',
    headers: JSON_HEADERS,
    body: JSON.stringify(target)
  })
  for (; ; await delay(pollMs)) {
    const { running, failed, last } = (await (await request(myelin, '/v1/backups')).json()) as BackupStatus
    if (failed !== undefined) throw new Error(failed.reason)
    if (running === undefined) return { ...last!, elapsedMs: performance.now() - startedMs }
  }
}

/** Lets a node that is running alone join the cluster, and waits until it has the events of a context. */
export async function addNode(
  { cluster, nodes }: Myelin,
  name: string,
  options: ConnectOptions
): Promise<void> {
  const { internal } = await cluster.ports(nodes[0]!)
  const response = await fetch(`${cluster.server(name).url}/v1/cluster`, {
    method: 'POST',
    headers: JSON_HEADERS,
    body: JSON.stringify({ internalHostName: 'localhost', internalGrpcPort: internal })
  })
  if (!response.ok) throw new Error(`${name} failed to join: ${await response.text()}`)
  const isMember = async () => {
    const found = (await cluster.contexts(name)).find(({ context }) => context === contextOf(options))
    return found?.changePending === false && found.roles.some(({ node }) => node === name)
  }
  await until(`${name} is a member`, isMember, JOIN_DEADLINE_MS)
  // The node responds only once it has applied everything that was acknowledged before the call.
  const client = await connectToMyelin(cluster.server(name).grpcPort, options)
  await client.source(-1, 0).finally(() => client.close())
}
