import { once } from 'node:events'
import { type AddressInfo, createServer, connect as dial } from 'node:net'
import t from 'tap'
import { encode } from '../../src/client/calls/call.js'
import { connect } from '../../src/client/entry.js'
import { toTaggedEvent } from '../../src/client/events/transaction.js'
import { OwnTransport } from '../../src/client/grpc/own/own-transport.js'
import { rpcs } from '../../src/client/index.js'
import { resolveOptions } from '../../src/client/options.js'
import { Flag, FrameType, PREFACE } from '../../src/wire/http2/frames.js'
import { frame } from '../wire/http2/support/fake-socket.js'
import { readFrames } from './support/faulty-proxy.js'
import { gate } from './support/helpers.js'
import { CONTEXTS, startServer } from './support/servers.js'

t.test('a proxy that half-closes a cancelled append before it resets it commits nothing', async t => {
  const { address, grpcPort } = await startServer(t)
  const forwarded = gate()
  // Like HAProxy 2.6, it passes on the headers but not the settings, and sends END_STREAM before RST_STREAM.
  const proxy = createServer(down => {
    const up = dial(grpcPort, '127.0.0.1')
    for (const socket of [down, up]) socket.on('error', () => {})
    up.pipe(down).on('close', () => up.destroy())
    readFrames(down, PREFACE.length, bytes => {
      const [type, flags] = [bytes[3], bytes[4]!]
      if (type === FrameType.SETTINGS) up.write(frame(type, flags, 0))
      else if (type !== FrameType.RST_STREAM) up.write(bytes)
      else up.write(Buffer.concat([frame(FrameType.DATA, Flag.END_STREAM, bytes.readUInt32BE(5)), bytes]))
      if (type === FrameType.DATA) forwarded.open()
    })
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const endpoint = { address: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }
  const transport = new OwnTransport(endpoint, { proxy: false, tls: undefined })
  const client = await connect({ servers: [address], context: CONTEXTS.dcb })
  t.teardown(async () => {
    transport.close()
    proxy.close()
    await client.close()
  })
  function startAppend(type: string) {
    const { path, request } = rpcs.DcbEventStore.Append
    const ended = gate()
    const listener = { onMessage() {}, onDrain() {}, onStatus: ended.open }
    const call = transport.start(path, { 'axoniq-context': CONTEXTS.dcb }, listener)
    const event = toTaggedEvent({ options: resolveOptions({}) }, 'event', { type })
    call.write(encode(request, { condition: undefined, event: [event] }))
    return { call, ended }
  }

  // An append that has to wait for the context would be cancelled in time anyway.
  await client.events.append([{ type: 'First', tags: {} }])
  const part = startAppend('Part')
  await forwarded.opened
  await client.events.head()
  part.call.cancel()
  const whole = startAppend('Whole')
  whole.call.end()
  await whole.ended.opened
  t.strictSame(await Array.fromAsync(client.events.source('all'), ({ type }) => type), ['First', 'Whole'])
})
