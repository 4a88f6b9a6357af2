import { connect } from 'node:net'
import t from 'tap'
import { checkJsonValues } from '../../../plugins/rest/incoming-request.js'
import { MIB, smallAdmission } from '../../support/admission.js'
import { until } from '../../support/until.js'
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

t.test('limits the values of a JSON body by operation, and ignores the content of strings', async t => {
  const list = (length: number) => JSON.stringify(Array(length).fill(0))
  t.doesNotThrow(() => checkJsonValues(list(5_000), 'CREATE_APP'))
  t.throws(() => checkJsonValues(list(5_001), 'CREATE_APP'), {
    statusCode: 413,
    message: /more than 5000 JSON values/
  })
  t.throws(() => checkJsonValues('['.repeat(5_001), undefined), /JSON values/)
  t.doesNotThrow(() => checkJsonValues(list(15_000), 'APPEND_EVENT'))
  t.throws(() => checkJsonValues(list(15_001), 'APPEND_EVENT'), /JSON values/)
  t.doesNotThrow(() => checkJsonValues(JSON.stringify({ data: `"${list(50_000)}` }), 'CREATE_APP'))
  t.throws(() => checkJsonValues(`["\\\\",${list(5_000)}]`, 'CREATE_APP'), /JSON values/)
})
