import { randomInt } from 'node:crypto'
import { connect } from 'node:net'
import * as fc from 'fast-check'
import t from 'tap'
import { packFrames } from '../../../src/consensus/index.js'
import { silentLogger } from '../../../src/kernel/index.js'
import {
  callNode,
  encodeHello,
  encodePing,
  encodeStreamChunk,
  encodeStreamEnd,
  FrameReader,
  InboundCalls,
  type Lane,
  lengthPrefix,
  MalformedFrameError,
  OutboundCalls,
  parseFrameHeader,
  ServedMethods
} from '../../../src/peers/index.js'
import { type StreamMethod, unaryMethod } from '../../../src/wire/grpc/index.js'
import { CallRecorder } from '../../peers/call-recorder.js'
import { type Addresses, append, heartbeat, startNode, until, vote } from './transports.js'

const isFull = process.env.CI_FULL === '1'
const anyContext = true
const echo = unaryMethod('/test.Service/Echo', request => request, { anyContext })
const stream: StreamMethod = {
  kind: 'bidiStream',
  anyContext,
  path: '/test.Service/Stream',
  open: call => {
    if (call.context === 'slow') call.pause()
    return {
      onMessage: message => void call.write(message),
      onHalfClose: () => call.end(),
      onCancel: () => {}
    }
  }
}

/** Returns the bytes of valid calls on one connection, without the handshake. */
async function callBytes(payloadBytes: number): Promise<Buffer> {
  const buffers: Buffer[] = []
  const write = (written: readonly Buffer[]) => {
    buffers.push(...written)
    return true
  }
  const calls = new OutboundCalls({ write }, { node: 'b', log: silentLogger }, true)
  for (const [path, context] of [
    [echo.path, 'default'],
    [stream.path, 'default'],
    [stream.path, 'slow'],
    ['/no.Such/Method', 'default']
  ] as const) {
    const call = calls.open({ path, context }, new CallRecorder())
    call.write(Buffer.alloc(randomInt(payloadBytes), 1))
    if (path === stream.path) call.write(Buffer.alloc(payloadBytes * 7, 2))
    if (randomInt(3) > 0) call.end()
    else if (randomInt(2) > 0) call.cancel()
  }
  await new Promise(resolve => setImmediate(resolve))
  return Buffer.concat(buffers)
}

function framed(...frames: readonly Buffer[]): Buffer {
  return Buffer.concat(frames.flatMap(frame => [lengthPrefix(frame), frame]))
}

function helloFrame(lane: number): Buffer {
  const address = { host: '127.0.0.1', port: 1 }
  const names = { node: 'stranger', incarnation: 1, target: 'b', targetIncarnation: 0 }
  return framed(encodeHello({ ...names, lane: lane as Lane, address, header: Buffer.alloc(3) }))
}

/** Returns a hello followed by valid frames for its lane. */
async function validStream(lane: number): Promise<Buffer> {
  if (lane >= 4) return Buffer.concat([helloFrame(lane), await callBytes(3000), framed(encodePing())])
  if (lane === 3)
    return Buffer.concat([helloFrame(lane), framed(encodeStreamChunk(Buffer.alloc(5000)), encodeStreamEnd())])
  const messages = [vote(1, 2), heartbeat(2, 3), append(1, 5, Buffer.alloc(2000)), append(3, 1)]
  return Buffer.concat([helloFrame(lane), framed(...packFrames(messages))])
}

function mutated(bytes: Buffer): Buffer {
  const changed = Buffer.from(bytes)
  for (let i = randomInt(4); i > 0; i--) changed[randomInt(changed.length)] = randomInt(256)
  return changed.subarray(0, randomInt(3) === 0 ? randomInt(changed.length) : changed.length)
}

t.test(
  'corrupt call frames are either accepted or rejected as malformed, and leave no calls open',
  async t => {
    const methods = new ServedMethods('b')
    methods.serveNodes(() => [echo, stream])
    const valid = await callBytes(10)
    const change = fc.tuple(fc.nat(valid.length - 1), fc.nat(255))
    let refused = 0
    fc.assert(
      fc.property(fc.array(change, { maxLength: 4 }), fc.nat(valid.length), (changes, end) => {
        const bytes = Buffer.from(valid)
        for (const [at, byte] of changes) bytes[at] = byte
        const calls = new InboundCalls({ write: () => true }, { node: 'a', log: silentLogger, methods })
        const reader = new FrameReader((whole, from, to) => calls.onFrame(parseFrameHeader(whole, from, to)))
        try {
          reader.read(bytes.subarray(0, end))
        } catch (error) {
          if (!(error instanceof MalformedFrameError)) throw error
          refused++
        }
        calls.onBroken('over')
        if (calls.openCalls + calls.waitingBytes + calls.heldBytes !== 0)
          throw new Error('a call or buffer was leaked')
      }),
      { numRuns: isFull ? 50_000 : 5000 }
    )
    t.ok(refused > 100, `${refused} rejected`)
  }
)

t.test('garbage and corrupt streams do not affect other connections', async t => {
  const addresses: Addresses = new Map()
  const a = await startNode(t, 'a', addresses)
  const b = await startNode(t, 'b', addresses)
  b.network.methods.serveNodes(() => [echo, stream])
  const attackers = isFull ? 5000 : 600
  let isOver = false
  let responses = 0
  const calling = (async () => {
    while (!isOver) {
      a.transport.send('b', [vote(9, 9)])
      const message = Buffer.alloc(100, responses)
      const options = { timeoutMs: 10_000 }
      const response = await callNode(a.network.calls, 'b', { path: echo.path }, message, options)
      if (!response.equals(message)) throw new Error('received the wrong response')
      responses++
    }
  })()
  const attack = async () => {
    const lane = randomInt(1, 6)
    const bytes =
      randomInt(4) === 0
        ? Buffer.alloc(randomInt(2000)).map(() => randomInt(256))
        : mutated(await validStream(lane))
    const socket = connect(b.network.port, '127.0.0.1')
    socket.on('error', () => {}).resume()
    const closed = new Promise(resolve => socket.once('close', resolve))
    const at = randomInt(bytes.length + 1)
    socket.write(bytes.subarray(0, at))
    await new Promise(resolve => setImmediate(resolve))
    socket.write(bytes.subarray(at))
    if (randomInt(2) === 0) socket.end()
    else setTimeout(() => (randomInt(2) === 0 ? socket.resetAndDestroy() : socket.destroy()), randomInt(5))
    setTimeout(() => socket.destroy(), 100).unref()
    await closed
  }
  for (let i = 0; i < attackers; i += 20) await Promise.all(Array.from({ length: 20 }, attack))
  isOver = true
  await calling
  t.ok(responses > 50, `${responses} responses`)
  t.equal(a.transport.peers[0]!.losses, 0)
  t.strictSame(a.recorder.unreachables, [])
  await until(
    'only the connections of the legitimate peer remain',
    () => b.network.listener.openConnections <= 4
  )
  const { openCalls: open, waitingBytes, heldBytes } = b.network.lanes.callStats
  t.equal(open + waitingBytes + heldBytes, 0)
})
