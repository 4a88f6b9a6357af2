import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { ListEventsCall } from '../../plugins/eventstore/list-events.js'
import { ReadLimits } from '../../plugins/eventstore/read-limits.js'
import type { StreamCall } from '../../src/wire/grpc/index.js'
import { type CallRights, wrapMessage } from '../../src/wire/index.js'
import { serveEvents } from '../plugins/eventstore/service-fixture.js'
import { listener, textRoute } from '../plugins/rest/fixtures.js'

const MIB = 1024 * 1024

t.test(
  'unfinished HTTP bodies use at most 64 MiB, do not lock out other callers, and are released',
  async t => {
    const http = listener(t, {
      async guard(request) {
        const identity = { id: request.headers.from }
        request.rights = { isIdentified: true, identity, check() {} } as unknown as CallRights
        return undefined
      }
    })
    await http.listen([textRoute('/', 'taken', { method: 'POST', operation: 'AUTHENTICATED' })])
    const metric = (metricName: string, limit?: string) =>
      [...http.measurements()].find(({ name, tags }) => name === metricName && tags?.limit === limit)?.value
    const assertBuffered = async (bytes: number) => {
      const endMs = Date.now() + 20_000
      while (metric('myelin.http.bodies') !== bytes && Date.now() < endMs) await sleep(10)
      t.equal(metric('myelin.http.bodies'), bytes)
    }
    const post = (caller: string, declaredBytes: number, sentBytes = declaredBytes) => {
      const socket = connectTcp(http.port, '127.0.0.1').on('error', () => {})
      t.teardown(() => socket.destroy())
      socket.write(
        `POST / HTTP/1.1\r\nHost: x\r\nFrom: ${caller}\r\nContent-Length: ${declaredBytes}\r\n\r\n`
      )
      socket.write(Buffer.alloc(sentBytes, 'x'))
      return socket
    }
    const unfinished = Array.from({ length: 64 }, () => post('greedy', MIB, MIB - 1))
    await assertBuffered(64 * (MIB - 1))
    t.match(String(await once(post('greedy', 1000), 'data')), /^HTTP\/1.1 429 /)
    t.match(String(await once(post('modest', 1000), 'data')), /^HTTP\/1.1 200 /)
    t.equal(metric('myelin.http.limited', 'bodies'), 1)
    for (const socket of unfinished) socket.destroy()
    await assertBuffered(0)
    t.match(String(await once(post('greedy', MIB), 'data')), /^HTTP\/1.1 200 /)
  }
)

t.test(
  'excluded payload types use at most 64 MiB, do not lock out other callers, and are released',
  async t => {
    const { node } = await serveEvents(t)
    const limits = new ReadLimits()
    const { blacklists } = limits
    const exclude = (peer: string, typeBytes: number) => {
      const call = new ListEventsCall({ peer, end: () => {} } as StreamCall, node.store, limits)
      call.onMessage(wrapMessage(6, wrapMessage(1, Buffer.alloc(typeBytes, 'x'))))
      return call
    }
    const greedy = Array.from({ length: 34 }, () => exclude('greedy', 2 * MIB - 64))
    t.equal(blacklists.usedBytes, 64 * MIB)
    const modest = exclude('modest', 100)
    t.ok(blacklists.usedBytes > 64 * MIB)
    for (const call of greedy) call.onCancel()
    modest.onHalfClose()
    t.equal(blacklists.usedBytes, 0)
  }
)
