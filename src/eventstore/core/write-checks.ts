// Why a write is refused: an append, or any other entry that a feature proposes. A call takes these steps, in this order.
//
// 1. Like any call, it needs a role, a context that this node serves (`ContextRouter.refusal`), and memory. It then goes to the leader.
// 2. Like a read, it needs a replica that is open and intact (`EventStore.get`).
// 3. Its feature validates the request, and has it pass the context's interceptors (`ContextStore.header`).
// 4. `WRITE_CHECKS`, below, looks at the state of the node and the context. **Add a new reason there.**
// 5. Raft refuses the entry if this node does not lead, or if its journal is full or busy (`Consensus.propose`).
// 6. Every replica checks sequence numbers, DCB conditions, receipts and the interceptor fence in `apply`. Those checks depend on the order
//    of the log and must be deterministic, so they belong to the features' states, and never here.

import { ServerError } from '../../wire/index.js'
import type { ContextState } from './context-state.js'
import type { ContextOptions } from './event-store-options.js'
import type { QuotaRule } from './feature.js'
import type { StorageQuota } from './storage-quota.js'

/** The members of `ContextStore` that the checks read. */
interface CheckedStore {
  readonly options: ContextOptions
  readonly state: ContextState
  readonly quota: StorageQuota
  readonly closedReason: string | undefined
}

interface WriteCheck {
  readonly code: ServerError['code']
  /** Set if another member could accept the write, so that a leader should step down. Raft polls such a check. */
  readonly transfersLeadership: boolean
  /** Returns the message for the client, or undefined if the write passes. A promise means that the check must be repeated after it. */
  refusal(store: CheckedStore, rule: QuotaRule): string | Promise<void> | undefined
}

/** The first check that fails decides the error. They run for every write, so one that passes should neither wait nor allocate. */
const WRITE_CHECKS: readonly WriteCheck[] = [
  // The context is being removed or has failed, or the node is stopping.
  { code: 'AXONIQ-6000', transfersLeadership: false, refusal: store => store.closedReason },
  // A disk is nearly full.
  { code: 'AXONIQ-9100', transfersLeadership: true, refusal: ({ options }) => options.diskGuard.refusal },
  // This node has bootstrapped a second cluster (ADR 26).
  {
    code: 'AXONIQ-9100',
    transfersLeadership: true,
    refusal: ({ options }) => options.manager.writeSuspension()
  },
  // Events that have been applied cannot be written to their files.
  {
    code: 'AXONIQ-9100',
    transfersLeadership: true,
    refusal: ({ state, options }) =>
      state.applyThrottle.isBehind
        ? `The disk that holds ${options.directory} is full. Free up disk space`
        : undefined
  },
  // The context has reached its storage quota (ADR 36).
  { code: 'AXONIQ-1900', transfersLeadership: false, refusal: ({ quota }, rule) => quota.refusal(rule) }
]

/** Returns the error with which to refuse a write, or undefined to propose it. If it returns a promise, await that and call it again. */
export function checkWrite(store: CheckedStore, rule: QuotaRule): ServerError | Promise<void> | undefined {
  for (const check of WRITE_CHECKS) {
    const refusal = check.refusal(store, rule)
    if (refusal !== undefined)
      return typeof refusal === 'string' ? new ServerError(check.code, refusal) : refusal
  }
  return undefined
}

/** Returns whether this node refuses writes that another member could accept. */
export function shouldTransferLeadership(store: CheckedStore): boolean {
  for (const check of WRITE_CHECKS)
    if (check.transfersLeadership && check.refusal(store, 'exempt') !== undefined) return true
  return false
}
