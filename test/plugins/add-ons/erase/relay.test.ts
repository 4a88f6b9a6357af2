import t from 'tap'
import { Relay, RelayChannel } from '../../../../plugins/add-ons/erase/relay.js'
import { type Client, createClient, MyelinError, Rejection } from '../../../../src/client/index.js'
import { systemClock, yieldToEventLoop } from '../../../../src/kernel/index.js'
import { collect, range } from '../../../client/support/helpers.js'

const PATH = '/test.Service/Method'
const KIB = Buffer.alloc(1024)

type Service = (path: string, requests: AsyncIterable<Buffer>) => AsyncIterable<Buffer>

/** Returns a client whose calls are relayed to `service`. */
function relayedTo(service: Service) {
  const relay: Relay = new Relay({ call: service } as unknown as Client, response =>
    queueMicrotask(() => channel.receive(response))
  )
  const channel = new RelayChannel(request => queueMicrotask(() => relay.receive(request)))
  return createClient(channel)
}

async function settle(): Promise<void> {
  for (const _ of range(20)) await yieldToEventLoop(systemClock)
}

t.test('responses wait in the node until the child reads them', async t => {
  let sent = 0
  const client = relayedTo(async function* () {
    for (; sent < 5000; sent++) yield KIB
  })
  let received = 0
  for await (const _ of client.call(PATH, [])) {
    if (++received > 1) continue
    await settle()
    t.ok(sent < 1500, `${sent} KiB were sent`)
  }
  t.equal(received, 5000)
})

t.test('requests wait in the child until the node takes them', async t => {
  let written = 0
  async function* requests() {
    for (; written < 1000; written++) yield Buffer.from(`${written}`)
  }
  const client = relayedTo(async function* (_, received) {
    for await (const request of received) {
      if (`${request}` === '0') await settle().then(() => t.ok(written < 10, `${written} were written`))
      yield request
    }
  })
  t.strictSame((await collect(client.call(PATH, requests()))).map(Number), range(1000))
})

t.test('a failure keeps its code, and a refusal by a plugin its class', async t => {
  const failing = (error: Error) => {
    const client = relayedTo(() => {
      throw error
    })
    return collect(client.call(PATH, []))
  }
  await t.rejects(failing(new MyelinError('AXONIQ-2610', 'gone')), { code: 'AXONIQ-2610', message: 'gone' })
  await t.rejects(failing(new Rejection('no-cards')), { name: 'Rejection', code: 'AXONIQ-3004' })
})
