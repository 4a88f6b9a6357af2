import t from 'tap'
import { MARKER_KEY } from '../../../../plugins/add-ons/encryption/ciphertext.js'
import { encryptionHooks } from '../../../../plugins/add-ons/encryption/hooks.js'
import { KeyStore } from '../../../../plugins/add-ons/encryption/key-store.js'
import { Replacements } from '../../../../plugins/add-ons/encryption/replacements.js'
import { parseRules } from '../../../../plugins/add-ons/encryption/rules.js'
import { systemClock, yieldToEventLoop } from '../../../../src/kernel/index.js'
import type { InterceptedEvent, PluginState, RequestScope } from '../../../../src/plugin-api.js'
import { manualScheduler } from '../../../support/scheduler.js'
import { MASTER } from './fixtures.js'

for (const hasAccessControl of [true, false])
  t.test(`an append does not wait for each busy connection; access control: ${hasAccessControl}`, async t => {
    const { scheduler, clock, iterate } = manualScheduler()
    for (let i = 0; i < 1000; i++) {
      const owner = { context: 'one', caller: hasAccessControl ? 'app' : `${i}`, client: `${i}` }
      const read = () => {
        clock.advance(2)
        scheduler.enqueue(owner, read)
      }
      scheduler.run(owner, read)
    }
    // Like the replicated state, this responds in a later iteration, when the time is spent again.
    const responses: (() => void)[] = []
    const later = <T>(result: T) => new Promise<T>(resolve => responses.push(() => resolve(result)))
    const state = {
      get: (keys: string[]) => later(keys.map(() => undefined)),
      putIfAbsent: later
    } as unknown as PluginState
    const hooks = encryptionHooks({
      rules: parseRules(['Joined:$.id:$.email']),
      replacements: new Replacements('', new Map()),
      keyStore: new KeyStore(state, MASTER),
      ignoresLostKeys: false,
      scheduler,
      clock
    })
    let isEncrypted = false
    const event = {
      payload: { type: 'Joined', data: Buffer.from('{"id":"ada","email":"ada@example.com"}') },
      metaData: new Map(),
      setPayload() {},
      setMetaData() {
        isEncrypted = true
      }
    } as unknown as InterceptedEvent
    const scope = {
      context: 'one',
      rights: { identity: { id: 'app' } },
      signal: new AbortController().signal
    }
    const appended = hooks.append!([event], scope as RequestScope)
    while (!isEncrypted) {
      await iterate()
      for (const respond of responses.splice(0)) respond()
    }
    await appended
    t.ok(clock.monotonicMs() < 200, `it took ${clock.monotonicMs()} ms`)
  })

t.test(
  'a replay lets the event loop run after each short slice, and takes longer ones on a busy node',
  async t => {
    for (const [otherWorkMs, sliceMsMax, iterationsMax] of [
      [0, 0.5, 100],
      [40, 12, 10]
    ] as const) {
      const { scheduler, clock, deferred, iterate } = manualScheduler()
      const hooks = encryptionHooks({
        rules: new Map(),
        replacements: new Replacements('', new Map()),
        keyStore: new KeyStore({ watch: async () => undefined } as PluginState, MASTER),
        ignoresLostKeys: false,
        scheduler,
        clock: { monotonicMs: () => clock.monotonicMs(), defer: task => void deferred.push(task) }
      })
      let decrypted = 0
      const event = {
        payload: { data: Buffer.alloc(0) },
        metaData: new Map([[MARKER_KEY, '']]),
        setPayload: () => clock.advance(0.125),
        setMetaData: () => decrypted++
      } as unknown as InterceptedEvent
      const scope = {
        context: 'one',
        rights: { identity: { id: 'app' } },
        signal: new AbortController().signal
      }
      const read = hooks.read!(Array(128).fill(event), scope as RequestScope)
      const slicesMs: number[] = []
      await yieldToEventLoop(systemClock)
      slicesMs.push(clock.monotonicMs())
      while (decrypted < 128) {
        clock.advance(otherWorkMs)
        slicesMs.push(await iterate())
      }
      await read
      t.ok(
        Math.max(...slicesMs) <= sliceMsMax && slicesMs.length <= iterationsMax,
        `slices of ${slicesMs} ms`
      )
    }
  }
)
