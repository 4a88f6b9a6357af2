import assert from 'node:assert'
import * as fc from 'fast-check'
import t from 'tap'
import { MessageOutline, peekField, wrapMessage } from '../../src/wire/index.js'

const LARGE = wrapMessage(4, Buffer.alloc(10_000, 0x3a))
const id = (value: string) => wrapMessage(7, Buffer.from(value))
const envelope = (...fields: Buffer[]) => wrapMessage(4, Buffer.concat(fields))

function outlineOf(message: Buffer, chunkBytes = message.length): Buffer | undefined {
  const outline = new MessageOutline()
  for (let at = 0; at < message.length; at += chunkBytes) outline.push(message.subarray(at, at + chunkBytes))
  return outline.finish()
}

t.test(
  'keeps the ids of both levels, whatever the order of the fields and the size of the chunks',
  async t => {
    const scalars = [
      Buffer.of(0x18, 0xff, 0x01),
      Buffer.of(0x19, ...Buffer.alloc(8)),
      Buffer.of(0x1d, 0, 0, 0, 0)
    ]
    const fields = [LARGE, id('request'), wrapMessage(5, Buffer.alloc(300)), ...scalars]
    const instructionId = wrapMessage(6, Buffer.from('instruction'))
    const property = fc.property(
      fc.shuffledSubarray(fields, { minLength: fields.length }),
      fc.integer({ min: 1, max: 500 }),
      fc.boolean(),
      (order, chunkBytes, isIdFirst) => {
        const parts = [envelope(id('replaced'), ...order), instructionId]
        const outline = outlineOf(Buffer.concat(isIdFirst ? parts.reverse() : parts), chunkBytes)!
        assert.equal(`${peekField(peekField(outline, 4), 7)} ${peekField(outline, 6)}`, 'request instruction')
        assert.ok(outline.length < 400)
      }
    )
    t.doesNotThrow(() => fc.assert(property))
  }
)

t.test('has no result for input that it cannot follow', async t => {
  const cases = {
    truncated: envelope(LARGE, id('a')).subarray(0, -1),
    'a field that overruns its message': Buffer.concat([
      envelope(LARGE, Buffer.of(0x3a, 2)),
      Buffer.of(1, 2)
    ]),
    'an endless varint': Buffer.alloc(10_000, 0xff),
    'a group': envelope(LARGE, Buffer.of(0x0b, 0x0c)),
    'too many fields': envelope(Buffer.alloc(100_000, Buffer.of(0x18, 1))),
    'two large fields': Buffer.concat([envelope(LARGE), envelope(LARGE)])
  }
  for (const [name, message] of Object.entries(cases)) t.equal(outlineOf(message, 1000), undefined, name)
})
