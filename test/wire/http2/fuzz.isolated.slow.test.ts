import assert from 'node:assert'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import type { CallListener } from '../../../src/wire/grpc/index.js'
import { type GrpcCall, GrpcConnection } from '../../../src/wire/http2/index.js'
import { PREFACE } from '../../../src/wire/http2/protocol.js'
import { GrpcStatus } from '../../../src/wire/index.js'
import { unhurriedScheduler } from '../../support/scheduler.js'
import { connectionOptions } from './support/body-server.js'
import { frame } from './support/fake-socket.js'
import { Random, RandomClient } from './support/random-client.js'

/** A few seconds find most bugs. CI runs longer, and so should you after changing the protocol code. */
const durationMs = Number(process.env.MYELIN_FUZZ_MS ?? (process.env.CI_FULL === '1' ? 120_000 : 5_000))
const firstSeed = Number(process.env.MYELIN_FUZZ_SEED ?? Date.now() % 1_000_000_000)
/** CPU time after which one seed counts as too slow. */
const slowMicros = 2_000_000

/** A service that performs random valid operations and tracks the calls whose end it has not been notified of. */
class RandomService {
  readonly open = new Set<GrpcCall>()
  /** Calls whose work continues after they were aborted. */
  readonly working = new Set<GrpcCall>()

  constructor(private readonly random: Random) {}

  serve(call: GrpcCall): void {
    const { open, random, working } = this
    const finish = () => {
      open.delete(call)
      if (random.chance(80)) call.finish(GrpcStatus.OK, '')
      else call.finish(GrpcStatus.INTERNAL, 'ö%'.repeat(random.below(500)), 'AXONIQ-0001')
    }
    const write = () => {
      for (let count = random.below(20); count > 0; count--)
        call.write(Buffer.alloc(random.pick([0, 100, 20_000])))
    }
    const listener: CallListener = {
      onMessage() {
        if (random.chance(10)) call.pause()
        if (random.chance(50)) write()
        if (random.chance(30)) call.resume()
        if (random.chance(5) && open.has(call)) finish()
      },
      onEnd() {
        assert(open.has(call), 'a call received a half-close after it ended')
        write()
        if (random.chance(80)) finish()
      },
      onError: finish,
      onAbort() {
        assert(open.delete(call), 'a call was notified of its end twice')
        const isWorking = random.chance(10)
        if (isWorking) working.add(call)
        return isWorking
      },
      onDrain: () => open.has(call) && write()
    }
    open.add(call)
    call.metadata.get('te')
    assert(call.peer === 'test' && !call.isAborted)
    if (random.chance(5)) finish()
    else call.start(listener, random.pick(['unary', 'clientStream', 'bidiStream']))
  }
}

/** Simulates one connection from its first bytes to its end. */
function attack(seed: number): void {
  const random = new Random(seed)
  const client = new RandomClient(random)
  const service = new RandomService(random)
  let nowMs = 0
  let underWay = 0
  const sink = {
    schedule() {},
    write: () => void underWay++,
    end() {}
  }
  const options = {
    ...connectionOptions({ streamBufferBytes: 50_000 }),
    keepAliveMs: 1000,
    keepAliveTimeoutMs: 5000,
    scheduler: unhurriedScheduler(),
    messageBytesMax: 4000,
    nowMs: () => nowMs,
    onCall: (call: GrpcCall) => service.serve(call)
  }
  const connection = new GrpcConnection(sink, 'test', options)
  connection.http2.receive(Buffer.concat([PREFACE, frame(4, 0, 0)]))
  for (let round = random.below(60); round > 0 && !connection.http2.isClosed; round--) {
    const bytes = Buffer.concat(Array.from({ length: 1 + random.below(8) }, () => client.frame()))
    const cut = random.below(bytes.length)
    connection.http2.receive(bytes.subarray(0, cut))
    connection.http2.receive(bytes.subarray(cut))
    connection.http2.flush()
    if (random.chance(70)) for (; underWay > 0; underWay--) connection.http2.onWriteComplete()
    nowMs += random.below(200)
    connection.tick(nowMs)
    if (random.chance(1)) connection.http2.drain()
  }
  connection.http2.onSocketClosed()
  for (const call of service.working) call.release()
  assert.equal(service.open.size, 0, 'a call was not notified of its end')
  assert.equal(options.memory.used, 0, 'the memory of open calls was not released')
}

function heapBytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return process.memoryUsage().heapUsed
}

t.test(
  'no client can cause an exception, an endless loop or a memory leak',
  { timeout: durationMs + 300_000 },
  async t => {
    const endMs = performance.now() + durationMs
    let seed = firstSeed
    let startBytes = 0
    for (; performance.now() < endMs; seed++) {
      if (seed === firstSeed + 200) startBytes = heapBytes()
      if (seed % 100 === 0) await new Promise(resolve => setImmediate(resolve))
      const start = process.cpuUsage()
      try {
        attack(seed)
      } catch (error) {
        t.fail(`MYELIN_FUZZ_SEED=${seed} reproduces it: ${(error as Error).stack}`)
        break
      }
      if (process.cpuUsage(start).user > slowMicros) t.fail(`MYELIN_FUZZ_SEED=${seed} takes too long`)
    }
    t.comment(`${seed - firstSeed} connections`)
    if (startBytes > 0) t.ok(heapBytes() - startBytes < 10_000_000, 'the heap has not grown')
    t.pass('no seed failed')
  }
)
