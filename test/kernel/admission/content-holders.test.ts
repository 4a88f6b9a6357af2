import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { FLUSH_MS_MAX, flushContent, ManualClock } from '../../../src/kernel/index.js'
import { MIB, smallAdmission, testOwner } from '../../support/admission.js'

function setUp() {
  const clock = new ManualClock(0)
  const { memory } = smallAdmission(MIB, clock)
  const discarded: string[] = []
  const hold = (name: string, isHolding: () => boolean, context = 'default') => {
    const reservation = memory.reserve(testOwner(name, context))
    reservation.onEvict(() => {})
    reservation.holder = {
      *whileHolding() {
        while (isHolding()) yield
      },
      discard() {
        discarded.push(name)
        reservation.close()
      }
    }
  }
  /** Returns how long the flush has taken. */
  const flush = async () => {
    const startMs = clock.monotonicMs()
    const flushed = flushContent(memory, 'default', clock).then(() => true)
    while (!(await Promise.race([flushed, setImmediate(false)]))) clock.advance(50)
    return clock.monotonicMs() - startMs
  }
  return { clock, hold, flush, discarded }
}

t.test("a flush waits only for its context's holders, and only for those that hold something", async t => {
  const { clock, hold, flush, discarded } = setUp()
  hold('idle', () => false)
  hold('tenant', () => true, 'other')
  t.equal(await flush(), 0)
  const endMs = clock.monotonicMs() + 2900
  hold('slow', () => clock.monotonicMs() < endMs)
  t.equal(await flush(), 2900)
  t.strictSame(discarded, [])
})

t.test('a stalled holder is discarded, and so is one that has received content meanwhile', async t => {
  const { hold, flush, discarded } = setUp()
  hold('downstream', () => discarded.length > 0)
  hold('stalled', () => true)
  const flushed = flush()
  hold('later', () => true)
  t.equal(await flushed, FLUSH_MS_MAX)
  t.strictSame(discarded, ['stalled', 'downstream'])
})
