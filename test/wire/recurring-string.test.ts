import t from 'tap'
import { FieldReader, MalformedMessageError } from '../../src/wire/index.js'

const read = (bytes: Buffer) =>
  new FieldReader(Buffer.concat([Buffer.of(bytes.length), bytes])).recurringString()

t.test('a cached string is returned only for the same bytes', async t => {
  // The cache looks only at the length and at two bytes, which are equal in each group.
  for (const text of ['', 'abcde', 'xbcde', 'abcxe', 'abcde', 'éaaaaa', 'ébaaaa', 'éaaaaa'])
    t.equal(read(Buffer.from(text)), text)
  t.equal(read(Buffer.from('é')), 'é')
  t.throws(() => read(Buffer.from('é', 'latin1')), MalformedMessageError)
  t.throws(() => read(Buffer.from('\xffbcde', 'latin1')), MalformedMessageError)
})
