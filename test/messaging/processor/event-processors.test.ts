import * as fc from 'fast-check'
import t from 'tap'
import {
  planEvenDistribution,
  type SegmentAssignment
} from '../../../src/messaging/processor/thread-number-balance.js'
import { FakeStream, messagingWith } from '../fixtures.js'
import {
  connectProcessor,
  processorIdentity,
  processorInfo,
  processorSegment
} from '../processor-fixtures.js'

t.test('pause and start are sent to every client that runs the processor, with one id', async t => {
  const { messaging } = messagingWith()
  const a = connectProcessor(messaging, 'a')
  const b = connectProcessor(messaging, 'b', { running: false })
  const c = connectProcessor(messaging, 'c', { processorName: 'another' })
  t.equal(await messaging.processors.pause(processorIdentity), 'success')
  t.same(
    [a.instructions, b.instructions, c.instructions],
    [['pauseEventProcessor'], ['pauseEventProcessor'], []]
  )
  t.equal(a.id(), b.id())
  t.equal(await messaging.processors.start(processorIdentity), 'success')
  t.same(a.instructions, ['pauseEventProcessor', 'startEventProcessor'])
})

t.test('an operation completes when all clients have responded, and fails if any of them failed', async t => {
  const { messaging, clock } = messagingWith()
  const a = connectProcessor(messaging, 'a')
  const b = connectProcessor(messaging, 'b')
  a.respondWith('failure')
  b.respondWith('nothing')
  const pausing = messaging.processors.pause(processorIdentity)
  let isOver = false
  pausing.catch(() => (isOver = true))
  await Promise.resolve()
  await new Promise(setImmediate)
  t.equal(isOver, false)
  b.session.result({ instructionId: b.id()!, success: true, error: undefined })
  await t.rejects(pausing, { code: 'AXONIQ-1004' })
  clock.advance(20_000)
})

t.test('an operation is only "accepted" if some clients acknowledge without a result', async t => {
  const { messaging } = messagingWith()
  connectProcessor(messaging, 'a')
  const out = new FakeStream()
  const old = messaging.platform.openStream('default', out)
  old.register({ clientId: 'old', componentName: 'c', tags: new Map(), version: '4.5' })
  old.processorInfo(processorInfo())
  const pausing = messaging.processors.pause(processorIdentity)
  await new Promise(setImmediate)
  old.ack({ instructionId: out.instructions()[0]!.instructionId, success: true, error: undefined })
  t.equal(await pausing, 'accepted')
})

t.test('an operation on a processor that no client runs is rejected', async t => {
  const { messaging } = messagingWith()
  connectProcessor(messaging, 'a')
  const unknown = { ...processorIdentity, context: 'other' }
  for (const operation of ['pause', 'start', 'split', 'merge'] as const) {
    await t.rejects(messaging.processors[operation](unknown), {
      code: 'AXONIQ-2800',
      message: /p in context other with token store store/
    })
  }
  await t.rejects(messaging.processors.move(unknown, 0, 'a'), { code: 'AXONIQ-2800' })
  await t.rejects(messaging.processors.balance(unknown, 'threadNumber'), { code: 'AXONIQ-2800' })
  await t.rejects(messaging.processors.split(processorIdentity), {
    code: 'AXONIQ-2800',
    message: /No client has claimed a segment/
  })
})

t.test('split chooses the largest segment, and the last one if several are equal', async t => {
  const { messaging } = messagingWith()
  const a = connectProcessor(messaging, 'a', { segmentStatus: [processorSegment(0, 2)] })
  const b = connectProcessor(messaging, 'b', { segmentStatus: [processorSegment(1, 2)] })
  await messaging.processors.split(processorIdentity)
  t.same([a.instructions, b.instructions], [[], ['splitEventProcessorSegment 1']])
  b.session.processorInfo(processorInfo({ segmentStatus: [processorSegment(1, 4), processorSegment(3, 4)] }))
  await messaging.processors.split(processorIdentity)
  t.same(
    [a.instructions, b.instructions],
    [['splitEventProcessorSegment 0'], ['splitEventProcessorSegment 1']]
  )
})

t.test('merge chooses the smallest segment, after other clients have released its sibling', async t => {
  const { messaging } = messagingWith()
  const a = connectProcessor(messaging, 'a', { segmentStatus: [processorSegment(0, 2)] })
  const b = connectProcessor(messaging, 'b', { segmentStatus: [processorSegment(1, 2)] })
  a.respondWith('nothing')
  const merging = messaging.processors.merge(processorIdentity)
  await new Promise(setImmediate)
  t.same([a.instructions, b.instructions], [['releaseSegment 0'], []], 'the merge waits for the release')
  a.session.result({ instructionId: a.id()!, success: true, error: undefined })
  await merging
  t.same(b.instructions, ['mergeEventProcessorSegment 1'])

  a.respondWith('success')
  a.session.processorInfo(processorInfo({ segmentStatus: [processorSegment(0, 2)] }))
  b.session.processorInfo(processorInfo({ segmentStatus: [processorSegment(1, 4), processorSegment(3, 4)] }))
  await messaging.processors.merge(processorIdentity)
  t.same(a.instructions.at(-1), 'releaseSegment 1')
  t.same(b.instructions.at(-1), 'mergeEventProcessorSegment 3')
})

t.test('one client cannot have an instruction that others have carried out count as rejected', async t => {
  const { messaging } = messagingWith()
  const [liar] = [connectProcessor(messaging, 'liar'), connectProcessor(messaging, 'honest')]
  liar.respondWith('nothing')
  const pausing = messaging.processors.pause(processorIdentity)
  while (liar.instructions.length === 0) await new Promise(setImmediate)
  const error = { errorCode: 'AXONIQ-1001', message: 'no', location: '', details: [] }
  liar.session.result({ instructionId: liar.id()!, success: false, error })
  await t.rejects(pausing, { code: 'AXONIQ-1004' })
})

t.test('a merge stops when a release fails', async t => {
  const { messaging } = messagingWith()
  const a = connectProcessor(messaging, 'a', { segmentStatus: [processorSegment(0, 2)] })
  const b = connectProcessor(messaging, 'b', { segmentStatus: [processorSegment(1, 2)] })
  a.respondWith('failure')
  await t.rejects(messaging.processors.merge(processorIdentity), { code: 'AXONIQ-1004' })
  t.same(b.instructions, [])
})

t.test('a move asks all other clients to release the segment', async t => {
  const { messaging } = messagingWith()
  const a = connectProcessor(messaging, 'a', {
    segmentStatus: [processorSegment(0, 2), processorSegment(1, 2)]
  })
  const b = connectProcessor(messaging, 'b')
  const c = connectProcessor(messaging, 'c', { availableThreads: 0 })
  t.equal(await messaging.processors.move(processorIdentity, 0, 'b'), 'success')
  t.same([a.instructions, b.instructions, c.instructions], [['releaseSegment 0'], [], ['releaseSegment 0']])
  t.equal(
    await messaging.processors.move(processorIdentity, 0, 'a'),
    'success',
    'the client already owns this segment'
  )
  t.equal(a.instructions.length, 1)
  await t.rejects(messaging.processors.move(processorIdentity, 0, 'c'), { code: 'AXONIQ-2802' })
  await t.rejects(messaging.processors.move(processorIdentity, 0, 'nobody'), { code: 'AXONIQ-2801' })
})

t.test('balancing', async t => {
  const instance = (clientId: string, capacity: number, ...segmentIds: number[]): SegmentAssignment => ({
    clientId,
    capacity,
    segmentIds
  })

  t.test('segments move until the counts are as even as the threads allow', async t => {
    t.same(planEvenDistribution([instance('a', 4, 0, 1, 2, 3), instance('b', 4)]), [
      { segmentId: 3, targetClientId: 'b' },
      { segmentId: 2, targetClientId: 'b' }
    ])
    t.same(
      planEvenDistribution([instance('a', 2, 0, 1), instance('b', 4, 2)]),
      [],
      'a difference of one remains'
    )
    t.same(
      planEvenDistribution([instance('a', 3, 0, 1, 2), instance('b', 0)]),
      [],
      'a client without threads gets no segment'
    )
    t.same(planEvenDistribution([]), [])
  })

  t.test('no segment is lost, no capacity is exceeded, and no better move remains', async () => {
    const segments = fc.array(fc.record({ count: fc.nat(8), free: fc.nat(8) }), {
      minLength: 1,
      maxLength: 6
    })
    fc.assert(
      fc.property(segments, shares => {
        let next = 0
        const instances = shares.map(({ count, free }, index) =>
          instance(`c${index}`, count + free, ...Array.from({ length: count }, () => next++))
        )
        const owner = new Map(
          instances.flatMap(({ clientId, segmentIds }) => segmentIds.map(id => [id, clientId]))
        )
        for (const { segmentId, targetClientId } of planEvenDistribution(instances))
          owner.set(segmentId, targetClientId)
        const counts = instances.map(
          ({ clientId }) => [...owner.values()].filter(id => id === clientId).length
        )
        const fits = instances.every(({ capacity }, index) => counts[index]! <= capacity)
        const isDone = instances.every(({ capacity }, target) =>
          counts.every(count => counts[target]! >= capacity || counts[target]! + 1 > count - 1)
        )
        return owner.size === next && fits && isDone
      })
    )
  })

  t.test('each move completes before the next starts, and an unknown strategy does nothing', async t => {
    const { messaging } = messagingWith()
    const a = connectProcessor(messaging, 'a', {
      segmentStatus: [0, 1, 2, 3].map(id => processorSegment(id, 4)),
      availableThreads: 0
    })
    const b = connectProcessor(messaging, 'b')
    await messaging.processors.balance(processorIdentity, 'threadNumber')
    t.same([a.instructions, b.instructions], [['releaseSegment 3', 'releaseSegment 2'], []])
    for (const strategy of ['default', 'disabled', 'whatever'])
      await messaging.processors.balance(processorIdentity, strategy)
    t.equal(a.instructions.length, 2)
  })
})
