export {
  type ConfChange,
  type ConfChangeStep,
  ConfChangeType,
  decodeConfChange,
  encodeConfChange,
  LEAVE_JOINT,
  Transition
} from './conf-change.js'
export type { GateRule } from './gate.js'
export type { LogView } from './log-view.js'
export { confStateAfter } from './membership.js'
export { Message, MessageType } from './message.js'
export { RAFT_DEFAULTS, type RaftDefaults } from './options.js'
export { RaftCore } from './raft-core.js'
export { TraceLevel, type TraceSink } from './trace.js'
export * from './types.js'
