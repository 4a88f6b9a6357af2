import t from 'tap'
import { dcbContentFormat } from '../../src/wire/intercept/content-formats.js'
import { EditableMessage } from '../../src/wire/intercept/editable-message.js'

t.test('a rejected edit changes nothing, so that a corrected one takes full effect', async t => {
  const content = dcbContentFormat(1, 5)
  const format = { kind: 'snapshot', content, refusalCode: 'AXONIQ-0001', scanHead() {} } as const
  const message = new EditableMessage(format, Buffer.alloc(0))
  t.throws(() => message.setPayload({ type: 'Course', revision: 2 as never }), TypeError)
  t.equal(message.payload.type, '')
  message.setPayload({ type: 'Course', revision: '2' })
  t.match(content.readPayload(message.bytes), { type: 'Course', revision: '2' })
})
