import { EventEmitter } from 'node:events'
import { connect, type Socket } from 'node:net'
import t from 'tap'
import { RequestLimits } from '../../../plugins/rest/request-limits.js'
import { systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'
import { MIB, smallAdmission } from '../../support/admission.js'
import { until } from '../../support/cluster-processes.js'
import { listener, textRoute } from './fixtures.js'

t.test('a request stays charged while its handler runs, even if the caller has disconnected', async t => {
  const admission = smallAdmission(16 * MIB)
  const http = listener(t, { admission })
  let signal: AbortSignal | undefined
  let finish = () => {}
  const handle = (request: { signal: AbortSignal }) => {
    signal = request.signal
    return new Promise<object>(resolve => {
      finish = () => resolve({})
    })
  }
  await http.listen([textRoute('/slow', '', { method: 'POST', handle })])
  const body = 'x'.repeat(MIB / 2)
  const socket = connect(http.port, '127.0.0.1')
  socket.write(
    `POST /slow HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\nContent-Length: ${body.length}\r\n\r\n${body}`
  )
  await until('the handler runs', () => signal !== undefined)
  socket.destroy()
  await until('the server has noticed the disconnect', () => signal!.aborted)
  t.ok(admission.memory.used > body.length)
  finish()
  await until('the memory is released', () => admission.memory.used === 0)
})

t.test(
  'large bodies are parsed a few per event loop iteration, and dropped if their caller leaves',
  async t => {
    const limits = new RequestLimits(systemClock)
    const parsed: number[] = []
    const requests = [MIB, MIB, MIB, MIB, 100].map((length, i) => {
      const request = { socket: new EventEmitter() as Socket, body: 'x'.repeat(length) as string | undefined }
      limits.paceBody(request, () => parsed.push(i))
      return request
    })
    t.same(parsed, [0, 1, 4], 'a small body does not wait')
    Object.assign(requests[2]!.socket, { destroyed: true }).emit('close')
    t.equal(requests[2]!.body, undefined)
    await yieldToEventLoop(systemClock)
    t.same(parsed, [0, 1, 4, 3])
  }
)
