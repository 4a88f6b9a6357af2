import t from 'tap'
import { readForMasking } from '../../../../plugins/add-ons/erase/stored-events.js'
import { type Client, rpcs } from '../../../../src/client/index.js'
import type { Rpc } from '../../../../src/wire/generated/rpcs.js'
import { collect, range } from '../../../client/support/helpers.js'
import { testServer } from '../../../support/test-server.js'

t.test('the tags of up to 32 events or 4 MiB are fetched at once', async t => {
  const { client } = await testServer(t, { dcb: true })
  let [pending, pendingMax] = [0, 0]
  async function* call(rpc: Rpc<object, unknown>, requests: object[]) {
    const count = Number(rpc.path === rpcs.DcbEventStore.GetTags.path)
    pending += count
    pendingMax = Math.max(pendingMax, pending)
    try {
      yield* client.call(rpc, requests)
    } finally {
      pending -= count
    }
  }

  for (const [count, bytes, expected] of [
    [70, 10, 32],
    [5, 1_500_000, 3]
  ] as const) {
    const first = await client.events.head()
    const tokens = range(count).map(i => first + i)
    for (const token of tokens)
      await client.events.append([{ type: 'Noted', tags: { note: `n${token}` }, data: 'x'.repeat(bytes) }])
    pendingMax = 0
    const read = await collect(readForMasking({ call } as unknown as Client, tokens, []))
    t.equal(pendingMax, expected)
    t.same(
      read.map(({ token, tags }) => [token, tags]),
      tokens.map(token => [token, [{ key: 'note', value: `n${token}` }]])
    )
  }
})
