import t from 'tap'
import {
  decodeStaged,
  encodeStaged,
  interceptorStamp,
  interceptStaged
} from '../../src/eventstore/core/staged-events.js'

const event = Buffer.from('0a026964', 'hex')
const stampOf = (...plugins: [name: string, value?: string][]) =>
  interceptorStamp({
    revision: 1,
    records: plugins.map(([name, value = '']) => ({
      name,
      version: '*',
      isActive: true,
      intercepts: true,
      config: { value }
    }))
  })

/** Returns the plugins that an event with this stamp is sent to, in a context with `a` and `b`. */
async function pluginsFor(stamp: string | undefined, featureVersion = 7) {
  let plugins: unknown
  const repeat = async (
    _origin: unknown,
    _event: Buffer,
    { undo, redo }: { undo: unknown; redo: unknown }
  ) => {
    plugins = { undo, redo }
    return event
  }
  const fence = { key: 'key', epoch: 1, stamp: stampOf(['a'], ['b']) }
  const store = {
    name: 'x',
    featureVersion,
    fence,
    options: { getInterception: () => ({ repeat }) } as never
  }
  await interceptStaged(store, 'scheduled', { event, stamp })
  return plugins
}

t.test('a staged event passes the first plugin that differs, and those after it', async t => {
  t.equal(await pluginsFor(stampOf(['a'], ['paused'], ['b'])), undefined)
  t.strictSame(await pluginsFor(''), { undo: [], redo: ['a', 'b'] })
  t.strictSame(await pluginsFor(stampOf(['a'])), { undo: [], redo: ['b'] })
  t.strictSame(await pluginsFor(stampOf(['a', 'old'], ['b'])), { undo: ['a', 'b'], redo: ['a', 'b'] })
})

t.test(
  'an event that was staged without a stamp may have passed any plugin, and waits for the upgrade',
  async t => {
    t.strictSame(decodeStaged(event), { event })
    t.strictSame(await pluginsFor(undefined), { undo: ['a', 'b'], redo: ['a', 'b'] })
    t.equal(await pluginsFor(undefined, 6), undefined)
  }
)

t.test("a restored context intercepts its stamped events before it knows its members' versions", async t => {
  t.strictSame(await pluginsFor('', 1), { undo: [], redo: ['a', 'b'] })
})

t.test('the stored form of a stamp does not change', async t => {
  const staged = { event, stamp: stampOf(['a']) }
  t.equal(encodeStaged(staged).toString('latin1'), `\x02\0\x12a:9e113bc1fdca5a07\n\x02id`)
  t.strictSame(decodeStaged(encodeStaged(staged)), staged)
})
