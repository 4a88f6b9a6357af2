export { type FailureStreak, isOvercome, streakAfter } from './failure-streak.js'
export {
  StateTransfers,
  type TransferLimits,
  type TransferResult
} from './state-transfers.js'
export { decodeTransferHeader, encodeTransferHeader, type TransferHeader } from './transfer-header.js'
export type { TransferPlaces } from './transfer-places.js'
