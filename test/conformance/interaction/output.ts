import { TraceLevel, type TraceSink } from '../../../src/consensus/core/trace.js'

const LEVELS = ['DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'NONE']
const NOTHING = LEVELS.indexOf('NONE')

/** Collects a command's output and the nodes' log messages in a single buffer. */
export class Output implements TraceSink {
  readonly level = TraceLevel.debug
  #level = 0
  #text = ''

  /** Sets the log level. Returns an error message if the level is unknown. */
  setLevel(name: string): string | undefined {
    const level = LEVELS.indexOf(name.toUpperCase())
    if (level < 0) return `log levels must be either of [${LEVELS.join(' ')}]`
    this.#level = level
    return undefined
  }

  /** Runs `work` at a different log level. */
  atLevel(name: string | undefined, work: () => string | undefined): string | undefined {
    const before = this.#level
    try {
      return (name === undefined ? undefined : this.setLevel(name)) ?? work()
    } finally {
      this.#level = before
    }
  }

  write(level: TraceLevel, text: string): void {
    if (level >= this.#level) this.print(`${LEVELS[level]} ${text}\n`)
  }

  /** Prints text, except at level NONE, which scripts use to hide their setup. */
  print(text: string): void {
    if (this.#level !== NOTHING) this.#text += text
  }

  printLine(text: string): void {
    this.print(`${text}\n`)
  }

  /** Indents everything that `work` prints by two spaces. */
  indented<T>(work: () => T): T {
    const outer = this.#text
    this.#text = ''
    const result = work()
    const inner = this.#text
    this.#text = outer
    const lines = inner.endsWith('\n') ? inner.slice(0, -1).split('\n') : inner.split('\n')
    if (inner !== '') for (const line of lines) this.#text += `  ${line}\n`
    return result
  }

  /** Returns and clears the output, including the error if there is one. Errors are shown at every level. */
  take(error: string | undefined): string {
    const text = this.#text + (error ?? '')
    this.#text = ''
    return text === '' ? 'ok' : text
  }
}
