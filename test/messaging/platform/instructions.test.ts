import t from 'tap'
import { ALL_RIGHTS, QuotingError } from '../../../src/wire/index.js'
import { messagingWith } from '../fixtures.js'
import { ack, connect, info, processor } from '../platform-fixtures.js'

t.test('instructions', async t => {
  const pausing = async (version?: string) => {
    const fixture = messagingWith()
    const client = connect(fixture.messaging, version === undefined ? {} : { version })
    client.session.processorInfo(info('p'))
    const outcome = fixture.messaging.processors.pause(processor)
    await new Promise(setImmediate)
    const [instruction] = client.out.instructions()
    return { ...fixture, ...client, outcome, id: instruction!.instructionId, instruction }
  }

  t.test("carry a random id, and complete with the client's result", async t => {
    const { session, outcome, id, instruction } = await pausing()
    t.match(instruction, { request: { $case: 'pauseEventProcessor', value: { processorName: 'p' } } })
    t.not(id, '')
    session.ack(ack(''))
    session.ack(ack(id))
    session.result(ack('another'))
    session.result(ack(id))
    t.equal(await outcome, 'success')
  })

  t.test('complete with the ack when an old client sends no result', async t => {
    for (const version of ['4.5.2', '']) {
      const { session, outcome, id } = await pausing(version)
      session.ack(ack(id))
      t.equal(await outcome, 'accepted')
    }
  })

  t.test('fail immediately when the client reports them as unsupported', async t => {
    const { session, outcome, id } = await pausing()
    session.ack(ack(id, false, 'AXONIQ-1002'))
    await t.rejects(outcome, { code: 'AXONIQ-1002' })
  })

  t.test("fail with the client's error code", async t => {
    for (const [given, code] of [
      ['AXONIQ-1004', 'AXONIQ-1004'],
      ['AXONIQ-1003', 'AXONIQ-1003'],
      ['', 'AXONIQ-1004'],
      ['OWN-1', 'AXONIQ-1004']
    ] as const) {
      const { session, outcome, id } = await pausing()
      session.result(ack(id, false, given))
      await t.rejects(outcome, { code, message: /client failed to execute the instruction$/ })
      await t.rejects(QuotingError.shownTo(ALL_RIGHTS, 'default', outcome), { code, message: /: refused$/ })
    }
  })

  t.test('time out after 10 s, checked every 5 s', async t => {
    const { clock, outcome, messaging, session, id } = await pausing()
    clock.advance(9999)
    t.equal(messaging.instructions.awaited, 1)
    clock.advance(5001)
    await t.rejects(outcome, { code: 'AXONIQ-11000', message: /from client within 10000 ms/ })
    t.equal(messaging.instructions.awaited, 0)
    session.result(ack(id))
    t.equal(messaging.instructions.awaited, 0, 'a late result is ignored')
  })

  t.test('are rejected while 1000 responses are outstanding in their context', async t => {
    const { messaging } = messagingWith()
    const { session } = connect(messaging)
    session.processorInfo(info('p'))
    const outcomes = Array.from({ length: 1000 }, () => messaging.processors.pause(processor))
    await t.rejects(messaging.processors.pause(processor), { code: 'AXONIQ-1900' })
    t.equal(messaging.instructions.awaited, 1000)
    const other = { context: 'other', clientId: 'other', version: '4.6', write: () => true }
    const accepted = messaging.instructions.send([other], { $case: 'requestReconnect', value: {} })
    messaging.instructions.disconnected(other)
    await t.rejects(accepted, { code: 'AXONIQ-6001' }, 'another context is not affected')
    session.close('gone')
    t.ok((await Promise.allSettled(outcomes)).every(({ status }) => status === 'rejected'))
    t.equal(messaging.instructions.awaited, 0)
  })
})
