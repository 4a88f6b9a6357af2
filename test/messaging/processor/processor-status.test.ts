import t from 'tap'
import { type ProcessorStatus, processorOverview } from '../../../src/messaging/index.js'
import type { EventProcessorInfo } from '../../../src/wire/generated/control.js'
import { messagingWith } from '../fixtures.js'
import {
  connectProcessor,
  processorIdentity,
  processorInfo,
  processorSegment
} from '../processor-fixtures.js'

t.test('a processor is identified by its name, context and token store', async t => {
  const { messaging } = messagingWith()
  connectProcessor(messaging, 'a', { segmentStatus: [processorSegment(0, 2)] })
  const b = connectProcessor(messaging, 'b', { segmentStatus: [processorSegment(1, 2)], mode: 'Tracking' })
  connectProcessor(messaging, 'c', { tokenStoreIdentifier: 'another' })
  connectProcessor(messaging, 'd', {}, 'other')
  b.session.processorInfo(
    processorInfo({ processorName: 'q', mode: 'Subscribing', isStreamingProcessor: false })
  )
  t.match(await messaging.processors.list(), [
    {
      ...processorIdentity,
      mode: 'Unknown',
      isStreaming: true,
      loadBalancingStrategy: 'threadNumber',
      instances: [
        { client: { clientId: 'a' }, capacity: 11 },
        { client: { clientId: 'b' }, capacity: 11 }
      ]
    },
    { name: 'q', mode: 'Subscribing', isStreaming: false },
    { tokenStoreIdentifier: 'another' },
    { context: 'other' }
  ])
  t.same(
    (await messaging.processors.ofComponent('component of b')).map(({ name }) => name),
    ['p', 'q']
  )
})

t.test("a client's latest report is used for 30 s", async t => {
  const { messaging, clock } = messagingWith()
  const a = connectProcessor(messaging, 'a')
  a.session.processorInfo(processorInfo({ running: false }))
  t.match(await messaging.processors.list(), [{ instances: [{ isRunning: false }] }])
  clock.advance(30_000)
  t.equal((await messaging.processors.list()).length, 1)
  clock.advance(1)
  t.same(await messaging.processors.list(), [])
})

t.test('at most 1000 processors are stored per client', async t => {
  const { messaging, clock } = messagingWith()
  const a = connectProcessor(messaging, 'a', { processorName: 'p0' })
  for (let number = 1; number < 1000; number++)
    a.session.processorInfo(processorInfo({ processorName: `p${number}` }))
  t.throws(() => a.session.processorInfo(processorInfo({ processorName: 'p1000' })), { code: 'AXONIQ-1900' })
  t.equal((await messaging.processors.list()).length, 1000)
  clock.advance(30_001)
  a.session.processorInfo(processorInfo({ processorName: 'p2000' }))
  t.equal((await messaging.processors.list()).length, 1, 'a new processor replaces the oldest one')
})

t.test('for an older client, the mode determines whether a processor is streaming', async t => {
  const { messaging } = messagingWith()
  connectProcessor(messaging, 'a', { mode: 'Tracking', isStreamingProcessor: false })
  t.match(await messaging.processors.list(), [{ isStreaming: true }])
})

t.test('10 free threads and 2 segments give a capacity of 12', async t => {
  const { messaging } = messagingWith()
  connectProcessor(messaging, 'a', {
    availableThreads: 10,
    segmentStatus: [processorSegment(0, 2), processorSegment(1, 2)]
  })
  t.equal((await messaging.processors.list())[0]?.instances[0]?.capacity, 12)
})

t.test('the status lists segments, clients and warnings for operators', async t => {
  const overview = async (...reports: Partial<EventProcessorInfo>[]) => {
    const { messaging } = messagingWith()
    for (const [index, report] of reports.entries()) connectProcessor(messaging, `client-${index}`, report)
    return processorOverview((await messaging.processors.list())[0] as ProcessorStatus)
  }
  t.same(
    await overview(
      { segmentStatus: [processorSegment(1, 2), processorSegment(2, 4)], availableThreads: 0 },
      { segmentStatus: [processorSegment(0, 4)], running: false }
    ),
    {
      fullName: 'p@store',
      warnings: [],
      freeThreadInstances: ['client-1'],
      activeThreads: 3,
      canPause: true,
      canPlay: true,
      canSplit: true,
      canMerge: true,
      trackers: [
        { ...processorSegment(0, 4), clientId: 'client-1' },
        { ...processorSegment(1, 2), clientId: 'client-0' },
        { ...processorSegment(2, 4), clientId: 'client-0' }
      ]
    }
  )
  const whole = await overview({ segmentStatus: [processorSegment(0, 1)] })
  t.match(whole, { canMerge: false, canPlay: false })
  t.strictSame(whole?.warnings, [])
  t.match(await overview({ running: false, segmentStatus: [processorSegment(0, 1)] }), {
    canPause: false,
    canSplit: false
  })
  t.match(await overview({ segmentStatus: [processorSegment(0, 2)] }), {
    warnings: ['Not all segments are claimed']
  })
  t.match(
    await overview({ segmentStatus: [processorSegment(0, 1)] }, { segmentStatus: [processorSegment(0, 1)] }),
    {
      warnings: ['Segment 0 is claimed by client-0 and client-1']
    }
  )
})

t.test('a node that did not respond is listed in the warnings', async t => {
  const { messaging } = messagingWith()
  connectProcessor(messaging, 'a', { segmentStatus: [processorSegment(0, 1)] })
  const [status] = await messaging.processors.list()
  t.same(processorOverview({ ...status!, silentNodes: ['node-2'] }).warnings, [
    'node-2 did not respond, so its clients are not listed'
  ])
})
