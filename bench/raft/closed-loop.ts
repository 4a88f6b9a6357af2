import { cpuMicros } from './process-cpu.js'

/** Starts one operation, and calls `done` exactly once, with an error if it failed. */
export type Operation = (done: (error?: Error) => void) => void

export interface ClosedLoopOptions {
  readonly inFlight: number
  readonly seconds: number
  readonly warmUpSeconds: number
  /** Processes whose CPU time is measured. */
  readonly pids: readonly number[]
}

export interface LoopResult {
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  /** Total CPU time of the measured processes per operation, in microseconds. */
  readonly serverMicros: number
  readonly clientMicros: number
  /** `serverMicros` broken down by process. */
  readonly microsByProcess?: readonly number[]
}

/** Keeps `inFlight` operations in progress, and measures those that complete during the measurement window. Rejects on the first error. */
export async function closedLoop(operation: Operation, options: ClosedLoopOptions): Promise<LoopResult> {
  const loop = new Loop(operation)
  for (let i = 0; i < options.inFlight; i++) loop.start()
  await loop.during(options.warmUpSeconds)
  const before = {
    cpu: options.pids.map(pid => cpuMicros([pid])),
    own: process.cpuUsage(),
    atMs: performance.now()
  }
  loop.latenciesMs = []
  await loop.during(options.seconds)
  const latenciesMs = loop.latenciesMs
  const elapsedSeconds = (performance.now() - before.atMs) / 1000
  const own = process.cpuUsage(before.own)
  const micros = options.pids.map((pid, i) => cpuMicros([pid]) - before.cpu[i]!)
  await loop.stop()
  latenciesMs.sort((a, b) => a - b)
  const count = Math.max(1, latenciesMs.length)
  return {
    perSecond: latenciesMs.length / elapsedSeconds,
    p50Ms: latenciesMs[Math.floor(count * 0.5)] ?? 0,
    p99Ms: latenciesMs[Math.floor(count * 0.99)] ?? 0,
    serverMicros: micros.reduce((sum, one) => sum + one, 0) / count,
    microsByProcess: micros.map(one => one / count),
    clientMicros: (own.user + own.system) / count
  }
}

class Loop {
  latenciesMs: number[] = []
  #underWay = 0
  #isOver = false
  #failed: (error: Error) => void = () => {}
  #drained: () => void = () => {}
  readonly #failure = new Promise<never>((_, reject) => {
    this.#failed = reject
  })

  constructor(private readonly operation: Operation) {
    this.#failure.catch(() => {})
  }

  start(): void {
    const startedMs = performance.now()
    this.#underWay++
    this.operation(error => {
      this.#underWay--
      if (error !== undefined) this.#failed(error)
      else this.latenciesMs.push(performance.now() - startedMs)
      if (!this.#isOver) this.start()
      else if (this.#underWay === 0) this.#drained()
    })
  }

  during(seconds: number): Promise<void> {
    return Promise.race([
      this.#failure,
      new Promise<void>(resolve => setTimeout(resolve, seconds * 1000))
    ]).catch(error => {
      this.#isOver = true
      throw error
    })
  }

  async stop(): Promise<void> {
    this.#isOver = true
    if (this.#underWay === 0) return
    await Promise.race([
      this.#failure,
      new Promise<void>(resolve => {
        this.#drained = resolve
      })
    ])
  }
}
