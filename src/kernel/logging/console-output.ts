/** The subset of `process.stdout` that the logger uses. */
export interface LogStream {
  write(text: string, done?: () => void): boolean
  readonly writableLength?: number
  on?(event: 'error', listener: (error: Error) => void): unknown
}

const BUFFERED_BYTES_MAX = 1024 * 1024
const CLOSE_TIMEOUT_MS = 1000

const broken = new WeakSet<LogStream>()
const guarded = new WeakSet<LogStream>()

/** Writes records to standard output. Drops records if the pipe is closed or its reader is too slow, so that logging never blocks. */
export class ConsoleOutput {
  droppedRecords = 0

  constructor(private readonly stream: LogStream) {
    if (guarded.has(stream)) return
    guarded.add(stream)
    // Without a listener, a closed pipe (EPIPE) would crash the process.
    stream.on?.('error', error => {
      if ((error as NodeJS.ErrnoException).code === 'EPIPE') broken.add(stream)
    })
  }

  write(line: string): void {
    if (broken.has(this.stream) || (this.stream.writableLength ?? 0) > BUFFERED_BYTES_MAX)
      this.droppedRecords++
    else this.stream.write(line)
  }

  /** Waits up to one second for buffered output to be flushed. */
  close(): Promise<void> {
    if (broken.has(this.stream)) return Promise.resolve()
    return new Promise(resolve => {
      const timer = setTimeout(resolve, CLOSE_TIMEOUT_MS)
      this.stream.write('', () => {
        clearTimeout(timer)
        resolve()
      })
    })
  }
}
