import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { Client, credentials } from '@grpc/grpc-js'
import { PeerNetwork } from '../../plugins/peers/peer-network.js'
import { silentLogger, systemClock } from '../../src/kernel/index.js'
import type { NodeCallListener } from '../../src/peers/index.js'
import { repository } from '../../test/support/repository.js'
import { closedLoop, type LoopResult, type Operation } from '../raft/closed-loop.js'

/**
 * Compares calls between two nodes with the same calls over grpc-js. Each transport has its own server process, and they are measured
 * alternately. Usage: `node dist/bench/peers/run.js [rounds]`.
 */
const rounds = Number(process.argv[2] ?? 3)
const seconds = 2
const warmUpSeconds = 1
const message = Buffer.alloc(500, 7)
const children: ChildProcess[] = []

async function start(program: string): Promise<{ child: ChildProcess; port: number }> {
  const child = fork(join(repository, 'dist', 'bench', program))
  children.push(child)
  const [port] = (await once(child, 'message')) as [number]
  return { child, port }
}

const node = await start('peers/echo-node.js')
const server = await start('echo-server.js')
const network = new PeerNetwork({
  node: 'caller',
  incarnation: 1,
  advertisedHost: 'localhost',
  port: 0,
  clock: systemClock,
  log: silentLogger
})
network.setMembers(new Map([['echo', { host: 'localhost', port: node.port }]]))
const client = new Client(`localhost:${server.port}`, credentials.createInsecure())
const bytes = (buffer: Buffer) => buffer

/** Completes an operation when its call ends, without the overhead of the promise and timer in `callNode`. */
class CompletionListener implements NodeCallListener {
  constructor(private readonly done: (error?: Error) => void) {}

  onMessage(): void {}

  onEnd(): void {
    this.done()
  }

  onFail(error: Error): void {
    this.done(error)
  }
}

const overFrames: Operation = done => {
  const call = network.calls.open('echo', { path: '/bench.Echo/Unary' }, new CompletionListener(done))
  call.write(message)
  call.end()
}
const overGrpc: Operation = done =>
  void client.makeUnaryRequest('/bench.Echo/Unary', bytes, bytes, message, error => done(error ?? undefined))

/** The operations waiting on one long-lived call that they all share, as commands and queries do. */
const waiting: ((error?: Error) => void)[] = []
const long = network.calls.open(
  'echo',
  { path: '/bench.Echo/Stream' },
  {
    onMessage: () => waiting.shift()?.(),
    onEnd: () => {},
    onFail: error => waiting.shift()?.(error)
  }
)
const overOneCall: Operation = done => {
  waiting.push(done)
  long.write(message)
}

const rows: [string, Operation, number][] = []
for (const inFlight of [1, 64]) {
  rows.push([`frames, one call each, ${inFlight} in flight`, overFrames, inFlight])
  rows.push([`frames, shared call, ${inFlight} in flight`, overOneCall, inFlight])
  rows.push([`grpc-js, ${inFlight} in flight`, overGrpc, inFlight])
}
const results = new Map<string, LoopResult[]>(rows.map(([name]) => [name, []]))
for (let round = 0; round < rounds; round++) {
  for (const [name, operation, inFlight] of rows) {
    const pids = [name.startsWith('grpc') ? server.child.pid! : node.child.pid!]
    results.get(name)!.push(await closedLoop(operation, { inFlight, seconds, warmUpSeconds, pids }))
  }
}
const median = (numbers: number[]) => numbers.sort((a, b) => a - b)[Math.floor(numbers.length / 2)]!
console.log('medians for 500-byte echoes; caller and callee are CPU time per echo')
for (const [name, all] of results) {
  const of = (field: Exclude<keyof LoopResult, 'microsByProcess'>) => median(all.map(result => result[field]))
  const rate = Math.round(of('perSecond')).toString().padStart(7)
  const [p50, p99] = [of('p50Ms').toFixed(3), of('p99Ms').toFixed(3)]
  const [caller, callee] = [of('clientMicros').toFixed(1), of('serverMicros').toFixed(1)]
  console.log(
    `${name.padEnd(36)} ${rate}/s  p50 ${p50} ms  p99 ${p99} ms  caller ${caller} µs  callee ${callee} µs`
  )
}
client.close()
await network.close()
for (const child of children) child.kill()
