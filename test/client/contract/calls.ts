import type { Test } from 'tap'
import { ClosedError, rpcs } from '../../../src/client/index.js'
import { collect, failure, unique } from '../support/helpers.js'
import type { OpenClient } from './open-client.js'

export async function testCalls(t: Test, open: OpenClient): Promise<void> {
  const client = await open(t)
  const { AppendEvent, GetLastToken, ListEvents } = rpcs.EventStore

  await t.test('any rpc can be called with messages, or with bytes', async t => {
    const payload = { type: 'Raw', revision: '', data: Buffer.from('1') }
    t.match(await collect(client.call(AppendEvent, [{ payload }, { payload }])), [{ success: true }])
    const token = (await client.events.head()) - 1
    t.strictSame(await collect(client.call(GetLastToken, [{}])), [{ token }])
    const [bytes] = await collect(client.call(GetLastToken.path, [Buffer.alloc(0)]))
    t.strictSame(GetLastToken.response.decode(bytes!), { token })
    t.match(await failure(collect(client.call('/no.such.Service/Method', []))), { name: 'MyelinError' })
  })

  await t.test('an array of requests leaves a duplex call open', async t => {
    const trackingToken = await client.events.head()
    const reading = collect(client.call(ListEvents, [{ trackingToken, numberOfPermits: 1 }]), 1)
    const { ids } = await client.events.append([{ type: 'Later' }])
    t.match(await reading, [{ token: trackingToken, event: { messageIdentifier: ids[0] } }])
  })

  await t.test('a call is cancelled, not committed, if its requests fail', async t => {
    const head = await client.events.head()
    const broken = new Error('broken')
    async function* requests() {
      yield { messageIdentifier: unique('event') }
      await client.events.head()
      throw broken
    }
    t.equal(await failure(collect(client.call(AppendEvent, requests()))), broken)
    await client.events.append([{ type: 'Next' }])
    t.equal(await client.events.head(), head + 1)
  })

  await t.test(
    'closing waits for appends, ends streams and subscriptions, and refuses further calls',
    async t => {
      const closing = await open(t)
      const from = (await closing.events.head()) + 100
      const streaming = collect(closing.events.stream({ from }))
      const subscribed = closing.events.subscribe(unique('stream'), () => {}, { from: 'head' })
      await closing.events.head()
      const appended = closing.events.append([{ type: 'Last' }])
      await closing.close()
      t.equal((await appended).ids.length, 1)
      t.strictSame(await streaming, [])
      await subscribed
      t.ok((await failure(closing.events.append([{ type: 'Late' }]))) instanceof ClosedError)
      t.ok((await failure(collect(closing.events.aggregate('any')))) instanceof ClosedError)
      t.ok((await failure(closing.commands.handle('Late', () => {}))) instanceof ClosedError)
    }
  )
}
