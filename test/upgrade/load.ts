import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import type { EventClient } from '../support/event-client.js'
import { becomes } from '../support/retry.js'
import type { ServerProcess } from '../support/server-process.js'
import { STREAM_SERVICE, StreamClient, streamProperties } from '../support/stream-client.js'
import { appendUnique, sourceEventIds } from './content/dcb.js'
import { clientsOf, createContext, withEvents } from './content/feature.js'

/** A client workload that runs throughout an upgrade. There is one client per node, and it keeps retrying while its node is down. */
export interface Workload {
  readonly name: string
  /** The first release that supports the workload. */
  readonly since: string
  /** Creates the workload's context in the `default` replication group. */
  prepare?(server: ServerProcess): Promise<void>
  /** Performs one operation with a unique `id`. Rejects unless the server acknowledges it. */
  step(server: ServerProcess, id: string): Promise<unknown>
  /** Rejects unless this node has every acknowledged operation. It may also have operations whose outcome was unknown. */
  verify(server: ServerProcess, acknowledged: readonly string[]): Promise<void>
}

export const LOAD_CONTEXT = 'load'
const DCB_CONTEXT = 'dcb-load'
const EVENTS_PER_APPEND = 3
const PAUSE_MS = process.env.CI_FULL === '1' ? 50 : 100

/** Creates the workloads for one test run, in the order in which they must be prepared. */
export function workloads(): Workload[] {
  return [aggregateAppends(), conditionalAppends(), streamProcessing()]
}

function aggregateAppends(): Workload {
  let firstLog: unknown
  return {
    name: 'appends to aggregates',
    since: '0.2.0',
    prepare: server => createContext(server, LOAD_CONTEXT, { replicationGroup: 'default' }),
    step: (server, id) => withEvents(server, LOAD_CONTEXT, client => client.append(id, 0, EVENTS_PER_APPEND)),
    async verify(server, acknowledged) {
      const log = await withEvents(server, LOAD_CONTEXT, readAll)
      firstLog ??= log
      assert.deepEqual(log, firstLog, 'all nodes have the same events')
      const stored = new Map<string, string>()
      for (const { aggregate, sequence } of log)
        stored.set(aggregate, (stored.get(aggregate) ?? '') + sequence)
      assert.deepEqual(
        [...new Set(stored.values())],
        ['012'],
        'each append is stored atomically, exactly once and in order'
      )
      assertNoneMissing(acknowledged, stored)
    }
  }
}

function conditionalAppends(): Workload {
  const successes = new Map<string, number>()
  return {
    name: 'conditional appends to a DCB context',
    since: '0.3.0',
    prepare: server => createContext(server, DCB_CONTEXT, { replicationGroup: 'default', dcbContext: true }),
    // The clients of all nodes compete for the same ids, so most conditions fail.
    async step(server, id) {
      const contested = numberOf(id)
      if ((await appendUnique(server, DCB_CONTEXT, contested)) === 'stored')
        successes.set(contested, (successes.get(contested) ?? 0) + 1)
    },
    async verify(server, acknowledged) {
      const stored = await sourceEventIds(server, DCB_CONTEXT)
      assert.equal(new Set(stored).size, stored.length, 'no event was stored in violation of its condition')
      assert.equal(Math.max(...successes.values()), 1, 'only one of the competing appends succeeded')
      assertNoneMissing(acknowledged.map(numberOf), new Set(stored))
    }
  }
}

/** Reads what `aggregateAppends` writes. Each node's client has its own stream, and opens it again for each batch. */
function streamProcessing(): Workload {
  const received = new Map<number, Set<number>>()
  const processBatch = async (server: ServerProcess) => {
    const tokens = received.get(server.grpcPort) ?? new Set()
    received.set(server.grpcPort, tokens)
    const duplex = clientsOf(server, LOAD_CONTEXT).bytes.duplex(`${STREAM_SERVICE}/OpenStream`)
    const stream = StreamClient.over({ duplex: () => duplex }).open(`p${server.grpcPort}`, streamProperties())
    await Promise.race([once(duplex, 'data'), once(duplex, 'end')]).catch(() => {})
    await setTimeout(PAUSE_MS)
    stream.acknowledgeAll()
    duplex.end()
    await becomes('the call ends', () => stream.outcome !== undefined, true)
    for (const token of stream.tokens) tokens.add(token)
    return { tokens, isNew: stream.events.length > 0 }
  }
  return {
    name: 'a persistent stream',
    since: '0.3.0',
    step: async server => assert((await processBatch(server)).isNew),
    async verify(server) {
      const count = (await withEvents(server, LOAD_CONTEXT, client => client.lastToken())) + 1
      await becomes('no event is skipped', async () => (await processBatch(server)).tokens.size, count)
    }
  }
}

/** Starts a client that repeats a workload's step until it is stopped. `server` returns the node's current process. */
export function startClient(workload: Workload, node: string, server: () => ServerProcess) {
  const acknowledged: string[] = []
  let isStopped = false
  const work = async () => {
    for (let n = 0; !isStopped; n++) {
      const id = `${node}/${n}`
      await workload.step(server(), id).then(
        () => acknowledged.push(id),
        () => {}
      )
      await setTimeout(PAUSE_MS)
    }
  }
  const working = work()
  const stop = () => {
    isStopped = true
    return working
  }
  return { workload, node, acknowledged, stop }
}

function numberOf(id: string): string {
  return id.slice(id.indexOf('/') + 1)
}

async function readAll(client: EventClient) {
  return client.read((await client.lastToken()) + 1)
}

function assertNoneMissing(acknowledged: readonly string[], stored: { has(id: string): boolean }): void {
  const missing = acknowledged.filter(id => !stored.has(id))
  assert.deepEqual(missing, [], 'no acknowledged append is missing')
}
