export { ByteReader, MalformedFrameError } from './byte-reader.js'
export { ByteWriter } from './byte-writer.js'
export * from './control-frames.js'
export {
  beginFrame,
  FRAME_BYTES_MAX,
  FrameKind,
  type ParsedFrame,
  parseFrameHeader,
  U32_MAX
} from './frame.js'
export { FrameReader, lengthPrefix } from './frame-reader.js'
export { computeProof, findTokenForProof, type HandshakeTranscript, newNonce } from './token-proof.js'
