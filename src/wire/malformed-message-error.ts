/** Thrown when bytes are not a valid protobuf message of the expected type. This is a caller error; the connection stays open. */
export class MalformedMessageError extends Error {
  override readonly name = 'MalformedMessageError'

  constructor(
    reason: string,
    /** Number of the field that could not be read, or 0 if the tag itself was unreadable. */
    readonly field: number,
    /** Byte offset in the input at which decoding failed. */
    readonly offset: number,
    options?: { cause?: unknown }
  ) {
    super(`The message is malformed: ${reason} (field ${field}, byte ${offset})`, options)
  }
}
