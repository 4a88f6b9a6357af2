import t from 'tap'
import { Activation, type ActivationScope } from '../../src/activation/activation.js'
import { type ContextPlugin, ManualClock, silentLogger } from '../../src/kernel/index.js'

t.test("errors that a plugin's client keeps retrying are a failure until they stop", async t => {
  const clock = new ManualClock()
  const plugin: ContextPlugin = {
    manifest: { name: 'reader', version: '1.0.0', perContext: {} },
    log: silentLogger,
    configure: () => ({ settings: { list: () => [] } as never, problems: [] }),
    inject: () => ({})
  }
  let scope!: ActivationScope
  const record = { name: 'reader', version: '*', isActive: true, intercepts: false, config: {} }
  const activation = new Activation(record, 'orders', {
    plugins: [plugin],
    readSecret: async () => '',
    servicesFor: (_, given) => {
      scope = given
      return []
    },
    timeoutMs: 1000,
    clock
  })
  await activation.start()
  const fail = (count: number, everyMs: number) => {
    for (let i = 0; i < count; i++) {
      clock.advance(everyMs)
      scope.onError(new Error('no memory'))
    }
    return activation.retryFailure
  }
  t.equal(fail(10, 20_000), undefined, 'occasional errors')
  t.equal(fail(14, 2000), undefined, 'a short outage')
  t.equal(fail(1, 2000), 'no memory')
  clock.advance(11_000)
  t.equal(activation.retryFailure, undefined)
})
