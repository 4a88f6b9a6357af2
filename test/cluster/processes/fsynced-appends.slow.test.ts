import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { missingProgram } from '../../support/client-checks.js'
import { freePorts } from '../../support/free-ports.js'
import { ServerProcess } from '../../support/server-process.js'
import { until } from '../../support/until.js'
import type { BareNodeOptions } from './bare-node.js'
import { ProbeClient } from './probe-client.js'
import { ProbeCall } from './probe-protocol.js'

const NAMES = ['a', 'b', 'c']
const GROUPS = 20
const ONE_BY_ONE = 40
const AT_ONCE = 400

t.setTimeout(300_000)
t.test(
  'an append is acknowledged only after an fsync on a majority, and groups share fsyncs',
  { skip: missingProgram('strace') ?? false },
  async t => {
    const ports = await freePorts(NAMES.length)
    const peers = Object.fromEntries(NAMES.map((name, i) => [name, ports[i]!]))
    const nodes = await Promise.all(NAMES.map(name => startTraced(t, { name, peers, groups: GROUPS })))
    const leaders = new Map<number, ProbeClient>()
    await until('every group has a leader', async () => {
      leaders.clear()
      for (const { probe } of nodes)
        for (const group of await probe.command<number[]>('leads')) leaders.set(group, probe)
      return leaders.size === GROUPS
    })
    const syncs = () => nodes.map(({ trace }) => countSyncs(trace))
    await append(leaders.get(1)!, 1)

    for (let i = 0; i < ONE_BY_ONE; i++) {
      const group = 1 + (i % GROUPS)
      const before = await settled(syncs)
      await append(leaders.get(group)!, group)
      const synced = syncs().filter((count, node) => count > before[node]!).length
      if (synced < 2)
        return t.fail(`append ${i} was acknowledged after an fsync on only ${synced} of 3 nodes`)
    }
    t.pass(`each of ${ONE_BY_ONE} appends was fsynced on a majority`)

    const before = syncs()
    const groups = Array.from({ length: AT_ONCE }, (_, i) => 1 + (i % GROUPS))
    await Promise.all(groups.map(group => append(leaders.get(group)!, group)))
    syncs().forEach((count, node) => {
      const shared = count - before[node]!
      t.ok(
        shared < AT_ONCE / 4,
        `${shared} fsyncs on ${NAMES[node]} for ${AT_ONCE} appends to ${GROUPS} groups`
      )
    })
  }
)

/** Starts `bare-node.js` under strace. */
async function startTraced(t: Test, options: BareNodeOptions) {
  const server = ServerProcess.launch({
    prefix: ['strace', '-f', '--seccomp-bpf', '-qq', '-e', 'trace=fdatasync,fsync', '-o', 'syncs'],
    program: [join(import.meta.dirname, 'bare-node.js'), JSON.stringify(options)],
    env: { UV_THREADPOOL_SIZE: '16' },
    host: '127.0.0.1'
  })
  t.teardown(() => server.remove())
  return { probe: await ProbeClient.toServer(server), trace: join(server.directory, 'syncs') }
}

/** Counts completed fsync calls. strace splits a call over two lines when another thread interrupts it. */
function countSyncs(file: string): number {
  const lines = readFileSync(file, 'utf8').split('\n')
  return lines.filter(line => /(fdatasync|fsync).*= 0$/.test(line)).length
}

/** Waits until no node is fsyncing, so that a late fsync for the previous append is not credited to the next one. */
async function settled(syncs: () => number[]): Promise<number[]> {
  for (let before = syncs(); ;) {
    await new Promise(resolve => setTimeout(resolve, 20))
    const now = syncs()
    if (now.every((count, node) => count === before[node])) return now
    before = now
  }
}

function append(leader: ProbeClient, group: number): Promise<void> {
  const body = Buffer.alloc(104)
  body.writeUInt32BE(group, 0)
  return new Promise((resolve, reject) =>
    leader.call(ProbeCall.propose, body, error => (error === undefined ? resolve() : reject(error)))
  )
}
