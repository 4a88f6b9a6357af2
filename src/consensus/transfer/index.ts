export { type FailureStreak, isPastFailurePoint, updateStreak } from './failure-streak.js'
export {
  StateTransfers,
  type TransferLimits,
  type TransferResult
} from './state-transfers.js'
export { decodeTransferHeader, encodeTransferHeader, type TransferHeader } from './transfer-header.js'
export type { TransferSlots } from './transfer-slots.js'
