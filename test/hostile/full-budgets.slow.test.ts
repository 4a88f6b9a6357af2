import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import t from 'tap'
import { ListEventsCall } from '../../plugins/eventstore/event-service.js'
import type { StreamCall } from '../../src/wire/grpc/index.js'
import { type CallRights, wrapMessage } from '../../src/wire/index.js'
import { serveEvents } from '../plugins/eventstore/service-fixture.js'
import { eventually } from '../plugins/grpc/fixture.js'
import { listener, textRoute } from '../plugins/rest/fixtures.js'
import { MIB, smallAdmission, testOwner } from '../support/admission.js'

t.test(
  "unfinished HTTP bodies use only their caller's share of memory, do not lock out other callers, and are released",
  async t => {
    const admission = smallAdmission(16 * MIB)
    const http = listener(t, {
      admission,
      async guard(request) {
        const identity = { id: request.headers.from }
        request.rights = { isIdentified: true, identity, check() {} } as unknown as CallRights
        return undefined
      }
    })
    await http.listen([textRoute('/', 'taken', { method: 'POST', operation: 'AUTHENTICATED' })])
    const metric = (metricName: string, limit?: string) =>
      [...http.measurements()].find(({ name, tags }) => name === metricName && tags?.limit === limit)?.value
    const post = (caller: string, declaredBytes: number, sentBytes = declaredBytes) => {
      const socket = connectTcp(http.port, '127.0.0.1').on('error', () => {})
      t.teardown(() => socket.destroy())
      socket.write(
        `POST / HTTP/1.1\r\nHost: x\r\nFrom: ${caller}\r\nContent-Length: ${declaredBytes}\r\n\r\n`
      )
      socket.write(Buffer.alloc(sentBytes, 'x'))
      return socket
    }
    const unfinished = Array.from({ length: 9 }, () => post('greedy', MIB, MIB - 1))
    await eventually(() => admission.memory.used > 9 * MIB, 'the bodies have arrived')
    t.match(String(await once(post('greedy', MIB), 'data')), /^HTTP\/1.1 429 .*AXONIQ-1900.*caller-percent/s)
    t.match(String(await once(post('modest', MIB / 2), 'data')), /^HTTP\/1.1 200 /)
    t.equal(metric('myelin.http.limited', 'bodies'), 1)
    for (const socket of unfinished) socket.destroy()
    await eventually(
      () => admission.memory.node.children.get('<greedy>')!.used < MIB,
      'the bodies are released'
    )
    t.match(String(await once(post('greedy', MIB), 'data')), /^HTTP\/1.1 200 /)
  }
)

t.test(
  "excluded payload types use only their client's share of memory, do not lock out other callers, and are released",
  async t => {
    const { node } = await serveEvents(t)
    const { memory } = smallAdmission(16 * MIB)
    const exclude = (peer: string, typeBytes: number) => {
      const reservation = memory.reserve(testOwner(peer))
      const call = new ListEventsCall({ memory: reservation } as StreamCall, node.store)
      call.onMessage(wrapMessage(6, wrapMessage(1, Buffer.alloc(typeBytes, 'x'))))
      t.teardown(() => call.onCancel())
      return reservation
    }
    const greedy = Array.from({ length: 6 }, () => exclude('greedy', 2 * MIB - 64))
    t.equal(memory.used, 8 * MIB)
    const modest = exclude('modest', MIB)
    t.ok(modest.amount > MIB)
    for (const reservation of [...greedy, modest]) reservation.close()
    t.equal(memory.used, 0)
  }
)
