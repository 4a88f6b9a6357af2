import { createHash } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { PeerStream } from '../../../src/consensus/ports.js'
import { TcpProxy } from './tcp-proxy.js'
import { type Addresses, startNode, until, vote } from './transports.js'

const MiB = 1024 * 1024
const CHUNKS = 200

async function pair(t: Parameters<typeof startNode>[0]) {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  const proxy = await TcpProxy.start(t, b.network.port)
  addresses.set('b', { host: '127.0.0.1', port: proxy.port })
  return { a, b, proxy }
}

async function collect(stream: PeerStream): Promise<Buffer[]> {
  const chunks: Buffer[] = []
  for await (const chunk of stream) chunks.push(chunk)
  return chunks
}

t.test('delivers chunks of up to 1 MiB in order in both directions, and ends on both sides', async t => {
  const { a, b } = await pair(t)
  const out = a.transport.openStream('b', Buffer.from('header'))
  const sent = createHash('sha256')
  const sending = (async () => {
    for (let i = 0; i < 40; i++) {
      const chunk = Buffer.alloc(i % 4 === 0 ? MiB : i * 1000, i)
      sent.update(chunk)
      await out.write(chunk)
    }
    out.end()
  })()
  await until('opened', () => b.recorder.streams.length === 1)
  const { node, header, stream } = b.recorder.streams[0]!
  t.equal(node, 'a')
  t.equal(header.toString(), 'header')
  await stream.write(Buffer.from('have'))
  const arrived = createHash('sha256')
  for (const chunk of await collect(stream)) arrived.update(chunk)
  stream.end()
  await sending
  t.equal(arrived.digest('hex'), sent.digest('hex'))
  t.strictSame((await collect(out)).map(String), ['have'])
})

t.test('a receiver that does not read applies backpressure to the sender', async t => {
  const { a, b } = await pair(t)
  const out = a.transport.openStream('b', Buffer.alloc(0))
  let written = 0
  const sending = (async () => {
    for (let i = 0; i < CHUNKS; i++) {
      await out.write(Buffer.alloc(MiB))
      written++
    }
    out.end()
  })()
  await until('opened', () => b.recorder.streams.length === 1)
  let before = -1
  while (before !== written) {
    before = written
    await sleep(200)
  }
  // The operating system buffers up to 37 MiB for each of the two connections.
  t.ok(written < CHUNKS / 2, `${written} MiB written`)
  t.equal((await collect(b.recorder.streams[0]!.stream)).length, CHUNKS)
  await sending
})

t.test('a lost connection fails reads and writes on both sides', async t => {
  const { a, b, proxy } = await pair(t)
  const out = a.transport.openStream('b', Buffer.alloc(0))
  await out.write(Buffer.from('one'))
  await until('opened', () => b.recorder.streams.length === 1)
  const reading = collect(b.recorder.streams[0]!.stream)
  const responses = collect(out)
  proxy.breakAll()
  await t.rejects(reading, /was interrupted/)
  await t.rejects(responses, /lost|was interrupted/)
  await t.rejects(out.write(Buffer.from('two')), /lost|was interrupted/)
  const again = a.transport.openStream('b', Buffer.from('again'))
  again.end()
  await until('a new stream opens', () => b.recorder.streams.length === 2)
})

t.test('an abort on either side is an error on the other', async t => {
  const { a, b } = await pair(t)
  const first = a.transport.openStream('b', Buffer.alloc(0))
  await until('opened', () => b.recorder.streams.length === 1)
  const reading = collect(b.recorder.streams[0]!.stream)
  first.abort(new Error('changed my mind'))
  await t.rejects(reading, /was interrupted/)
  await t.rejects(first.write(Buffer.alloc(1)), /changed my mind/)
  const second = a.transport.openStream('b', Buffer.alloc(0))
  await until('opened', () => b.recorder.streams.length === 2)
  const responses = collect(second)
  b.recorder.streams[1]!.stream.abort(new Error('the disk is full'))
  await t.rejects(responses, /the disk is full/)
})

t.test('a stream to an unknown or stopped node fails', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  await t.rejects(
    a.transport.openStream('nobody', Buffer.alloc(0)).write(Buffer.alloc(1)),
    /has no known address/
  )
  const b = await startNode(t, 'b', addresses)
  await b.network.close()
  const out = a.transport.openStream('b', Buffer.alloc(0))
  await t.rejects(out.write(Buffer.alloc(1)), /refused|lost|was interrupted/)
  await t.rejects(out.write(Buffer.alloc(2 * MiB)), /too large/)
})

t.test('limits the number of streams to one node, and Raft messages do not queue behind them', async t => {
  const { a, b } = await pair(t)
  const streams = Array.from({ length: 17 }, () => a.transport.openStream('b', Buffer.alloc(0)))
  await t.rejects(streams[16]!.write(Buffer.alloc(1)), /Too many state transfers/)
  await until('opened', () => b.recorder.streams.length === 16)
  for (const stream of streams.slice(0, 16))
    for (let i = 0; i < 4; i++) stream.write(Buffer.alloc(MiB)).catch(() => {})
  a.transport.send('b', [vote(1, 1)])
  await until('the vote arrives', () => b.recorder.messages.length === 1)
})

t.test(
  'a transfer fails if the peer has restarted or does not run Raft, and accepts no writes after its end',
  async t => {
    const addresses: Addresses = new Map()
    const a = await startNode(t, 'a', addresses)
    const b = await startNode(t, 'b', addresses)
    const open = () => a.transport.openStream('b', Buffer.alloc(0))
    const ended = open()
    ended.end()
    await t.rejects(ended.write(Buffer.alloc(1)), { message: /after the stream has ended/ })

    await b.transport.close()
    await t.rejects(collect(open()), { message: /Raft is not running/ })
    addresses.set('b', { ...addresses.get('b')!, incarnation: 1 })
    await t.rejects(collect(open()), { message: /no longer at its address, or has restarted/ })
  }
)
