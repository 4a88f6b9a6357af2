import { createCipheriv, createDecipheriv, randomBytes, randomUUID } from 'node:crypto'
import { appendFileSync, createReadStream, openSync, read, unlinkSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { addAbortSignal, type Readable } from 'node:stream'
import { promisify } from 'node:util'

const CHUNK_BYTES = 256 * 1024
const CIPHER = 'aes-256-ctr'

/** Bytes that can be read any number of times. */
export interface Input {
  /** Identifies the input in messages. */
  readonly name: string
  chunks(): AsyncIterable<Buffer>
}

export function fileInput(path: string): Input {
  return { name: path, chunks: () => createReadStream(path, { highWaterMark: CHUNK_BYTES }) }
}

/** Opens a file, a named pipe, or standard input for `-`. A pipe is read to its end first. */
export async function openInput(path: string, signal: AbortSignal): Promise<Input> {
  if (path === '-') return spool('standard input', addAbortSignal(signal, process.stdin))
  const stats = await stat(path)
  if (stats.isFile()) return fileInput(path)
  if (stats.isFIFO()) return spool(path, createReadStream(path, { signal }))
  throw new Error(`${path} is neither a file nor a pipe. To read standard input, use --file -`)
}

/**
 * Copies a stream to a temporary file. The file has no name, so that it goes with the process, however that ends. It is encrypted with a
 * key that is only in memory, because the events may have fields that must not reach a disk in clear.
 */
async function spool(name: string, stream: Readable): Promise<Input> {
  const [key, iv] = [randomBytes(32), randomBytes(16)]
  const cipher = createCipheriv(CIPHER, key, iv)
  const path = join(tmpdir(), `myelin-import-${randomUUID()}`)
  let descriptor: number
  try {
    descriptor = openSync(path, 'wx+', 0o600)
    unlinkSync(path)
    for await (const chunk of stream) appendFileSync(descriptor, cipher.update(chunk))
  } catch (error) {
    throw new Error(
      `Cannot copy ${name} to a temporary file in ${tmpdir()}: ${(error as Error).message}. Set TMPDIR to a directory with room for the whole export`
    )
  }
  async function* chunks() {
    const decipher = createDecipheriv(CIPHER, key, iv)
    const buffer = Buffer.allocUnsafe(CHUNK_BYTES)
    for (let position = 0; ;) {
      const { bytesRead } = await promisify(read)(descriptor, buffer, 0, CHUNK_BYTES, position)
      if (bytesRead === 0) return
      position += bytesRead
      yield decipher.update(buffer.subarray(0, bytesRead))
    }
  }
  return { name, chunks }
}
