import { once } from 'node:events'
import { constants, createServer, connect as dial } from 'node:http2'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { encode } from '../../src/client/calls/call.js'
import { connect } from '../../src/client/entry.js'
import { toTaggedEvent } from '../../src/client/events/transaction.js'
import { OwnTransport } from '../../src/client/grpc/own/own-transport.js'
import { rpcs } from '../../src/client/index.js'
import { resolveOptions } from '../../src/client/options.js'
import { gate } from './support/helpers.js'
import { CONTEXTS, startServer } from './support/servers.js'

t.test('a proxy that half-closes a cancelled append before it resets it commits nothing', async t => {
  const { address } = await startServer(t)
  const [forwarded, cancelled] = [gate(), gate()]
  const upstream = dial(`http://${address}`).on('error', () => {})
  // Like HAProxy 2.6, it passes on the user agent, and `close` sends END_STREAM before RST_STREAM.
  const proxy = createServer().on('stream', (down, headers) => {
    const up = upstream.request(headers).on('error', () => {})
    down.on('error', () => {}).on('data', bytes => up.write(bytes, forwarded.open))
    down.on('close', () => up.close(constants.NGHTTP2_CANCEL, cancelled.open))
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const endpoint = { address: `127.0.0.1:${(proxy.address() as AddressInfo).port}` }
  const transport = new OwnTransport(endpoint, { proxy: false, tls: undefined })
  const client = await connect({ servers: [address], context: CONTEXTS.dcb })
  t.teardown(async () => {
    transport.close()
    upstream.destroy()
    proxy.close()
    await client.close()
  })

  const { path, request } = rpcs.DcbEventStore.Append
  const listener = { onMessage() {}, onDrain() {}, onStatus() {} }
  const call = transport.start(path, { 'axoniq-context': CONTEXTS.dcb }, listener)
  const first = toTaggedEvent({ options: resolveOptions({}) }, 'event', { type: 'Part' })
  call.write(encode(request, { condition: undefined, event: [first] }))
  await forwarded.opened
  call.cancel()
  await cancelled.opened
  await new Promise(resolve => upstream.ping(resolve))
  t.equal((await client.events.append([{ type: 'Whole', tags: {} }])).marker, 1)
})
