import t, { type Test } from 'tap'
import { BytesClient } from '../support/bytes-client.js'
import { ServerProcess } from '../support/server-process.js'
import { Random } from './support/random.js'
import { garbage, sendAndDisconnect } from './support/raw-frames.js'
import { listRpcs, type ServedRpc } from './support/reflection.js'
import { RpcAttacker } from './support/rpc-attacker.js'
import { isFullRun, mebibytes, pause, ServerMonitor } from './support/server-monitor.js'
import { WellBehavedClient } from './support/well-behaved-client.js'

const roundMs = Number(process.env.HOSTILE_ROUND_MS ?? (isFullRun ? 200_000 : 2_000))
const growthBytesMax = 96 * 1024 * 1024
const attackersPerRound = 48
/** These methods are not fuzzed, because a valid call could remove the context that all other calls use. */
const destructive =
  /(DeleteContext|DeleteReplicationGroup|AddNodeToReplicationGroup|RemoveNodeFromReplicationGroup)$/

t.setTimeout(roundMs * 3 + 60_000)

t.test('random input on the gRPC port neither crashes the server nor leaks calls', async t => {
  const random = Random.seeded()
  t.comment(`HOSTILE_SEED=${random.seed}`)
  const server = await ServerProcess.start()
  const watch = new ServerMonitor(server)
  t.teardown(async () => {
    watch.stop()
    await server.stop()
    await server.remove()
  })
  const rpcs = await servedRpcs(server)
  t.ok(rpcs.length >= 20, `${rpcs.length} rpcs are served`)
  const good = await WellBehavedClient.connect(server.address)
  t.teardown(() => good.close())

  const residentBytesByRound: number[] = []
  for (let round = 0; round < 3; round++) {
    const summary = await attackFor(roundMs, server, rpcs, random)
    t.equal(server.exitCode, null, 'the process is still running')
    await t.resolves(good.check(), 'another client is served')
    await assertReleased(t, watch)
    residentBytesByRound.push(watch.residentBytes)
    t.comment(`round ${round}: ${summary}, resident ${mebibytes(watch.residentBytes)}`)
  }
  watch.read()
  t.same(watch.findings, [], 'the log reports no internal error')
  const growth = residentBytesByRound[2]! - residentBytesByRound[1]!
  t.ok(growth < growthBytesMax, `memory grew by ${mebibytes(growth)} between two equal rounds`)
})

async function servedRpcs(server: ServerProcess): Promise<ServedRpc[]> {
  const client = new BytesClient(server.address)
  try {
    const rpcs = await listRpcs(client)
    return rpcs.filter(({ path }) => !destructive.test(path))
  } finally {
    client.close()
  }
}

async function attackFor(
  durationMs: number,
  server: ServerProcess,
  rpcs: readonly ServedRpc[],
  random: Random
) {
  const startMs = Date.now()
  const endMs = startMs + durationMs
  const attackers = Array.from(
    { length: attackersPerRound },
    () => new RpcAttacker(server.grpcPort, rpcs, random)
  )
  let garbageCount = 0
  const keepSendingGarbage = async () => {
    for (; Date.now() < endMs && server.exitCode === null; garbageCount++)
      await sendAndDisconnect(server.grpcPort, garbage(random), random)
  }
  const keepAttacking = async (attacker: RpcAttacker) => {
    while (Date.now() < endMs && server.exitCode === null) {
      await attacker.attack()
      // An attack may complete without any I/O, so yield to the event loop to let timers and sockets run.
      await new Promise(resolve => setImmediate(resolve))
    }
    attacker.close()
  }
  await Promise.all([...attackers.map(keepAttacking), keepSendingGarbage(), keepSendingGarbage()])
  const sum = (read: (attacker: RpcAttacker) => number) =>
    attackers.reduce((total, attacker) => total + read(attacker), 0)
  const calls = sum(attacker => attacker.calls)
  const perSecond = Math.round((calls * 1000) / (Date.now() - startMs))
  return (
    `${calls} calls (${perSecond}/s) on ${sum(attacker => attacker.connects)} connections, ` +
    `${sum(({ stats }) => stats.completed)} completed, ${sum(({ stats }) => stats.resets)} reset by the server, ` +
    `${garbageCount} connections that sent garbage`
  )
}

/** Checks that all of the attackers' calls and connections are closed. The well-behaved client has one stream and two connections. */
async function assertReleased(t: Test, watch: ServerMonitor): Promise<void> {
  const startMs = Date.now()
  t.equal(await watch.settled('grpc_server_calls_active', 1), 1, 'no attacker call is left open')
  t.equal(await watch.settled('grpc_server_connections', 2), 2, 'no attacker connection is left open')
  t.comment(`everything was released after ${Date.now() - startMs} ms`)
  for (const gauge of [
    'myelin_event_trackers',
    'axon_events_append_saturation_active_count',
    'axon_commands_active',
    'axon_queries_active',
    'axon_applications_saturation_connected_count',
    'myelin_topology_subscribers',
    'myelin_instructions_awaited'
  ])
    t.equal(await watch.settled(gauge, 0), 0, `${gauge} is 0`)
  t.ok(
    (await watch.settled('myelin_admission_memory_bytes', 100_000)) <= 100_000,
    'no memory is still charged'
  )
  await pause(500)
}
