/** A file as a read task sees it. */
export interface TaskFile {
  /** Empty in a worker. A task that fails there is repeated in process, where its error can name the file. */
  readonly path: string
  /** Fills `target` with the bytes at `position`, or fails. Returns a promise if it has to wait. */
  read(target: Buffer, position: number): void | Promise<void>
  /** Like `read`, into a new buffer that is allocated only when it is this read's turn. Absent in a worker, whose reads are small. */
  readLarge?(bytes: number, position: number): Promise<Buffer>
  /** Creates the error for bytes that fail verification. */
  corruptionAt(position: number, detail: string): Error
}

export interface Cacheable {
  readonly byteLength: number
}

/** A cache of verified data. Each thread has its own. Entries are never invalidated, so a key must never be reused for other content. */
export interface TaskCache {
  get<T extends Cacheable>(key: number): T | undefined
  set(key: number, value: Cacheable): void
}

/** Everything that a read task may use besides its input. */
export interface TaskContext {
  readonly files: readonly TaskFile[]
  readonly cache: TaskCache
  /** Returns uninitialized memory to read into. It may be reused once the task has finished, so neither output nor cache may refer to it. */
  allocate(bytes: number): Buffer
  /** Lets other work run. Rejects if the result is no longer needed. */
  pause(): Promise<void>
}

export interface TaskOutput {
  /** A worker hands these bytes over without copying them. All other fields are cloned. */
  bytes?: Buffer | undefined
}

/**
 * A read of bytes that no longer change, together with the work on them. It has no state and no side effects, so it can run in any thread,
 * and can be repeated (ADR 45). Its input and output must be plain data. The input must not contain buffers.
 */
export interface ReadTask<Input, Output extends TaskOutput> {
  /** Identifies the task to a worker. */
  readonly name: string
  run(input: Input, context: TaskContext): Promise<Output>
}

/** A file of a job. It must stay open until the job has finished. */
export interface JobFile extends TaskFile {
  /** See `OpenFile.descriptor`. */
  readonly descriptor: number | undefined
}

/** One run of a task. */
export interface ReadJob<Input, Output extends TaskOutput> {
  readonly task: ReadTask<Input, Output>
  readonly input: Input
  readonly files: readonly JobFile[]
  /** Set to keep the job out of the workers, for example because cloning its input would cost more than the job itself. */
  readonly staysInProcess?: boolean
  readonly control?: JobControl | undefined
  /** The cache to use in process. */
  readonly cache?: TaskCache
}

/** For a job that may pause. `pause` is used in process, and `isCancelled` is polled while the job runs in a worker. */
export interface JobControl {
  pause(): Promise<void>
  isCancelled(): boolean
}

/** The kinds of job. They queue separately, so that a short job does not wait for a backlog of long ones. */
export type JobKind = 'short' | 'bulk' | 'search'

/** The threads that run jobs. */
export interface ReadWorkers {
  readonly workersMax: number
  /**
   * Runs a job whose files all have descriptors. Jobs with different `owner` ids take turns on the disk. Resolves with undefined if the job
   * has failed or no worker is ready, and never rejects.
   */
  run<Input, Output extends TaskOutput>(
    job: ReadJob<Input, Output>,
    kind: JobKind,
    owner: number
  ): Promise<Output | undefined>
}
