// What an application's test does with the client and a real node. Each test runner passes in the modules as it has loaded them.
module.exports = async ({ expect, client, testing, z }) => {
  const { connect, defineEvent, defineState, given, Rejection } = client
  const Ordered = defineEvent('Ordered', {
    schema: z.object({ sku: z.string(), at: z.coerce.date(), notes: z.array(z.string()) }),
    tags: ({ sku }) => ({ sku })
  })
  const orders = defineState('orders', { tag: 'sku', initial: [] }).on(Ordered, (all, one) => [...all, one])
  const dataOf = sku => ({ sku, at: new Date(0), notes: ['gift'] })
  const order = (events, sku) =>
    events.decide({ placed: orders(sku) }, ({ placed }) => {
      if (placed.length > 0) throw new Rejection('SOLD_OUT', { sku })
      return [Ordered(dataOf(sku))]
    })

  await given()
    .when(events => order(events, 'tea'))
    .thenAppends(Ordered(dataOf('tea')))
  await given(Ordered(dataOf('tea')))
    .when(events => order(events, 'tea'))
    .thenRejects('SOLD_OUT', { sku: 'tea' })

  const server = await testing.startServer({ dcb: true })
  const remote = await connect({ servers: [server.address] })
  try {
    // In Jest, the server's client belongs to another realm than the test.
    for (const [sku, { events, commands }] of Object.entries({ remote, local: server.client })) {
      await events.schedule(Ordered(dataOf(sku)), { after: '15m', signal: new AbortController().signal })
      await server.clock.advance('15m')
      expect(await events.load({ placed: orders(sku) })).toEqual({ placed: [dataOf(sku)] })

      await commands.handle(`Order-${sku}`, () => order(events, sku))
      await expect(commands.dispatch({ type: `Order-${sku}` })).rejects.toBeInstanceOf(Rejection)
      await commands.handle(`Echo-${sku}`, ({ bytes }) => bytes)
      const { bytes } = await commands.dispatch({ type: `Echo-${sku}`, data: Uint8Array.of(255) })
      expect([...bytes]).toEqual([255])
      await commands.handle(`Fail-${sku}`, () => Promise.reject(new Error('a bug')))
      await expect(commands.dispatch({ type: `Fail-${sku}` })).rejects.toMatchObject({ message: 'a bug' })
      await expect(events.append([{ type: 'Noted', data: { map: new Map() } }])).rejects.toThrow('JSON')
    }
  } finally {
    await remote.close()
    await server.stop()
  }
}
