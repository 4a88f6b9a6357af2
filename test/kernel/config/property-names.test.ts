import t from 'tap'
import { createSettings } from '../../../src/kernel/config/index.js'
import { defaultBoolean, defaultNumber } from '../../../src/kernel/index.js'

// This file is also a compile-time test: a single property whose name is typed as `string` would make every name compile.
t.test('a misspelled name does not compile, and throws at runtime', async t => {
  const settings = createSettings({})
  t.equal(settings.number('axoniq.axonserver.port'), 8124)
  // @ts-expect-error
  t.throws(() => settings.number('axoniq.axonserver.prot'), /unknown property/)
  // @ts-expect-error
  t.throws(() => settings.map('logging.levels'), /unknown map property/)
})

t.test('defaults come from the table, in milliseconds and bytes', async t => {
  t.equal(defaultNumber('axoniq.axonserver.metrics-interval'), 15 * 60_000)
  t.equal(defaultNumber('axoniq.axonserver.max-message-size'), 4 * 1024 * 1024)
  t.equal(defaultBoolean('axoniq.axonserver.cluster.auto-balancing'), true)
  t.throws(() => defaultNumber('axoniq.axonserver.name'), /is not a number/)
  t.throws(() => defaultBoolean('server.port'), /is not a boolean/)
})
