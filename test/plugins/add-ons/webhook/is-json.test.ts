import t from 'tap'
import { isJson } from '../../../../plugins/add-ons/webhook/is-json.js'
import { Random } from '../../../hostile/support/random.js'

const VALID = String.raw`{"a": [1, -0.5e+3, true, false, null, {}, []],"é\u00e9\n\"\\/": {"b":[[""]], "c":0}}`
const FRAGMENTS = [...'{}[]:,"\\ \n\t\r\f\0-+.01eEutfn/é\ufeff', '', 'null', '\\u12', '""']

function parses(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

t.test('it accepts exactly what JSON.parse does', async t => {
  const random = new Random(1)
  const fragment = () => FRAGMENTS[random.below(FRAGMENTS.length)]!
  const texts = Array.from({ length: 5000 }, (_, i) => {
    const at = random.below(VALID.length)
    return i % 2 === 0
      ? VALID.slice(0, at) + fragment() + VALID.slice(at + random.below(3))
      : Array.from({ length: random.below(5) }, fragment).join('')
  })
  t.same(
    texts.filter(text => isJson(Buffer.from(text)) !== parses(text)),
    []
  )
  t.ok(texts.filter(parses).length > 300)
  t.notOk(isJson(Buffer.of(0x22, 0xff, 0x22)), 'invalid UTF-8')
})

t.test('neither depth nor length overflows a stack', async t => {
  const size = 1_000_000
  t.ok(isJson(Buffer.from('['.repeat(size) + ']'.repeat(size))))
  t.ok(isJson(Buffer.from(`"${'\\nx'.repeat(size)}"`)))
  t.notOk(isJson(Buffer.from(`"${'x'.repeat(size)}`)))
})
