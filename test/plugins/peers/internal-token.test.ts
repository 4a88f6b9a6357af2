import { type AddressInfo, createServer } from 'node:net'
import t from 'tap'
import { silentLogger } from '../../../src/kernel/index.js'
import { beginFrame, callNode, FrameKind, lengthPrefix } from '../../../src/peers/index.js'
import { type Addresses, startNode, until, vote } from './transports.js'

/** Starts two nodes with the given tokens and reports whether a message from one reaches the other. */
async function connectWithTokens(t: Parameters<typeof startNode>[0], callers: string[], listeners: string[]) {
  const addresses: Addresses = new Map()
  const lines: string[] = []
  const log = {
    ...silentLogger,
    warn: (fields: object | string, message?: string) =>
      void lines.push(`${message} ${(fields as { reason?: string }).reason ?? ''}`)
  }
  const caller = await startNode(t, 'caller', addresses, { tokens: callers, log })
  const listener = await startNode(t, 'listener', addresses, { tokens: listeners, log })
  caller.transport.send('listener', [vote(1, 1)])
  await until('the message has arrived or failed', () => {
    return listener.recorder.messages.length === 1 || caller.recorder.unreachables.length > 0
  })
  return { hasArrived: listener.recorder.messages.length === 1, lines }
}

t.test('nodes with the same internal token can communicate', async t => {
  t.ok((await connectWithTokens(t, ['secret'], ['secret'])).hasArrived)
  t.ok((await connectWithTokens(t, [], [])).hasArrived)
})

t.test('during token rotation, each node accepts both the old and the new token', async t => {
  t.ok((await connectWithTokens(t, ['new', 'old'], ['old'])).hasArrived)
  t.ok((await connectWithTokens(t, ['old'], ['new', 'old'])).hasArrived)
  t.ok((await connectWithTokens(t, ['new'], ['new', 'old'])).hasArrived)
})

t.test('rejects a node without the internal token, and the listener logs the reason', async t => {
  for (const [callers, listeners, pattern] of [
    [['wrong'], ['secret'], /caller does not have this node's internal token/],
    [[], ['secret'], /access control is disabled on this node/],
    [['secret'], [], /listener did not prove that it has the internal token/]
  ] as const) {
    const { hasArrived, lines } = await connectWithTokens(t, [...callers], [...listeners])
    t.notOk(hasArrived)
    await until('the rejection is logged', () => lines.some(line => pattern.test(line)))
  }
})

t.test('a node that has not proved the internal token cannot respond to calls', async t => {
  const message = beginFrame(FrameKind.callMessage, 64)
  message.varint(1)
  message.u8(0)
  message.bytes(Buffer.from('forged'))
  const end = beginFrame(FrameKind.callEnd, 16)
  end.varint(1)
  const response = [message, end].flatMap(writer => {
    const frame = writer.finish()
    return [lengthPrefix(frame), frame]
  })
  const impostor = createServer(socket => {
    socket.on('error', () => {})
    socket.once('data', () => socket.write(Buffer.concat(response)))
  })
  await new Promise<void>(resolve => impostor.listen(0, '127.0.0.1', resolve))
  t.teardown(() => impostor.close())
  const { port } = impostor.address() as AddressInfo
  const addresses: Addresses = new Map([['other', { host: '127.0.0.1', port }]])
  const { network } = await startNode(t, 'caller', addresses, { tokens: ['secret'] })
  const call = callNode(network.calls, 'other', { path: '/a/b' }, Buffer.from('x'), { timeoutMs: 5000 })
  await t.rejects(call, { message: /before completing the handshake/ })
})
