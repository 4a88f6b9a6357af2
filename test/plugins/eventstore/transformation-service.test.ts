import t from 'tap'
import { transformationService } from '../../../plugins/eventstore/transformations/transformation-service.js'
import { transformationFeature } from '../../../src/eventstore/index.js'
import { systemClock } from '../../../src/kernel/index.js'
import { Transformation, TransformRequest, TransformRequestAck } from '../../../src/wire/generated/event.js'
import type { StreamMethod } from '../../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, OPERATIONS } from '../../../src/wire/index.js'
import { GroupHistory } from '../../eventstore/transfer-fixture.js'
import { disk } from '../../eventstore/transfer-pair.js'
import { fill, openMember, pollUntil } from '../../eventstore/transformations/transformation-fixture.js'
import { Caller } from '../../peers/caller.js'
import { NO_INTERCEPTION } from '../../support/interception.js'

async function serve() {
  const { store, eventStore } = await openMember(disk(new GroupHistory()))
  await fill(store, 1)
  const service = transformationService(eventStore, {
    interception: NO_INTERCEPTION,
    isEnabled: true,
    messageBytesMax: 1000,
    clock: systemClock,
    stallTimeoutMs: 60_000
  })
  const { path, open } = service.methods.find(({ kind }) => kind === 'bidiStream') as StreamMethod
  const caller = new Caller(path, open)
  const transformationId = { id: await store.feature(transformationFeature).start('') }
  const request = { $case: 'deleteEvent', value: { token: 0 } } as const
  return {
    store,
    service,
    caller,
    send: (sequence: number) =>
      caller.send(encodeMessage(TransformRequest, { transformationId, sequence, request })),
    acknowledged: () => caller.messages.map(message => decodeMessage(TransformRequestAck, message).sequence)
  }
}

t.test(
  'a client that does not read acknowledgements gets backpressure, and receives them all later',
  async t => {
    const { caller, send, acknowledged } = await serve()
    caller.isReading = false
    let sent = 0
    for (let tick = 0; tick < 200; tick++) {
      if (!caller.isPaused) send(sent++)
      await new Promise(setImmediate)
    }
    t.ok(sent < 100, `${sent} requests were accepted`)
    caller.halfClose()
    caller.drain()
    await pollUntil(() => caller.isOver)
    t.same([caller.outcome, acknowledged()], ['OK', [...Array(sent).keys()]])
  }
)

t.test('stores the requests before a rejected one, and none after it', async t => {
  const { caller, send, acknowledged } = await serve()
  for (const sequence of [0, 1, 2, 4, 3]) send(sequence)
  await pollUntil(() => caller.isOver)
  t.same(acknowledged(), [0, 1, 2])
  t.match(caller.error, { message: /Continue with sequence 3/ })
})

t.test('a stream that a client leaves open does not delay shutdown', async t => {
  const { service, caller } = await serve()
  service.drain!()
  t.match(caller.error, { message: /This node is shutting down/ })
})

t.test('applying and compacting require the more privileged role', async t => {
  const { methods } = (await serve()).service
  const guarded = methods.filter(({ operation }) => OPERATIONS[operation!].join() === 'TRANSFORM_ADMIN')
  t.same(
    guarded.map(({ path }) => path.split('/')[2]),
    ['ApplyTransformation', 'Compact']
  )
})

t.test(
  'transformations are listed page by page, so a client that does not read holds only one page',
  async t => {
    const { store, service } = await serve()
    const transformations = store.feature(transformationFeature)
    const ids = [transformations.progress.newest!.id]
    while (ids.length < 200) {
      await transformations.cancel(ids[0]!)
      ids.unshift(await transformations.start(''))
    }
    const { path, open } = service.methods.find(({ path }) =>
      path.endsWith('/Transformations')
    ) as StreamMethod
    const reads = t.capture(transformations, 'list', transformations.list)
    const caller = new Caller(path, open)
    caller.isReading = false
    caller.send('')
    await pollUntil(() => caller.messages.length > 0)
    for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate)
    t.equal(caller.messages.length, 64)
    const pages = await Promise.all(reads().map(read => 'returned' in read && read.returned))
    t.same(pages, [[]], 'the call does not retain the page while it waits')
    caller.drain()
    await pollUntil(() => caller.isOver)
    t.same(
      caller.messages.map(message => decodeMessage(Transformation, message).transformationId?.id),
      ids
    )
  }
)
