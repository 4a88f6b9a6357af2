export { type FailureStreak, isPastFailurePoint, updateStreak } from './failure-streak.js'
export { decodeTransferHeader, encodeTransferHeader, type TransferHeader } from './transfer-header.js'
export {
  type TransferLimits,
  TransferManager,
  type TransferResult
} from './transfer-manager.js'
export type { TransferSlots } from './transfer-slots.js'
