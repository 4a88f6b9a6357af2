export { ClusterAccess } from './access.js'
export {
  Administration,
  type ContextDescription,
  type CreateContext,
  type GroupInfo,
  NODE_ROLES,
  type PendingChange,
  type Removal
} from './administration.js'
export { balancingPlan } from './balancing-plan.js'
export { clientNodes } from './client-nodes.js'
export { Cluster } from './cluster.js'
export { ClusterAdministration } from './cluster-administration.js'
export type { FollowerStatus, ReplicaStatus } from './health/replication-monitor.js'
export type { Finding, HealthReport } from './health/report.js'
export { autocluster } from './membership/autocluster.js'
export { ClusterWait } from './membership/cluster-wait.js'
export type { FoundingGuard } from './membership/founding-guard.js'
export type { JoinRequest } from './membership/joiner.js'
export { RecoveryFile } from './membership/recovery-file.js'
export {
  DELETED_EVENTS,
  DELETES_LAST_COPY,
  RETENTION_TIME,
  unreadProperties
} from './metadata/context-properties.js'
export { Markers } from './metadata/markers.js'
export { ADMIN_CONTEXT, ADMIN_GROUP, checkName } from './metadata/names.js'
export type { NodeInfo } from './metadata/node-info.js'
export { pollContexts } from './metadata/poll-contexts.js'
export type { NodeAndRole, NodeDescription, Recovery } from './metadata/records.js'
export { refoundedPosition, SavedCluster } from './metadata/saved-cluster.js'
export { type ReadTemplate, readTemplate } from './metadata/template/read-template.js'
export type { RecoveryPreview } from './recovery/preview.js'
export type { QuorumRecovery } from './recovery/quorum-recovery.js'
export type { ClusterRepair } from './repair/cluster-repair.js'
export type { QuarantineKeeper } from './replicas/quarantine/quarantine-keeper.js'
export { LATE_MS } from './routing/node-reports.js'
export type { ReplicaSummary } from './rpc/protocol.js'
