export { ConsensusToken, TransportToken } from './consensus-token.js'
export { MessageType } from './core/message.js'
export { Consensus, type GroupFoundInLog } from './driver/consensus.js'
export {
  GroupFailedError,
  MembershipError,
  NotLeaderError,
  NotStoredError,
  OutcomeUnknownError,
  RetryableReadError
} from './driver/errors.js'
export type { GroupStatus, PeerStatus } from './driver/group/status.js'
export { haveForked, haveSameTermStarts } from './driver/history/log-history.js'
export { BOOTSTRAP_TERM } from './driver/members/membership.js'
export type { MemberChange } from './driver/members/membership-plan.js'
export { ConsensusMetrics } from './driver/metrics.js'
export { type ConsensusOptions, LIMITS_DEFAULTS, type Limits } from './driver/options.js'
export type { Timing } from './driver/timing.js'
export { LeaderChanges } from './leader-changes.js'
export type * from './ports.js'
export * from './wire/index.js'
