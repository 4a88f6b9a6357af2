import { PeerNetwork } from '../../plugins/peers/peer-network.js'
import { silentLogger, systemClock } from '../../src/kernel/index.js'
import { type StreamMethod, unaryMethod } from '../../src/wire/grpc/index.js'

/** The peer node for run.ts, which runs in its own process and echoes every message. */
const network = new PeerNetwork({
  node: 'echo',
  incarnation: 1,
  advertisedHost: 'localhost',
  port: 0,
  clock: systemClock,
  log: silentLogger
})
const stream: StreamMethod = {
  kind: 'bidiStream',
  anyContext: true,
  path: '/bench.Echo/Stream',
  open: call => ({
    onMessage: message => void call.write(message),
    onHalfClose: () => call.end(),
    onCancel: () => {}
  })
}
network.methods.serveNodes(() => [
  unaryMethod('/bench.Echo/Unary', request => request, { anyContext: true }),
  stream
])
await network.listen()
process.send?.(network.port)
