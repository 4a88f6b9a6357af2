import type { GrpcMethod } from '../../src/wire/grpc/index.js'

/** For a method that requires no token. */
const ANONYMOUS_BYTES_MAX = 12 * 1024
/** Their requests hold only names and settings, and are decoded in full. Decoding this many bytes takes a few milliseconds at worst. */
const ADMINISTRATIVE_BYTES_MAX = 64 * 1024
const ADMINISTRATIVE_PATH =
  /^\/(grpc\.reflection\.|io\.axoniq\.axonserver\.grpc\.(admin\.|license\.|control\.PlatformService\/GetPlatformServer$))/

/**
 * Returns the maximum size of a method's request messages, before and after decompression, if it is lower than
 * `axoniq.axonserver.max-message-size`. A method without such a limit must validate its requests before it decodes them.
 */
export function requestBytesMaxOf({
  path,
  operation
}: Pick<GrpcMethod, 'path' | 'operation'>): number | undefined {
  if (operation === 'OPEN') return ANONYMOUS_BYTES_MAX
  return ADMINISTRATIVE_PATH.test(path) ? ADMINISTRATIVE_BYTES_MAX : undefined
}
