import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'
import {
  type GrpcMethod,
  GrpcStatusError,
  type StreamCall,
  type StreamListener,
  unaryMethod
} from '../../../src/wire/grpc/index.js'
import type { GrpcStatus } from '../../../src/wire/index.js'

/**
 * Implements `grpc.testing.TestService` for the gRPC interoperability tests. Our services cannot send metadata or compress messages, so
 * those cases are omitted.
 */
const path = '/grpc.testing.TestService'

export const interopMethods: readonly GrpcMethod[] = [
  unaryMethod(`${path}/EmptyCall`, () => Buffer.alloc(0)),
  unaryMethod(`${path}/UnaryCall`, message => {
    const { error, sizes } = readRequest(message)
    if (error !== undefined) throw error
    return payload(sizes[0] ?? 0)
  }),
  { kind: 'serverStream', path: `${path}/StreamingOutputCall`, open: call => respondToEach(call) },
  { kind: 'bidiStream', path: `${path}/FullDuplexCall`, open: call => respondToEach(call) },
  { kind: 'clientStream', path: `${path}/StreamingInputCall`, open: sumUp }
]

/** Responds to each request with one message for each size that it lists. */
function respondToEach(call: StreamCall): StreamListener {
  return {
    onMessage(message) {
      const { error, sizes } = readRequest(message)
      if (error !== undefined) call.fail(error)
      for (const size of sizes) call.write(payload(size))
    },
    onHalfClose: () => call.end(),
    onCancel: () => {}
  }
}

function sumUp(call: StreamCall): StreamListener {
  let bytes = 0
  return {
    onMessage(message) {
      bytes += readRequest(message).payloadBytes
    },
    onHalfClose() {
      // Only `cancel_after_begin` sends no payload. The Go client cancels and then half-closes, but may send the two frames in either order,
      // and fails if a response overtakes its own cancellation.
      if (bytes === 0) return
      call.write(Buffer.from(new BinaryWriter().uint32(8).int32(bytes).finish()))
      call.end()
    },
    onCancel: () => {}
  }
}

interface Request {
  /** Sizes of the requested responses, in bytes. */
  sizes: number[]
  payloadBytes: number
  error: GrpcStatusError | undefined
}

/**
 * Decodes any of the request types. Field numbers:
 * - SimpleRequest: response_size 2, payload 3, response_status 7
 * - StreamingOutputCallRequest: response_parameters 2, payload 3, response_status 7
 * - StreamingInputCallRequest: payload 1
 */
function readRequest(message: Buffer): Request {
  const request: Request = { sizes: [], payloadBytes: 0, error: undefined }
  const reader = new BinaryReader(message)
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag()
    if (field === 2)
      request.sizes.push(wireType === 0 ? reader.int32() : Number(readField(reader.bytes(), 1)))
    else if ((field === 1 || field === 3) && wireType === 2)
      request.payloadBytes += (readField(reader.bytes(), 2) as Uint8Array).length
    else if (field === 7) {
      const status = reader.bytes()
      const text = Buffer.from(readField(status, 2) as Uint8Array).toString()
      request.error = new GrpcStatusError(Number(readField(status, 1)) as GrpcStatus, text)
    } else reader.skip(wireType)
  }
  return request
}

/** Returns the value of one field, or empty bytes if the field is absent, because protobuf omits default values. */
function readField(message: Uint8Array, fieldNumber: number): number | Uint8Array {
  const reader = new BinaryReader(message)
  while (reader.pos < reader.len) {
    const [field, wireType] = reader.tag()
    if (field === fieldNumber) return wireType === 0 ? reader.int32() : reader.bytes()
    reader.skip(wireType)
  }
  return new Uint8Array(0)
}

/** Encodes a SimpleResponse or StreamingOutputCallResponse. The payload is field 1, and its body is field 2. */
function payload(size: number): Buffer {
  const writer = new BinaryWriter()
  writer.uint32(10).fork().uint32(18).bytes(new Uint8Array(size)).join()
  return Buffer.from(writer.finish())
}
