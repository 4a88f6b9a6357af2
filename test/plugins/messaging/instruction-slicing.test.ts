import t from 'tap'
import { InstructionStream } from '../../../plugins/messaging/instruction-stream.js'
import { ManualClock, Scheduler, silentLogger } from '../../../src/kernel/index.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { messageSchema, wrapMessage } from '../../../src/wire/index.js'
import { smallAdmission } from '../../support/admission.js'

const FIELDS = { subscribe: 1, response: 4 }

function setUp() {
  const clock = new ManualClock()
  const scheduler = new Scheduler(clock)
  const { memory } = smallAdmission()
  const events: string[] = []
  const open = (context: string, name: string) => {
    const note = (what: string) => () => events.push(`${name} ${what}`)
    const stream = new InstructionStream({
      call: {
        context,
        memory: memory.reserve({ context, caller: name, client: name }),
        pause: note('paused'),
        resume: note('resumed')
      } as unknown as StreamCall,
      stream: { clientId: name, resume: () => {}, close: note('closed'), terminate: note('terminated') },
      schema: messageSchema('command.CommandProviderOutbound'),
      fields: { ack: 5, instructionId: 6, outboundAck: 1 },
      nodeName: 'node',
      log: silentLogger,
      sender: 'handler',
      scheduler,
      isUrgent: field => field === FIELDS.response,
      process: field => {
        note(field === FIELDS.subscribe ? 'subscribed' : 'responded')()
        if (field === FIELDS.subscribe) clock.advance(10)
        return true
      }
    })
    return { stream, send: (field: number) => stream.onMessage(wrapMessage(field, Buffer.alloc(0))) }
  }
  return { scheduler, memory, events, open }
}

t.test(
  'costly instructions are spread over turns, in order per stream, and the contexts take turns',
  async t => {
    const { scheduler, memory, events, open } = setUp()
    const noisy = ['n1', 'n2', 'n3'].map(name => open('noisy', name))
    for (const { send } of noisy) send(FIELDS.subscribe)
    open('quiet', 'q').send(FIELDS.subscribe)
    for (const { send } of noisy.slice(0, 2)) send(FIELDS.response)
    noisy[2]!.stream.onCancel()
    t.ok(memory.node.used > 0, 'a stream is charged for until it has been closed')
    const turns = [events.splice(0)]
    while (scheduler.waiting > 0) {
      await new Promise(setImmediate)
      turns.push(events.splice(0))
    }
    t.same(turns, [
      ['n1 subscribed', 'n2 paused', 'n3 paused', 'q paused', 'n1 responded'],
      ['n2 subscribed'],
      ['q subscribed', 'q resumed'],
      ['n3 subscribed'],
      ['n2 responded', 'n2 resumed', 'n3 closed', 'n3 resumed']
    ])
    t.equal(memory.node.used, 0)
  }
)

t.test(
  'a message that waits for the scheduler is charged, and fails its call if it does not fit',
  async t => {
    const invalid = Buffer.alloc(300_000)
    for (const subscription of [invalid, wrapMessage(15, invalid)]) {
      const { scheduler, memory, open } = setUp()
      open('noisy', 'busy').send(FIELDS.subscribe)
      const large = wrapMessage(FIELDS.subscribe, subscription)
      open('noisy', 'n').stream.onMessage(large)
      t.ok(memory.used >= 300_000)
      t.throws(() => open('noisy', 'n').stream.onMessage(large), { code: 'AXONIQ-1900' })
      while (scheduler.waiting > 0) await new Promise(setImmediate)
      t.equal(memory.used, 0)
    }
  }
)

t.test('the outline of an oversize message is charged while the message arrives', async t => {
  const { scheduler, memory, open } = setUp()
  const begin = () => open('noisy', 'n').stream.onOversize(new Error('too large'))
  const readers = [begin(), begin()]
  t.throws(begin, { code: 'AXONIQ-1900' })
  for (const reader of readers) reader.end()
  while (scheduler.waiting > 0) await new Promise(setImmediate)
  t.equal(memory.used, 0)
})
