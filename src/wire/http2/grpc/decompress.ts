import { gunzipSync, inflateSync } from 'node:zlib'
import { GrpcStatus } from '../../grpc-status.js'
import { GrpcStatusError } from './grpc-status-error.js'

const DECOMPRESSORS: Readonly<Record<string, typeof gunzipSync>> = { gzip: gunzipSync, deflate: inflateSync }

/** Decompresses a message, up to `bytesMax` to defuse decompression bombs. Synchronous, because no known client uses compression. */
export function decompress(body: Buffer, encoding: string, bytesMax: number): Buffer {
  const decompressor = Object.hasOwn(DECOMPRESSORS, encoding) ? DECOMPRESSORS[encoding] : undefined
  if (decompressor === undefined) {
    throw new GrpcStatusError(GrpcStatus.UNIMPLEMENTED, `Message encoding "${encoding}" is not supported`)
  }
  try {
    return decompressor(body, { maxOutputLength: bytesMax })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') {
      throw new GrpcStatusError(
        GrpcStatus.RESOURCE_EXHAUSTED,
        `The decompressed message exceeds ${bytesMax} bytes`
      )
    }
    throw new GrpcStatusError(GrpcStatus.INTERNAL, 'The message could not be decompressed')
  }
}
