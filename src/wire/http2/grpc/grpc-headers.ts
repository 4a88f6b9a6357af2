import type { CallMetadata } from '../../grpc/index.js'
import type { RequestHead } from '../request-head.js'

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }

/** The gRPC headers of a request (gRPC over HTTP2, "Requests"), parsed once and shared by all requests with identical headers. */
export class GrpcHeaders implements CallMetadata {
  readonly path: string
  readonly encoding: string
  /** The `grpc-timeout` in milliseconds: Infinity if the header is absent, NaN if it is malformed. */
  readonly timeoutMs: number
  /** Whether the user agent may be a Node.js client; see `mayBeNodeJsClient`. */
  readonly mayBeNodeJsClient: boolean
  /** 200 for a gRPC request, otherwise the HTTP status with which to reject it. */
  readonly httpStatus: 200 | 405 | 415

  constructor(private readonly request: RequestHead) {
    this.path = request.path
    this.encoding = request.get('grpc-encoding') ?? 'identity'
    this.timeoutMs = parseTimeoutMs(request.get('grpc-timeout'))
    this.mayBeNodeJsClient = mayBeNodeJsClient(request.get('user-agent'))
    const isGrpc = request.get('content-type')?.startsWith('application/grpc') ?? false
    this.httpStatus = request.method !== 'POST' ? 405 : isGrpc ? 200 : 415
  }

  /** Returns the first value of a header. Binary (`-bin`) headers are not exposed, because no service reads them. */
  get(name: string): string | undefined {
    return name.endsWith('-bin') ? undefined : this.request.get(name)
  }
}

/**
 * Returns whether the client may be using the Node.js HTTP/2 stack. That stack half-closes a cancelled call before resetting it. Node.js
 * clients can send any user agent, so the result is false only for another gRPC implementation, such as `grpc-java` or `grpc-go`.
 */
export function mayBeNodeJsClient(userAgent: string | undefined): boolean {
  return userAgent === undefined || !/grpc-(?!node)/.test(userAgent)
}

function parseTimeoutMs(text: string | undefined): number {
  if (text === undefined) return Number.POSITIVE_INFINITY
  const [, digits, unit] = /^(\d{1,8})([HMSmun])$/.exec(text) ?? []
  return Number(digits) * (UNIT_MS[unit ?? ''] ?? Number.NaN)
}
