import { type ErrorCode, type GrpcStatus, isErrorCode, ServerError } from '../../wire/index.js'
import type { ByteReader } from '../frames/byte-reader.js'
import { FrameKind } from '../frames/frame.js'
import type { FrameBatch } from './frame-batch.js'

/** The error with which a call failed on the peer. */
export interface CallFailure {
  readonly error: ServerError
  /** Whether the request is guaranteed to have had no effect, because no service was invoked. */
  readonly isUnprocessed: boolean
}

const CODE_BYTES_MAX = 64
const TEXT_CHARACTERS_MAX = 4096
const HEAD_BYTES = 32 + CODE_BYTES_MAX

/** Writes a `callFail` frame. If `failure` is undefined, the frame cancels the call. */
export function writeFailure(batch: FrameBatch, id: number, failure: CallFailure | undefined): void {
  const { code = '', message = '', status, description = '' } = failure?.error ?? {}
  const text = message.slice(0, TEXT_CHARACTERS_MAX)
  const exact = description.slice(0, TEXT_CHARACTERS_MAX)
  const writer = batch.begin(FrameKind.callFail, HEAD_BYTES + (text.length + exact.length) * 3)
  writer.varint(id)
  writer.u8(failure?.isUnprocessed ? 1 : 0)
  writer.text(code)
  writer.varint(status ?? 0)
  writer.text(text)
  if (exact !== '') writer.text(exact)
  batch.end()
}

export function readFailure(body: ByteReader): CallFailure {
  const isUnprocessed = body.u8() === 1
  const code = body.text(CODE_BYTES_MAX, 'a code')
  const status = body.integer(0, 16, 'gRPC status')
  const text = body.text(TEXT_CHARACTERS_MAX * 3, 'a message')
  const exact = body.remaining > 0 && { description: body.text(TEXT_CHARACTERS_MAX * 3, 'a description') }
  // A newer release may send error codes that this release does not know.
  const known: ErrorCode = isErrorCode(code) ? code : 'AXONIQ-0001'
  return {
    error: new ServerError(known, text, { ...(status !== 0 && { status: status as GrpcStatus }), ...exact }),
    isUnprocessed
  }
}
