import t from 'tap'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { event } from './store-fixture.js'
import { GroupHistory, Member } from './transfer-fixture.js'
import { disk } from './transfer-pair.js'

t.test('the first check that fails decides the error, and only some move the leadership', async t => {
  const member = await Member.open(disk(new GroupHistory()))
  t.teardown(() => member.close())
  const { store, manager, machine } = member
  const append = () => store.feature(aggregateFeature).append([event('', 0)])
  const check = async (code: string, message: RegExp, cannotWrite: boolean) => {
    await t.rejects(append(), { code, message })
    t.equal(machine.cannotWrite, cannotWrite)
  }
  await append()

  // Each reason is added to those before it, and takes precedence over them.
  manager.quotaOf = () => 1
  await check('AXONIQ-1900', /storage quota/, false)
  Object.defineProperty(store.state.applyThrottle, 'isBehind', { value: true })
  await check('AXONIQ-9100', /is full/, true)
  manager.writeSuspension = () => 'split brain'
  await check('AXONIQ-9100', /split brain/, true)
  Object.defineProperty(store.options.diskGuard, 'refusal', { value: 'nearly full' })
  await check('AXONIQ-9100', /nearly full/, true)
  store.closeStreams('closed')
  await check('AXONIQ-6000', /closed/, true)

  t.same([store.lastToken(), store.quota.rejections, store.quota.pendingBytes], [0, 1, 0])
})
