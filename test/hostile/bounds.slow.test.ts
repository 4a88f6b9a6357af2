import { connect } from 'node:net'
import t from 'tap'
import { CommandProviderOutbound, CommandResponse } from '../../src/wire/generated/command.js'
import { GetEventsRequest } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { until } from '../peers/call-recorder.js'
import { BytesClient } from '../support/bytes-client.js'
import { testEvent } from '../support/event-client.js'
import { grpcHeaders, grpcMessage, RawConnection } from './support/raw-connection.js'
import { isFullRun, mebibytes, pause } from './support/server-monitor.js'
import { Siege } from './support/siege.js'
import { floodSubscriber } from './support/subscription-flood.js'
import { commandBytes, subscription } from './support/well-behaved-client.js'

t.setTimeout(600_000)

const eventStore = '/io.axoniq.axonserver.grpc.event.EventStore'
const commandService = '/io.axoniq.axonserver.grpc.command.CommandService'
const mebibyte = 1024 * 1024
const noop = () => {}

t.test('idle connections use little memory, and only clients that ignore pings are disconnected', async t => {
  const count = isFullRun ? 10_000 : 2_000
  // This process responds to the pings of all connections, which takes a while on a busy machine.
  const siege = await Siege.start(t, { 'axoniq.axonserver.keep-alive-timeout': '20000' })
  await appendStock(siege)
  const before = siege.residentBytes
  const connections: RawConnection[] = []
  const startMs = Date.now()
  for (let number = 0; number < count; number++) {
    const connection = new RawConnection(siege.server.grpcPort)
    connections.push(connection)
    if (number % 100 === 99) await connection.ready
  }
  await Promise.all(connections.map(({ ready }) => ready))
  t.equal(await siege.watch.metric('grpc_server_connections'), count + 2, 'all connections are accepted')
  const eachBytes = (siege.residentBytes - before) / count
  t.comment(`${count} connections in ${Date.now() - startMs} ms, ${(eachBytes / 1024).toFixed(1)} KiB each`)
  await siege.assertOthersServed(t)
  const readers = Array.from({ length: 10 }, (_, number) => slowReader(siege, number % 2 === 0))
  t.equal(await siege.watch.reached('myelin_event_trackers', 10), 10)
  // By then, the older connections have had to respond to a ping too.
  t.equal(
    await siege.watch.settled('myelin_event_trackers', 5, 60_000),
    5,
    'readers that ignore pings are disconnected'
  )
  t.notOk(
    connections.some(({ isClosed }) => isClosed),
    'clients that respond to pings stay connected'
  )
  t.ok((siege.residentBytes - before) / count < 100 * 1024, 'each connection uses less than 100 KiB')
  for (const connection of [...connections, ...readers]) connection.close()
  await siege.assertRecovered(t, ['myelin_event_trackers'])
})

t.test('connections over the limit are refused, and existing ones keep working', async t => {
  const siege = await Siege.start(t, { 'myelin.grpc.max-connections': '50' })
  const connections = Array.from({ length: 100 }, () => new RawConnection(siege.server.grpcPort))
  await Promise.all(connections.map(({ ready }) => ready))
  await pause(200)
  t.equal(connections.filter(({ isClosed }) => isClosed).length, 52, 'all but 50 connections are closed')
  t.equal(
    await siege.watch.metric('grpc_server_connections_refused_total'),
    52,
    'refused connections are counted'
  )
  await siege.assertOthersServed(t)
  for (const connection of connections) connection.close()
  await siege.assertRecovered(t)
})

t.test('a thousand clients can connect at once to a node that is too busy to accept them', async t => {
  const { server } = await Siege.start(t)
  server.signal('SIGSTOP')
  const sockets = Array.from({ length: 1_000 }, () => connect(server.grpcPort, '127.0.0.1'))
  try {
    const connected = () => sockets.filter(socket => !socket.connecting).length
    await until('all are connected', () => connected() === sockets.length)
    t.pass('none has to retry')
  } finally {
    for (const socket of sockets) socket.destroy()
    server.signal('SIGCONT')
  }
})

t.test('a client that does not read uses no more memory than its stream buffer allows', async t => {
  const count = 1_000
  // Without pings, all clients stay connected at the same time, even on a slow machine.
  const siege = await Siege.start(t, { 'axoniq.axonserver.keep-alive-time': '0' })
  await appendStock(siege)
  const before = siege.residentBytes
  const growthBytes: number[] = []
  for (const round of [1, 2]) {
    const connections = Array.from({ length: count }, (_, number) => slowReader(siege, number % 2 === 0))
    t.equal(await siege.watch.reached('myelin_event_trackers', count), count, 'all clients are served')
    await siege.assertOthersServed(t, 4_000)
    growthBytes.push(siege.residentBytes - before)
    t.comment(
      `round ${round}: ${count} slow readers, ${(growthBytes.at(-1)! / count / 1024).toFixed(1)} KiB each`
    )
    for (const connection of connections) connection.close()
    await siege.assertRecovered(t, ['myelin_event_trackers'])
  }
  t.ok(growthBytes[0]! / count < 1024 * 1024, 'each client uses less than 1 MiB')
  t.ok(growthBytes[1]! - growthBytes[0]! < 200 * mebibyte, 'the second round reuses the memory of the first')
})

/** Appends more events than a connection can buffer. */
async function appendStock({ good }: Siege): Promise<void> {
  for (let batch = 0; batch < 40; batch++) await good.events.append(`stock-${batch}`, 0, 100, 2_000)
}

/** Opens an event stream and does not consume it: the client either lets its HTTP/2 window fill up or stops reading from the socket. */
function slowReader(siege: Siege, respondsToPings: boolean): RawConnection {
  const connection = new RawConnection(siege.server.grpcPort, { isReading: false })
  const request: GetEventsRequest = {
    trackingToken: 0,
    numberOfPermits: 1_000_000,
    clientId: 'slow',
    componentName: 'slow',
    processor: 'slow',
    blacklist: [],
    forceReadFromLeader: false
  }
  const id = connection.call(`${eventStore}/ListEvents`, grpcHeaders, noop)
  connection.write(id, grpcMessage(encodeMessage(GetEventsRequest, request)))
  if (!respondsToPings) void connection.ready.then(() => connection.stopReading())
  return connection
}

t.test('unfinished transactions share a memory limit', async t => {
  const [streams, eventsOfStream] = [70, 120]
  const siege = await Siege.start(t)
  const before = siege.residentBytes
  const event = grpcMessage(testEvent('never', 0, 60_000))
  let ended = 0
  const connections = await holdOpen(
    siege,
    streams,
    `${eventStore}/AppendEvent`,
    () => ended++,
    event,
    eventsOfStream
  )
  const heldBytes = await siege.watch.metric('myelin_admission_memory_bytes')
  t.comment(
    `${streams} appenders sent ${mebibytes(streams * eventsOfStream * event.length)}, ${mebibytes(heldBytes)} buffered, ` +
      `${ended} were rejected, memory grew by ${mebibytes(siege.residentBytes - before)}`
  )
  t.ok(ended > 0, 'transactions over the limit are rejected')
  t.ok(heldBytes <= (0.75 + 1 / 16) * 400 * mebibyte, 'the buffered events stay within the limit')
  t.ok(siege.residentBytes - before < 512 * mebibyte, 'memory stays bounded')
  for (const connection of connections) connection.close()
  await siege.assertRecovered(t)
})

t.test('unfinished messages share a memory limit', async t => {
  const [streams, sentBytes] = [200, 4 * mebibyte - 1000]
  // One context may then hold about 256 MB, including the reserve for light clients.
  const siege = await Siege.start(t, { 'myelin.admission.memory-max': '320MB' })
  const before = siege.residentBytes
  const message = grpcMessage(Buffer.alloc(4 * mebibyte)).subarray(0, sentBytes)
  let ended = 0
  const connections = await holdOpen(siege, streams, `${commandService}/Dispatch`, () => ended++, message, 1)
  t.comment(
    `${streams} callers sent ${mebibytes(streams * sentBytes)}, ${ended} were rejected, memory grew by ${mebibytes(siege.residentBytes - before)}`
  )
  t.ok(siege.residentBytes - before < 512 * mebibyte, 'memory stays bounded')
  await siege.assertOthersServed(t)
  for (const connection of connections) connection.close()
  await siege.assertRecovered(t)
})

/** Opens calls that send data and never half-close, ten per connection. */
async function holdOpen(
  siege: Siege,
  streams: number,
  path: string,
  ended: () => void,
  bytes: Buffer,
  times: number
): Promise<RawConnection[]> {
  const connections = Array.from(
    { length: Math.ceil(streams / 10) },
    () => new RawConnection(siege.server.grpcPort)
  )
  await Promise.all(connections.map(({ ready }) => ready))
  await Promise.all(
    Array.from({ length: streams }, async (_, number) => {
      const connection = connections[number % connections.length]!
      const id = connection.call(path, grpcHeaders, ended)
      for (let i = 0; i < times; i++) await connection.writeAll(id, bytes)
    })
  )
  await pause(500)
  return connections
}

t.test('once the queue of an unresponsive handler is full, further commands are rejected', async t => {
  const [commandCount, permits] = isFullRun ? [30_000, 5_000] : [12_000, 1_000]
  const queueMax = 10_000
  const siege = await Siege.start(t)
  const before = siege.residentBytes
  const handler = new BytesClient(siege.server.address)
  const stream = handler.duplex(`${commandService}/OpenStream`)
  stream.on('error', noop)
  const send = (request: NonNullable<CommandProviderOutbound['request']>) =>
    stream.write(encodeMessage(CommandProviderOutbound, { request, instructionId: 'x' }))
  send({ $case: 'subscribe', value: subscription('never', 'never') })
  send({ $case: 'flowControl', value: { clientId: 'never', permits } })
  await new Promise(resolve => stream.once('data', resolve))
  stream.on('data', noop)

  const callers = [1, 2, 3, 4].map(() => new BytesClient(siege.server.address))
  const responses = new Map<string, number>()
  let failed = 0
  const startMs = Date.now()
  for (let number = 0; number < commandCount; number++) {
    callers[number % callers.length]!.unary(
      `${commandService}/Dispatch`,
      commandBytes(`never/${number}`, 'never', 500)
    ).then(
      bytes => {
        const { errorCode } = decodeMessage(CommandResponse, bytes)
        responses.set(errorCode, (responses.get(errorCode) ?? 0) + 1)
      },
      () => failed++
    )
    if (number % 500 === 499) await new Promise(resolve => setImmediate(resolve))
  }
  const responseCount = () => [...responses.values()].reduce((sum, count) => sum + count, 0)
  const active = () => siege.watch.metric('axon_commands_active')
  for (
    const endMs = Date.now() + 60_000;
    responseCount() + (await active()) < commandCount && Date.now() < endMs;
  )
    await pause(100)
  const refused = responses.get('AXONIQ-1900') ?? 0
  // Under transport backpressure the handler gets no commands even though it has permits, so more commands may be rejected.
  t.ok(
    refused >= commandCount - permits - queueMax,
    'commands that exceed the permits and the queue are rejected'
  )
  t.equal(refused, responseCount(), 'every response so far is AXONIQ-1900')
  t.ok(commandCount - refused > queueMax, 'the remaining commands are pending')
  t.comment(
    `${commandCount} commands in ${Date.now() - startMs} ms, memory grew by ${mebibytes(siege.residentBytes - before)}`
  )
  await siege.assertOthersServed(t)
  t.ok(siege.residentBytes - before < 512 * mebibyte, 'memory stays bounded')

  stream.cancel()
  for (const endMs = Date.now() + 30_000; responseCount() < commandCount && Date.now() < endMs;)
    await pause(50)
  t.equal(
    responses.get('AXONIQ-4001'),
    permits,
    'commands already sent to the handler fail when it disconnects'
  )
  t.equal(
    responses.get('AXONIQ-4000'),
    commandCount - refused - permits,
    'queued commands fail for lack of a handler'
  )
  t.equal(failed, 0, 'every caller gets a response')
  handler.close()
  for (const caller of callers) caller.close()
  await siege.assertRecovered(t, ['axon_commands_active'])
})

t.test('a subscriber that does not read is disconnected', async t => {
  const siege = await Siege.start(t)
  const before = siege.residentBytes
  const flood = await floodSubscriber(siege.server)
  let growthBytes = 0
  for (const endMs = Date.now() + 60_000; !flood.isCutOff() && Date.now() < endMs;) {
    growthBytes = Math.max(growthBytes, siege.residentBytes - before)
    await pause(50)
  }
  t.ok(flood.isCutOff(), 'the subscriber is disconnected')
  t.comment(`after ${flood.updates()} updates of 10 KB, memory grew by at most ${mebibytes(growthBytes)}`)
  t.ok(growthBytes < 256 * mebibyte, 'memory stays bounded')
  await siege.assertOthersServed(t)
  flood.close()
  await siege.assertRecovered(t)
})
