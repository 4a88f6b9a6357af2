import { isMainThread, threadId } from 'node:worker_threads'
import { defineEventTask, type ReadTask } from '../../../../src/storage/index.js'

export interface Step {
  /** Reads this many bytes from the start of the first file. */
  readonly readBytes?: number
  /** Pauses until the first element is no longer 0. */
  readonly gate?: Int32Array
  readonly pauses?: number
  /** Ends the worker. */
  readonly isFatal?: boolean
}

/** Does what its input says, and reports the thread on which it ran. */
export const stepTask: ReadTask<Step, { bytes: Buffer; thread: number }> = {
  name: 'step',
  async run({ readBytes = 0, gate, pauses = 0, isFatal }, { files, pause }) {
    if (isFatal && !isMainThread) process.exit(3)
    for (let i = 0; i < pauses; i++) await pause()
    while (gate !== undefined && Atomics.load(gate, 0) === 0) await pause()
    const bytes = Buffer.allocUnsafe(readBytes)
    if (readBytes > 0) await files[0]!.read(bytes, 0)
    return { bytes, thread: threadId }
  }
}

/** Concatenates the events. */
export const concatTask = defineEventTask('concat', (_format: null) => {
  const events: Buffer[] = []
  let nextToken = 0
  return {
    add(token: number, bytes: Buffer, start: number, end: number) {
      events.push(bytes.subarray(start, end))
      nextToken = token + 1
    },
    finish: () => ({ bytes: Buffer.concat(events), nextToken })
  }
})

export function sharedNumber(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(4))
}
