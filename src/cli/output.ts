import type { Writable } from 'node:stream'
import { escapeControls, escapeLine } from '../kernel/index.js'

/**
 * Writes chunks to `output`, respecting backpressure. Control characters are escaped, except in a `Buffer` that does not go to a terminal.
 * Returns silently if the reader closes the pipe, as in `myelin events --follow | head`.
 */
export async function printChunks(
  chunks: AsyncIterable<string | Buffer>,
  output: Writable & { readonly isTTY?: boolean },
  beforeWrite = () => {}
): Promise<void> {
  if (!chunks?.[Symbol.asyncIterator])
    throw new TypeError('run() must return the text to print; use JSON.stringify for an object')
  // Errors are handled in the `write` callback.
  output.on('error', () => {})
  for await (const chunk of chunks) {
    beforeWrite()
    const isExact = typeof chunk !== 'string' && !output.isTTY
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>(done =>
      output.write(isExact ? chunk : escapeControls(chunk.toString()), done)
    )
    if (error?.code === 'EPIPE') return
    if (error) throw error
  }
}

/** Without a terminal, each status is a line of its own, so they are spaced to keep a log readable. */
const LOG_INTERVAL_MS = 5_000
const ERASE_LINE = '\r\x1b[K'

/** Shows a status that each later one replaces. On a terminal it is one line, which must be cleared before other output. */
export class StatusLine {
  #isShown = false
  #loggedAtMs: number

  constructor(
    private readonly write: (text: string) => void,
    private readonly stream: { readonly isTTY?: boolean; readonly columns?: number },
    private readonly nowMs: () => number = () => performance.now()
  ) {
    this.#loggedAtMs = nowMs()
  }

  show(text: string): void {
    const status = escapeLine(text)
    if (this.stream.isTTY) {
      // A line that wraps could not be erased.
      this.write(ERASE_LINE + status.slice(0, (this.stream.columns || 80) - 1))
      this.#isShown = true
    } else if (this.nowMs() - this.#loggedAtMs >= LOG_INTERVAL_MS) {
      this.write(`${status}\n`)
      this.#loggedAtMs = this.nowMs()
    }
  }

  clear(): void {
    if (this.#isShown) this.write(ERASE_LINE)
    this.#isShown = false
  }
}
