import { once } from 'node:events'
import { createServer, connect as dial, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { connect } from '../../../src/client/entry.js'
import { gate } from '../../client/support/helpers.js'
import { startServer } from '../../client/support/servers.js'
import { Caller, Handler, queriesWith, queryRequest } from '../../messaging/query/fixtures.js'
import { until } from '../../support/until.js'

t.test('without a known user-agent, the reported version decides whose streams are limited', async t => {
  for (const [version, expected] of [
    ['4.6', 52],
    ['', 100]
  ] as const) {
    const { queries, clients } = queriesWith()
    clients.connect('default', { clientId: 'handler', componentName: 'answers', tags: new Map(), version })
    const handler = new Handler(queries, { permits: 4 })
    for (let i = 0; i < 100; i++) {
      queries.query('default', queryRequest({ id: `q${i}`, streaming: true }), new Caller())
      handler.respond(`q${i}`)
      for (let permit = 0; permit < 2; permit++) handler.stream.addPermits('handler', 1)
    }
    t.equal(handler.queries.length, expected, `version '${version}'`)
  }
})

t.test('myelin/client is not limited behind a proxy that replaces the user-agent', async t => {
  const server = await startServer(t)
  const client = await connect({
    servers: [await startProxy(t, server.address)],
    concurrency: 4,
    onError() {}
  })
  const ended = gate()
  let started = 0
  await client.queries.handle('Follow', async function* () {
    started++
    yield 'first'
    await ended.opened
  })
  const results = Array.from({ length: 100 }, async () => {
    for await (const _ of client.queries.query({ type: 'Follow' }));
  })
  await until('all streams are in progress', () => started === 100, 10_000)
  ended.open()
  await Promise.all(results)
  await client.close()
  t.equal(started, 100)
})

/** Starts an HTTP/2 proxy that sends its own `user-agent`. Returns its address. */
async function startProxy(t: Test, target: string): Promise<string> {
  const upstream = dial(`http://${target}`).on('error', () => {})
  const proxy = createServer().on('stream', (down: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const up = upstream.request({ ...headers, 'user-agent': 'proxy' })
    let trailers = {}
    for (const stream of [down, up]) stream.on('error', () => {})
    down.on('wantTrailers', () => down.sendTrailers(trailers)).pipe(up)
    up.on('trailers', received => {
      trailers = received
    }).on('response', response => {
      if (down.destroyed) return
      down.respond(response, { waitForTrailers: true })
      up.pipe(down)
    })
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => {
    upstream.destroy()
    proxy.close()
  })
  return `127.0.0.1:${(proxy.address() as AddressInfo).port}`
}
