export { ByteReader, MalformedFrameError } from './byte-reader.js'
export { ByteWriter } from './byte-writer.js'
export {
  decodeChallenge,
  decodeGone,
  decodeHello,
  decodeProofs,
  decodeRefusal,
  decodeWelcome,
  encodeChallenge,
  encodeGone,
  encodeHello,
  encodePing,
  encodePong,
  encodeProofs,
  encodeRefusal,
  encodeStreamChunk,
  encodeStreamEnd,
  encodeWelcome,
  type GoneNotice,
  type GroupMember,
  type Hello,
  Lane,
  type Welcome
} from './control-frames.js'
export { beginFrame, FRAME_BYTES_MAX, FrameKind, type OpenedFrame, openFrame, U32_MAX } from './frame.js'
export { FrameReader, lengthPrefix } from './frame-reader.js'
export { computeProof, findProvenToken, type HandshakeTranscript, newNonce } from './token-proof.js'
