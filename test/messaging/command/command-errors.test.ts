import t from 'tap'
import { dispatchMany, handler } from '../command-fixtures.js'
import { Answers, command, commandResponse, defaultOptions, messagingWith } from '../fixtures.js'

t.test('errors that the server creates', async t => {
  t.test('AXONIQ-4000: the command has no handler; clients compare this error text', async t => {
    const { messaging } = messagingWith()
    handler(messaging.commands, { context: 'other' })
    const answers = new Answers()
    t.equal(messaging.commands.dispatch('default', command({ id: 'c1' }), answers.reply), undefined)
    t.match(answers.all, [
      {
        requestIdentifier: 'c1',
        errorCode: 'AXONIQ-4000',
        errorMessage: {
          message: 'No Handler for command: order',
          location: 'AxonServer',
          errorCode: ''
        },
        payload: undefined
      }
    ])
    t.strictSame(answers.all[0]?.errorMessage?.details, [])
    t.match(answers.all[0]?.messageIdentifier, /^id-/)
    t.equal(messaging.commands.inProgress, 0)
  })

  t.test('AXONIQ-1900: 10,000 commands may wait for a handler, 11,000 with a higher priority', async t => {
    const { messaging } = messagingWith()
    const { stream } = handler(messaging.commands, { permits: 0 })
    const waiting = new Answers()
    dispatchMany(messaging.commands, 10_000, waiting)
    t.same(waiting.bytes, [])
    const refused = new Answers()
    dispatchMany(messaging.commands, 1, refused)
    dispatchMany(messaging.commands, 1, refused, { priority: -1 })
    t.same(refused.codes, ['AXONIQ-1900', 'AXONIQ-1900'])
    dispatchMany(messaging.commands, 1000, waiting, { priority: 1 })
    t.same(waiting.bytes, [])
    dispatchMany(messaging.commands, 1, refused, { priority: 1 })
    t.equal(refused.codes.length, 3)
    t.match(refused.all[2]?.errorMessage?.message, /queue for handler handler is full \(11000 messages\)/)
    t.equal(messaging.commands.inProgress, 11_000, 'refused commands are not in progress')
    t.equal(stream.queue.refused, 3)
  })

  t.test('AXONIQ-1900: too many commands are in progress on the node or in the context', async t => {
    const { messaging } = messagingWith({
      commands: { ...defaultOptions.commands, inProgressMax: 5, inProgressPerContextMax: 3 }
    })
    const here = handler(messaging.commands)
    handler(messaging.commands, { context: 'other' })
    const answers = new Answers()
    dispatchMany(messaging.commands, 3, answers)
    t.same(answers.codes, [])
    dispatchMany(messaging.commands, 1, answers)
    t.match(answers.all[0]?.errorMessage?.message, /in context default \(the limit is 3\)/)
    for (let number = 0; number < 3; number++) messaging.commands.dispatch('other', command(), answers.reply)
    t.same(answers.codes, ['AXONIQ-1900', 'AXONIQ-1900'])
    t.match(answers.all[1]?.errorMessage?.message, /on this server \(the limit is 5\)/)
    here.stream.respond(commandResponse(here.out.commandIds()[0]!))
    dispatchMany(messaging.commands, 1, answers)
    t.equal(answers.bytes.length, 3, 'an answer allows one more command')
  })

  t.test(
    'AXONIQ-4005: a second command with the id of a pending one is refused, and the first is unaffected',
    async t => {
      const { messaging } = messagingWith()
      const { stream, out } = handler(messaging.commands)
      const first = new Answers()
      const second = new Answers()
      messaging.commands.dispatch('default', command({ id: 'same' }), first.reply)
      messaging.commands.dispatch('default', command({ id: 'same' }), second.reply)
      t.same(second.codes, ['AXONIQ-4005'])
      t.equal(out.written.length, 1)
      stream.respond(commandResponse('same'))
      t.same(first.codes, [''])
      messaging.commands.dispatch('default', command({ id: 'same' }), second.reply)
      t.equal(out.written.length, 2)
    }
  )

  t.test('AXONIQ-4002: a command has no answer after 300 to 305 s; a late answer is dropped', async t => {
    const { messaging, clock } = messagingWith()
    const { stream, out } = handler(messaging.commands, { permits: 1 })
    clock.advance(2000)
    const answers = new Answers()
    messaging.commands.dispatch('default', command({ id: 'delivered' }), answers.reply)
    messaging.commands.dispatch('default', command({ id: 'waiting' }), answers.reply)
    clock.advance(299_999)
    t.same(answers.codes, [])
    clock.advance(5001)
    t.same(answers.codes, ['AXONIQ-4002', 'AXONIQ-4002'])
    t.same(
      answers.all.map(({ requestIdentifier }) => requestIdentifier),
      ['delivered', 'waiting']
    )
    stream.respond(commandResponse('delivered'))
    stream.addPermits('handler', 5)
    t.equal(answers.bytes.length, 2)
    t.same(out.commandIds(), ['delivered'], 'an expired command is no longer delivered')
    t.equal(messaging.commands.inProgress, 0)
  })

  t.test('AXONIQ-4001: the handler stream ends after the command was delivered', async t => {
    const { messaging } = messagingWith()
    const { stream } = handler(messaging.commands)
    const answers = new Answers()
    dispatchMany(messaging.commands, 2, answers)
    stream.close('connection lost')
    t.same(answers.codes, ['AXONIQ-4001', 'AXONIQ-4001'])
    t.match(answers.all[0]?.errorMessage?.message, /handler handler was lost \(connection lost\)/)
    dispatchMany(messaging.commands, 1, answers)
    t.equal(answers.codes[2], 'AXONIQ-4000')
  })

  t.test('bytes that are not a valid command are refused, and no state is kept for them', async t => {
    const { messaging } = messagingWith()
    const { out } = handler(messaging.commands)
    const damages = {
      'a name that is cut off': [0x0a, 0x7f],
      'an invalid payload': [0x22, 3, 10, 5, 65],
      'invalid metadata': [0x2a, 2, 0x0a, 0x7f],
      'metadata with an invalid value': [0x2a, 5, 18, 3, 42, 1, 10]
    }
    for (const [what, bytes] of Object.entries(damages)) {
      const damaged = Buffer.concat([command(), Buffer.from(bytes)])
      const dispatch = () => messaging.commands.dispatch('default', damaged, () => {})
      t.throws(dispatch, { name: 'MalformedMessageError' }, `${what} would end the stream of the handler`)
    }
    t.same(out.written, [])
    t.equal(messaging.commands.inProgress, 0)
  })
})
