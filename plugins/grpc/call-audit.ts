import { isDeepStrictEqual } from 'node:util'
import { type AuditLog, type AuditOutcome, outcomeOf } from '../../src/access/index.js'
import type { Clock, Timer } from '../../src/kernel/index.js'
import { type CallAudit, GrpcStatusError, type ServerCallBase } from '../../src/wire/grpc/index.js'
import {
  type AuditDetails,
  ERROR_CODES,
  isReadOnly,
  MalformedMessageError,
  ServerError
} from '../../src/wire/index.js'

/** How long the record of an instruction waits for the stream to end, which would tell its outcome. */
const OUTCOME_WAIT_MS = 1000

/** Returns the audit of a call from a client or a plugin. */
export function auditCall(call: ServerCallBase, log: AuditLog, clock: Clock): CallAudit {
  const { method } = call
  const isLongLived = method.kind === 'bidiStream' || (method.kind !== 'unary' && method.isEndless)
  return isLongLived ? new InstructionAudit(call, log, clock) : new RequestAudit(call, log)
}

/** Records a call when it ends, as its first message describes it. */
class RequestAudit implements CallAudit {
  #details: AuditDetails | undefined
  #isWritten = false

  constructor(
    private readonly call: ServerCallBase,
    private readonly log: AuditLog
  ) {}

  received(message: Buffer): void {
    this.#details ??= describe(this.call, message) ?? {}
  }

  succeeded(): void {
    this.#write('succeeded')
  }

  failed(error: unknown): void {
    const isInvalid = error instanceof MalformedMessageError || error instanceof GrpcStatusError
    const status = error instanceof ServerError ? ERROR_CODES[error.code].httpStatus : isInvalid ? 400 : 500
    const outcome = outcomeOf(status)
    // The service of a stream acts on each message at once. Its caller could then fail the call on purpose, to pass it off as rejected.
    const isBrokenOff =
      this.call.method.kind !== 'unary' && this.call.isBrokenOff && this.#details !== undefined
    this.#write(outcome === 'rejected' && isBrokenOff ? 'unknown' : outcome, error)
  }

  abandoned(): void {
    this.#write(this.#details === undefined ? 'rejected' : 'unknown')
  }

  #write(outcome: AuditOutcome, error?: unknown): void {
    if (!this.#isWritten) this.log.write(recordOf(this.call, this.#details, outcome, error))
    this.#isWritten = true
  }
}

/**
 * Records the instructions of a stream that may stay open for days. Consecutive ones with the same description share a record. A stream
 * whose method describes no instructions gets one record.
 */
class InstructionAudit implements CallAudit {
  /** The first instruction says what the stream is about, so every record repeats it. */
  #first: AuditDetails | undefined
  #latest: AuditDetails | undefined
  #hasMessage = false
  /** Set until `#latest` has been written. */
  #timer: Timer | undefined

  constructor(
    private readonly call: ServerCallBase,
    private readonly log: AuditLog,
    private readonly clock: Clock
  ) {
    if (typeof call.method.audit !== 'function') this.#note({})
  }

  received(message: Buffer): void {
    this.#hasMessage = true
    const details = describe(this.call, message)
    if (details === undefined) return
    this.#first ??= details
    const complete = { ...this.#first, ...details }
    if (!isDeepStrictEqual(complete, this.#latest)) this.#note(complete)
  }

  succeeded(): void {
    this.#write('succeeded')
  }

  /** A message may have taken effect before a later one failed the stream. */
  failed(error: unknown): void {
    this.#write(this.#hasMessage ? 'failed' : 'rejected', error)
  }

  abandoned(): void {
    this.#write('received')
  }

  #note(details: AuditDetails): void {
    this.#write('received')
    this.#latest = details
    this.#timer = this.clock.after(OUTCOME_WAIT_MS, () => this.#write('received'))
  }

  #write(outcome: AuditOutcome, error?: unknown): void {
    if (this.#timer === undefined) return
    this.#timer.cancel()
    this.#timer = undefined
    const isRoutine = isReadOnly(this.call.method.operation!)
    this.log.write({ ...recordOf(this.call, this.#latest, outcome, error), isRoutine })
  }
}

/** A message that cannot be described still gets a record. The service refuses it with a better error. */
function describe({ method, context }: ServerCallBase, message: Buffer): AuditDetails | undefined {
  try {
    return typeof method.audit === 'function' ? method.audit(message, context) : undefined
  } catch {
    return {}
  }
}

function recordOf(
  { method, path, context, rights, peer, transport }: ServerCallBase,
  details: AuditDetails | undefined,
  outcome: AuditOutcome,
  error: unknown
) {
  return {
    rights,
    action: path.replace(/^\/(io\.axoniq\.axonserver\.grpc\.[a-z.]*)?/, ''),
    // Only the transport of a plugin's call knows the caller's rights.
    from: transport.rights === undefined ? peer.slice(0, peer.lastIndexOf(':')) : transport.from,
    details: method.anyContext ? details : { context, ...details },
    outcome,
    status: error instanceof ServerError ? error.code : undefined,
    isOpen: method.operation === 'OPEN'
  }
}
