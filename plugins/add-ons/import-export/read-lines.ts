import type { Input } from './input.js'

/** Has room for an event of 16 MiB that consists of control characters. */
const LINE_BYTES_MAX = 100 * 1024 * 1024
const LINE_FEED = 0x0a
const BYTE_ORDER_MARK = Buffer.from('\ufeff')

export interface Line {
  /** Starts at 1. */
  readonly number: number
  /** Without the line break. */
  readonly bytes: Buffer
  /** The offset in the file after the line break, or undefined for a last line that has none. */
  readonly end: number | undefined
}

/** Yields the lines of a file that are not empty, in batches. Unlike `readline`, it keeps their bytes intact, and bounds their length. */
export async function* readLines(
  input: Input,
  signal: AbortSignal,
  lineBytesMax = LINE_BYTES_MAX
): AsyncGenerator<Line[]> {
  let [number, offset, startOffset] = [1, 0, 0]
  let parts: Buffer[] = []
  const takeLine = (end: number | undefined): Line[] => {
    const whole = parts.length === 1 ? parts[0]! : Buffer.concat(parts)
    const bytes = number === 1 && whole.subarray(0, 3).equals(BYTE_ORDER_MARK) ? whole.subarray(3) : whole
    parts = []
    const isEmpty = bytes.length === 0 || (bytes.length === 1 && bytes[0] === 0x0d)
    return isEmpty ? [] : [{ number, bytes, end }]
  }
  for await (const chunk of input.chunks()) {
    signal.throwIfAborted()
    const lines: Line[] = []
    let start = 0
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED, start)) {
      parts.push(chunk.subarray(start, end))
      start = end + 1
      startOffset = offset + start
      lines.push(...takeLine(startOffset))
      number++
    }
    parts.push(chunk.subarray(start))
    offset += chunk.length
    yield lines
    if (offset - startOffset > lineBytesMax)
      throw new Error(
        `Line ${number} of ${input.name} is longer than ${lineBytesMax} bytes. Each event needs a line of its own`
      )
  }
  yield takeLine(undefined)
}
