import type { MessageBatch, StreamCall } from './service-api.js'

/** Size of the prefix of a gRPC message: `u8 compressed, u32 length`. */
export const MESSAGE_PREFIX_BYTES = 5

const EMPTY = Buffer.alloc(0)

/** Returns the messages of a batch, as views of its buffer. Omits those that are longer than `bytesMax`. */
export function splitBatch({ bytes }: MessageBatch, bytesMax = bytes.length): Buffer[] {
  const messages: Buffer[] = []
  for (let at = 0; at < bytes.length;) {
    const start = at + MESSAGE_PREFIX_BYTES
    at = start + bytes.readUInt32BE(at + 1)
    if (at - start <= bytesMax) messages.push(bytes.subarray(start, at))
  }
  return messages
}

/** Detaches a batch from its buffer. A suspended generator retains what it has yielded, so its consumer calls this when it is done. */
export function releaseBatch(batch: MessageBatch): void {
  batch.bytes = EMPTY
}

/** Sends all messages of a batch, at once if the call supports that. Returns false if the send buffer is full, like `StreamCall.write`. */
export function writeBatch(call: Pick<StreamCall, 'write' | 'writeBatch'>, batch: MessageBatch): boolean {
  return call.writeBatch?.(batch) ?? writeEach(call, splitBatch(batch))
}

/** Sends all messages, even under backpressure. Returns false if the send buffer is full. */
export function writeEach(call: Pick<StreamCall, 'write'>, messages: readonly Buffer[]): boolean {
  let hasRoom = true
  for (const message of messages) hasRoom = call.write(message) && hasRoom
  return hasRoom
}
