import t, { type Test } from 'tap'
import { builtInSchema, digestOf, scheduleFeature } from '../../../src/eventstore/index.js'
import { SchedulerMode } from '../../../src/wire/generated/schedules.js'
import { event } from '../../eventstore/store-fixture.js'
import { serveEvents } from './service-fixture.js'

const KEY = 'key:k'
const [first, second] = [event('', 0, 5, 'first'), event('', 0, 5, 'second')]

/** The clock stands still, so only the test publishes events. */
async function setUp(t: Test) {
  const { node } = await serveEvents(t)
  node.store.state.featureVersion = builtInSchema().featureVersionMax
  const schedules = node.store.feature(scheduleFeature)
  await schedules.schedule(0, first, KEY)
  return { node, schedules }
}

t.test('a publication that follows a replacement in the log stores neither event', async t => {
  const { node, schedules } = await setUp(t)
  await schedules.schedule(9e12, second, KEY)
  await schedules.fire([KEY])
  t.same([node.store.lastToken(), schedules.count], [-1, 1])
  await schedules.schedule(0, second, KEY)
  await schedules.fire([KEY, KEY])
  t.match((await node.readStream()).map(String), { length: 1, 0: /second/ })
})

t.test('an erasure does not overwrite a replacement', async t => {
  const { schedules } = await setUp(t)
  await schedules.schedule(0, second, KEY)
  t.equal(await schedules.update(KEY, event('', 0), '', digestOf(first)), false)
  t.same((await schedules.get(KEY))?.event, second)
})

t.test('only an import changes a disarmed context, and only a disarmed one', async t => {
  const { node, schedules } = await setUp(t)
  await t.rejects(schedules.import(0, undefined, KEY), /are armed/)
  await schedules.setMode(SchedulerMode.DISARMED)
  await schedules.fire([KEY])
  await t.rejects(schedules.cancel(KEY), /are disarmed/)
  await t.rejects(schedules.schedule(0, second), /are disarmed/)
  await schedules.import(1, undefined, KEY)
  t.same([node.store.lastToken(), schedules.count], [-1, 1])
  await schedules.import(0, undefined, KEY)
  t.equal(schedules.count, 0)
})
