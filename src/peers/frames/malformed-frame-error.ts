/** Thrown when bytes from a peer are not a valid frame. It is fatal only to that connection. */
export class MalformedFrameError extends Error {
  override readonly name = 'MalformedFrameError'

  constructor(
    reason: string,
    /** Byte offset in the buffer that holds the frame. */
    readonly offset: number
  ) {
    super(`A frame from a peer is malformed at byte ${offset}: ${reason}`)
  }
}
