import t from 'tap'
import { CommandProviderInbound, CommandProviderOutbound } from '../../src/wire/generated/command.js'
import { GetEventsRequest } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { BytesClient } from '../support/bytes-client.js'
import { grpcHeaders, grpcMessage, RawConnection } from './support/raw-connection.js'
import { pause } from './support/server-monitor.js'
import { Siege } from './support/siege.js'
import { subscription } from './support/well-behaved-client.js'

const commandService = '/io.axoniq.axonserver.grpc.command.CommandService/OpenStream'
const listEvents = '/io.axoniq.axonserver.grpc.event.EventStore/ListEvents'

t.setTimeout(300_000)
const siege = await Siege.start(t)

t.test('a stream can register at most 10,000 commands', async t => {
  const client = new BytesClient(siege.server.address)
  t.teardown(() => client.close())
  const stream = client.duplex(commandService)
  stream.on('error', () => {})
  const acks = new Map<string, boolean>()
  stream.on('data', (bytes: Buffer) => {
    const { request } = decodeMessage(CommandProviderInbound, bytes)
    if (request?.$case === 'ack') acks.set(request.value.instructionId, request.value.success)
  })
  const send = (request: NonNullable<CommandProviderOutbound['request']>, instructionId: string) =>
    stream.write(encodeMessage(CommandProviderOutbound, { request, instructionId }))
  for (let number = 0; number < 10_020; number++)
    send({ $case: 'subscribe', value: subscription(`command-${number}`, 'greedy') }, `${number}`)
  send({ $case: 'subscribe', value: subscription('command-0', 'greedy') }, 'again')
  for (const endMs = Date.now() + 30_000; !acks.has('again') && Date.now() < endMs;) await pause(20)
  const refused = [...acks].filter(([, isSuccess]) => !isSuccess).map(([instructionId]) => instructionId)
  const beyond = Array.from({ length: 20 }, (_, number) => `${10_000 + number}`)
  t.equal(acks.size, 10_021, 'every registration gets a response')
  t.same(
    refused,
    beyond,
    'new registrations over the limit are rejected, but repeating an existing one succeeds'
  )
  await siege.server.waitFor(/suppressing further message errors/, 5_000)
  const loggedErrors = siege.server.output.match(/failed to process a message/g)?.length
  t.equal(loggedErrors, 10, 'only the first ten errors are logged')
  await siege.assertOthersServed(t)
  stream.cancel()
  client.close()
  await siege.assertRecovered(t)
})

t.test('invalid messages on a handler stream do not flood the log', async t => {
  const connection = new RawConnection(siege.server.grpcPort)
  await connection.ready
  const id = connection.call(commandService, grpcHeaders, () => {})
  const invalidMessages = Buffer.concat(Array<Buffer>(1_000).fill(grpcMessage(Buffer.from([0x0a, 0x7f]))))
  const lengthBefore = siege.server.output.length
  for (let batch = 0; batch < 20; batch++) await connection.writeAll(id, invalidMessages)
  await siege.assertOthersServed(t)
  t.ok(siege.server.output.length - lengthBefore < 10_000, '20,000 messages produce only a few log lines')
  connection.close()
  await siege.assertRecovered(t)
})

t.test('a stream can exclude at most 10,000 payload types, and further exclusions are ignored', async t => {
  const client = new BytesClient(siege.server.address)
  t.teardown(() => client.close())
  const others = Array.from({ length: 10_000 }, (_, number) => ({ type: `Other${number}`, revision: '' }))
  const happened = { type: 'Happened', revision: '' }
  t.equal(await receives(client, [...others.slice(1), happened]), false, 'the 10,000th type is excluded')
  t.equal(await receives(client, [...others, happened]), true, 'the next type is not excluded')
  client.close()
  await siege.assertRecovered(t, ['myelin_event_trackers'])
})

/** Returns whether a stream with these exclusions receives any event within 500 ms. */
async function receives(client: BytesClient, blacklist: GetEventsRequest['blacklist']): Promise<boolean> {
  const call = client.duplex(listEvents)
  let isReceived = false
  call.on('error', () => {})
  call.on('data', () => {
    isReceived = true
  })
  const request: GetEventsRequest = {
    trackingToken: 0,
    numberOfPermits: 1,
    clientId: 'picky',
    componentName: 'picky',
    processor: 'picky',
    blacklist: [],
    forceReadFromLeader: false
  }
  // One request may list at most 10,000 types.
  call.write(
    encodeMessage(GetEventsRequest, { ...request, numberOfPermits: 0, blacklist: blacklist.slice(0, -1) })
  )
  call.write(encodeMessage(GetEventsRequest, { ...request, blacklist: blacklist.slice(-1) }))
  for (const endMs = Date.now() + 500; !isReceived && Date.now() < endMs;) await pause(10)
  call.cancel()
  return isReceived
}
