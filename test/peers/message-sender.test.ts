import t from 'tap'
import { unlimitedReservation } from '../../src/kernel/index.js'
import { MessageSender } from '../../src/peers/calls/message-sender.js'
import { MIB } from '../support/admission.js'

for (const ending of ['sent', 'discarded'])
  t.test(`a partly sent message is charged in full until it is ${ending}`, async t => {
    const memory = unlimitedReservation()
    const channel = {
      queuedBytes: 0,
      isBackpressured: false,
      hasCapacityFor: () => true,
      sendMessage() {},
      notifyOnDrain() {}
    }
    const sender = new MessageSender(channel, 1, { onWritable() {}, onSendOverflow() {} }, memory)
    sender.write(Buffer.alloc(MIB))
    t.equal(memory.amount, MIB)
    if (ending === 'sent') sender.onCredit(MIB)
    else sender.close()
    t.equal(memory.amount, 0)
  })
