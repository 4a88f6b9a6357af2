import type { Writable } from 'node:stream'

/** Writes chunks to `output`, respecting backpressure. Returns silently if the reader closes the pipe, as in `myelin events -f | head`. */
export async function printChunks(
  chunks: AsyncIterable<string>,
  output: Writable,
  beforeWrite = () => {}
): Promise<void> {
  if (!chunks?.[Symbol.asyncIterator])
    throw new TypeError('run() must return the text to print; use JSON.stringify for an object')
  // Errors are handled in the `write` callback.
  output.on('error', () => {})
  for await (const chunk of chunks) {
    beforeWrite()
    const error = await new Promise<NodeJS.ErrnoException | null | undefined>(done =>
      output.write(chunk, done)
    )
    if (error?.code === 'EPIPE') return
    if (error) throw error
  }
}
