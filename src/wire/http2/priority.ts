import type { Frame } from './frame-reader.js'
import { ConnectionError, ErrorCode, protocolError } from './protocol.js'

/** Validates the priority fields of a frame, which are otherwise ignored (RFC 9113 §5.3.2 and §6.3). */
export function checkPriority({ streamId, bytes }: Frame, from: number, to: number): void {
  if (to - from < 5)
    throw new ConnectionError(ErrorCode.FRAME_SIZE_ERROR, 'the priority fields must be 5 bytes long')
  if ((bytes.readUInt32BE(from) & 0x7fffffff) === streamId)
    throw protocolError(`stream ${streamId} depends on itself`)
}
