import type { CallMetadata } from '../../grpc/index.js'
import type { RequestHead } from '../request-head.js'

const UNIT_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1000, m: 1, u: 1e-3, n: 1e-6 }

/** The gRPC headers of a request, parsed once for all requests that share them. */
export class CallHead implements CallMetadata {
  readonly path: string
  readonly encoding: string
  /** Infinity without header `grpc-timeout`; NaN if it cannot be read. */
  readonly timeoutMs: number
  /** See `mayBeOnNode`. */
  readonly mayBeOnNode: boolean
  /** 200 for gRPC; otherwise the HTTP status that refuses the request. */
  readonly httpStatus: 200 | 405 | 415

  constructor(private readonly request: RequestHead) {
    this.path = request.path
    this.encoding = request.get('grpc-encoding') ?? 'identity'
    this.timeoutMs = timeoutMsOf(request.get('grpc-timeout'))
    this.mayBeOnNode = mayBeOnNode(request.get('user-agent'))
    const isGrpc = request.get('content-type')?.startsWith('application/grpc') ?? false
    this.httpStatus = request.method !== 'POST' ? 405 : isGrpc ? 200 : 415
  }

  /** Headers whose name ends in `-bin` contain bytes, which no service reads. */
  get(name: string): string | undefined {
    return name.endsWith('-bin') ? undefined : this.request.get(name)
  }
}

/**
 * Whether a client may run on Node's HTTP/2, which half-closes a cancelled call before it resets it. Such clients can have any user
 * agent, so only those are excluded that name gRPC for another language (`grpc-java`, `grpc-go`).
 */
export function mayBeOnNode(userAgent: string | undefined): boolean {
  return userAgent === undefined || !/grpc-(?!node)/.test(userAgent)
}

function timeoutMsOf(text: string | undefined): number {
  if (text === undefined) return Number.POSITIVE_INFINITY
  const [, digits, unit] = /^(\d{1,8})([HMSmun])$/.exec(text) ?? []
  return Number(digits) * (UNIT_MS[unit ?? ''] ?? Number.NaN)
}
