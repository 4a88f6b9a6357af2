import t from 'tap'
import { settingsFrom } from '../../../src/kernel/config/index.js'
import { defaultBoolean, defaultNumber, definePlugin } from '../../../src/kernel/index.js'

// The compiler checks this file, too: one row of the table whose name is any string would let every name through.
t.test('a misspelt name does not compile, and throws in JavaScript', async t => {
  const settings = settingsFrom({})
  t.equal(settings.number('axoniq.axonserver.port'), 8124)
  // @ts-expect-error
  t.throws(() => settings.number('axoniq.axonserver.prot'), /no property is declared/)
  // @ts-expect-error
  t.throws(() => settings.map('logging.levels'), /no map of properties/)
})

definePlugin({
  name: 'moon',
  version: '1.0.0',
  kernel: '*',
  config: [{ name: 'acme.moon.phase', type: 'int', default: 1, doc: 'A plugin reads what it declares.' }],
  start({ settings }) {
    settings.number('acme.moon.phase')
    settings.number('server.port')
    // @ts-expect-error
    settings.number('acme.moon.fase')
  }
})

t.test('defaults come from the table, in milliseconds and bytes', async t => {
  t.equal(defaultNumber('axoniq.axonserver.metrics-interval'), 15 * 60_000)
  t.equal(defaultNumber('axoniq.axonserver.max-message-size'), 4 * 1024 * 1024)
  t.equal(defaultBoolean('axoniq.axonserver.cluster.auto-balancing'), true)
  t.throws(() => defaultNumber('axoniq.axonserver.name'), /is no number/)
  t.throws(() => defaultBoolean('server.port'), /neither true nor false/)
})
