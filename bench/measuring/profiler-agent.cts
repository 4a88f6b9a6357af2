// Preloaded into a server with --require. While a connection to its socket is open, V8 profiles the main thread. It is CommonJS because
// loading an ES module would start libuv's thread pool before the server has sized it.
import inspector = require('node:inspector')
import net = require('node:net')
import threads = require('node:worker_threads')

const SAMPLING_INTERVAL_MICROS = 250
const path = process.env.BENCH_PROFILER_SOCKET
// The server's own child processes must not listen too.
delete process.env.BENCH_PROFILER_SOCKET

if (threads.isMainThread && path !== undefined) {
  const server = net.createServer({ allowHalfOpen: true }, socket => {
    const session = new inspector.Session()
    session.connect()
    session.post('Profiler.enable')
    session.post('Profiler.setSamplingInterval', { interval: SAMPLING_INTERVAL_MICROS })
    session.post('Profiler.start', () => socket.write('\n'))
    socket.resume().on('end', () =>
      session.post('Profiler.stop', (_, { profile }) => {
        socket.end(JSON.stringify(profile))
        session.disconnect()
      })
    )
  })
  server.listen(path).unref()
}
