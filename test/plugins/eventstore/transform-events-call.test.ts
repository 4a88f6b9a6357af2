import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { TransformEventsCall } from '../../../plugins/eventstore/transformations/transformation-service.js'
import type { ChangeRequest } from '../../../src/eventstore/index.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { smallAdmission, testOwner } from '../../support/admission.js'

t.test('a request that is being stored stays charged after its call is cancelled', async t => {
  const { memory } = smallAdmission()
  const call = { memory: memory.reserve(testOwner()), resume() {} } as StreamCall
  let finish = (_count: number) => {}
  const listener = new TransformEventsCall(call, {
    store: () => new Promise(resolve => (finish = resolve)),
    streams: new Set(),
    read: () => ({}) as ChangeRequest
  })
  listener.onMessage(Buffer.alloc(100_000))
  call.memory.close()
  listener.onCancel()
  t.equal(memory.used, 100_000)
  finish(1)
  await setImmediate()
  t.equal(memory.used, 0)
})
