import t from 'tap'
import { type NewEvent, rpcs } from '../../src/client/index.js'
import { collect, range, unique } from '../client/support/helpers.js'
import { EMAIL, joined, start } from '../plugins/add-ons/encryption/server-fixture.js'
import { filesWith } from '../support/files-with.js'
import { until } from '../support/until.js'

// Encryption gives every attempt another payload.
const server = await start(t, { dcb: true })
const { events } = server

const post = (path: string, key: string, body: object) =>
  fetch(server.url + path, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json', 'Idempotency-Key': key },
    body: JSON.stringify(body)
  })

t.test('a repeat gets the first result, although it would now conflict', async t => {
  const tags = { member: '1' }
  const cases = {
    plain: [{}, undefined],
    condition: [{ tags }, { criteria: [{ tags }], marker: 0 }],
    aggregate: [{ aggregate: { type: 'Member', id: 'a', sequence: 0 } }, undefined]
  } as const
  for (const [name, [extra, condition]] of Object.entries(cases)) {
    const append = (event: NewEvent = joined('1')) =>
      events.append([{ ...event, ...extra }, { type: 'Audited' }], {
        condition,
        idempotencyKey: `${name} ${EMAIL}`
      })
    const head = await events.head()
    const results = await Promise.all(range(3).map(() => append()))
    const stored = results.find(({ isRepeat }) => !isRepeat)
    t.strictSame(
      results.filter(result => result !== stored),
      range(2).map(() => ({ ...stored, isRepeat: true })),
      name
    )
    await t.rejects(append(joined('2')), { code: 'AXONIQ-2010' })
    t.equal(await events.head(), head + 2)
  }
  t.strictSame(filesWith(server.directory, EMAIL), [], 'neither keys nor plaintext are stored')
})

t.test("the command line takes a key, and does not see another caller's", async t => {
  await events.append([{ type: 'Other' }], { idempotencyKey: 'script' })
  const append = () => server.run('append', 'Ran', '{}', '--tag', 'job=1', '--idempotency-key', 'script')
  const first = await append()
  t.match(first, /^Appended/)
  t.equal(await append(), first.replace('Appended', 'Already appended'))
})

t.test('a key is refused for other tags', async t => {
  const append = (seat: string) =>
    events.append([{ type: 'Sold', tags: { seat } }], { idempotencyKey: 'tags' })
  await append('a')
  await t.rejects(append('b'), { code: 'AXONIQ-2010' })
})

t.test('a repeated decision is not rejected because of its own events', async t => {
  const tags = { seat: '1' }
  const sell = (idempotencyKey: string) =>
    events.decide(
      { isSold: { criteria: [{ tags }], initial: false, evolve: () => true } },
      ({ isSold }) => {
        if (isSold) throw new Error('sold out')
        return [{ type: 'Sold', tags, data: unique('ticket') }]
      },
      { idempotencyKey }
    )
  const [one, two] = await Promise.all([sell('sale'), sell('sale')])
  t.strictSame(one.ids, two.ids)
  t.strictSame(await sell('sale'), { ...one, isRepeat: true })
  await t.rejects(sell('another sale'), /sold out/)
})

t.test('HTTP takes the header Idempotency-Key', async t => {
  const bodies = {
    '/v1/events': (type: string) => ({ messages: [{ payload: { type, data: '{}' } }] }),
    '/v2/dcbEvents': (name: string) => ({ events: [{ event: { name, payload: '' } }] })
  }
  for (const [path, body] of Object.entries(bodies)) {
    const head = await events.head()
    const [first, second] = [await post(path, path, body('A')), await post(path, `"${path}"`, body('A'))]
    t.strictSame(
      [first, second].map(({ headers }) => headers.get('Idempotent-Replayed')),
      ['false', 'true']
    )
    t.equal(await second.text(), await first.text())
    for (const key of [path, '', 'k'.repeat(256)]) t.equal((await post(path, key, body('B'))).status, 422)
    t.equal(await events.head(), head + 1)
  }
})

t.test('a malformed call stores nothing', async t => {
  const event = rpcs.EventStore.AppendEvent.request.decode(Buffer.alloc(0))
  const condition = { consistencyMarker: 0, criterion: [] }
  const head = await events.head()
  for (const requests of [
    [],
    [{ key: 'k' }],
    [{ event }],
    [{ key: 'k', event, condition }],
    [{ key: 'k', event }, { condition }]
  ])
    await t.rejects(collect(server.call(rpcs.Receipts.Append, requests)), /must have/)
  t.equal(await events.head(), head)
})

t.test('at the bound, an explicit key is refused, and the client does without its automatic one', async t => {
  const update = (property: string) => server.run('update-context', '-c', 'default', '-prop', property)
  for (const invalid of ['receipts.max=0', 'receipts.window=24']) await t.rejects(update(invalid), /must be/)
  const append = (idempotencyKey?: string) => events.append([{ type: 'E' }], { idempotencyKey })
  await append('early')
  await update('receipts.max=1')
  const head = await events.head()
  await t.rejects(append('late'), { code: 'AXONIQ-2011', message: /receipts\.max/ })
  t.ok((await append('early')).isRepeat)
  for (const _ of range(3)) await append()
  t.equal(await events.head(), head + 3)
  await until('the status says so', async () =>
    /has run out of receipts/.test(await server.run('status').catch(String))
  )
})
