import { read, readSync } from 'node:fs'
import type { MessagePort } from 'node:worker_threads'
import { LRUCache } from 'lru-cache'
import { type Limiter, Semaphore, systemClock, yieldToEventLoop } from '../../../src/kernel/index.js'
import type { Cacheable, ReadTask, TaskCache, TaskFile, TaskOutput } from '../../../src/storage/index.js'
import { type DescriptorReads, DiskReader, threadDiskBytes } from './disk-reader.js'

/** A job on its way to a worker. It is a tuple because cloning property names would cost more than cloning the values. */
export type JobMessage = readonly [
  id: number,
  task: string,
  owner: number,
  descriptors: readonly number[],
  input: unknown
]

/** A batch of jobs, or the id of a job to cancel. */
export type WorkerRequest = readonly JobMessage[] | number

/** The result of a job. It has no output if the job has failed. */
export type ResultMessage = readonly [id: number, output: TaskOutput | undefined]

/** A batch of results. A worker sends an empty one as soon as it is ready. */
export type WorkerReply = readonly ResultMessage[]

export interface WorkerOptions {
  readonly cacheBytesMax: number
  /** This worker's share of the thread pool, which the journal's fsyncs also need. */
  readonly poolReadsMax: number
}

/** Smaller outputs are copied into one buffer per reply, because handing over a buffer costs as much as copying this many bytes. */
const TRANSFERRED_BYTES_MIN = 16 * 1024

/** Reads of these sizes reuse a few buffers. Otherwise tens of megabytes of them would be waiting for the garbage collector. */
const REUSED_BYTES = { min: 128 * 1024, max: 512 * 1024 }
const FREE_BUFFERS_MAX = 4

const NODE_READS: DescriptorReads = {
  readBlocking: (descriptor, target, position) => readSync(descriptor, target, 0, target.length, position),
  readInPool: (descriptor, target, position) =>
    new Promise((resolve, reject) =>
      read(descriptor, target, 0, target.length, position, (error, bytes) =>
        error ? reject(error) : resolve(bytes)
      )
    ),
  nowMs: systemClock.monotonicMs,
  diskBytes: threadDiskBytes
}

/** The worker's end of a `WorkerPool`. It reads through descriptors that the main thread has opened, and never opens or closes one. */
export class WorkerServer {
  readonly #tasks: ReadonlyMap<string, ReadTask<never, TaskOutput>>
  readonly #cache: TaskCache
  readonly #disk = new DiskReader(NODE_READS)
  readonly #poolReads: Semaphore
  /** Paused jobs resume one per tick, and their owners take turns. New jobs therefore wait for one time slice at most. */
  readonly #slices = new Semaphore(1)
  readonly #freeBuffers: Buffer[] = []
  /** The ids of the jobs that are running and have not been cancelled. */
  readonly #running = new Set<number>()
  #results: ResultMessage[] = []

  constructor(
    private readonly port: Pick<MessagePort, 'on' | 'postMessage'>,
    tasks: readonly ReadTask<never, TaskOutput>[],
    options: WorkerOptions
  ) {
    this.#tasks = new Map(tasks.map(task => [task.name, task]))
    this.#cache = new LRUCache<number, Cacheable>({
      maxSize: options.cacheBytesMax,
      sizeCalculation: value => value.byteLength
    }) as TaskCache
    this.#poolReads = new Semaphore(options.poolReadsMax)
  }

  start(): void {
    this.port.on('message', (request: WorkerRequest) => {
      if (typeof request === 'number') this.#running.delete(request)
      else for (const job of request) void this.#run(job)
    })
    this.#reply()
  }

  async #run([id, name, owner, descriptors, input]: JobMessage): Promise<void> {
    const limiter: Limiter = { run: task => this.#poolReads.run(task, owner) }
    const files = descriptors.map(descriptor => this.#file(descriptor, limiter))
    const pause = async () => {
      await this.#slices.run(() => yieldToEventLoop(systemClock), owner)
      if (!this.#running.has(id)) throw new Error('cancelled')
    }
    const borrowed: Buffer[] = []
    const allocate = (bytes: number) => {
      if (bytes < REUSED_BYTES.min || bytes > REUSED_BYTES.max) return Buffer.allocUnsafe(bytes)
      borrowed.push(this.#freeBuffers.pop() ?? Buffer.allocUnsafeSlow(REUSED_BYTES.max))
      return borrowed.at(-1)!.subarray(0, bytes)
    }
    let output: TaskOutput | undefined
    this.#running.add(id)
    try {
      output = await this.#tasks
        .get(name)!
        .run(input as never, { files, cache: this.#cache, allocate, pause })
    } catch {
      // The main thread repeats the job, and gets the error with its class and file name.
    }
    this.#running.delete(id)
    this.#freeBuffers.push(...borrowed.slice(0, FREE_BUFFERS_MAX - this.#freeBuffers.length))
    // The next tick follows all microtasks, so the jobs of a batch that did not have to wait share one reply.
    if (this.#results.push([id, output]) === 1) process.nextTick(() => this.#reply())
  }

  #file(descriptor: number, limiter: Limiter): TaskFile {
    return {
      path: '',
      read: (target, position) => this.#disk.read(descriptor, target, position, limiter),
      corruptionAt: (_position, detail) => new Error(detail)
    }
  }

  #reply(): void {
    const reply: WorkerReply = this.#results
    this.#results = []
    this.port.postMessage(reply, packBytes(reply.flatMap(([, output]) => (output?.bytes ? output : []))))
  }
}

/** Makes the bytes of all outputs transferable, and returns the buffers to transfer. */
function packBytes(outputs: readonly TaskOutput[]): ArrayBuffer[] {
  const isTransferable = ({ bytes }: TaskOutput) =>
    bytes!.length >= TRANSFERRED_BYTES_MIN && bytes!.length === bytes!.buffer.byteLength
  const buffers = outputs.filter(isTransferable).map(({ bytes }) => bytes!.buffer as ArrayBuffer)
  const small = outputs.filter(output => !isTransferable(output))
  if (small.length === 0) return buffers
  const packed = Buffer.allocUnsafeSlow(small.reduce((sum, { bytes }) => sum + bytes!.length, 0))
  let at = 0
  for (const output of small) {
    packed.set(output.bytes!, at)
    output.bytes = packed.subarray(at, at + output.bytes!.length)
    at += output.bytes.length
  }
  return [...buffers, packed.buffer as ArrayBuffer]
}
