export const TraceLevel = { debug: 0, info: 1, warn: 2, error: 3 } as const
export type TraceLevel = (typeof TraceLevel)[keyof typeof TraceLevel]

/** Receives the core's log output. Messages below `level` are never formatted. */
export interface TraceSink {
  readonly level: TraceLevel
  write(level: TraceLevel, text: string): void
}

/** The core's log. Its lines must keep the exact wording of etcd-io/raft, whose scenario files compare them byte for byte. */
export class Trace {
  constructor(private readonly sink: TraceSink | undefined) {}

  debug(text: () => string): void {
    this.#write(TraceLevel.debug, text)
  }

  info(text: () => string): void {
    this.#write(TraceLevel.info, text)
  }

  warn(text: () => string): void {
    this.#write(TraceLevel.warn, text)
  }

  error(text: () => string): void {
    this.#write(TraceLevel.error, text)
  }

  #write(level: TraceLevel, text: () => string): void {
    if (this.sink !== undefined && level >= this.sink.level) this.sink.write(level, text())
  }
}
