export { ClusterAccess } from './access.js'
export {
  Administration,
  ClusterAdministration,
  type ContextDescription,
  type GroupInfo,
  type PendingChangeStatus
} from './administration.js'
export { createBalancingPlan } from './balancing-plan.js'
export { Cluster, ClusterToken, HasBackupSchedule } from './cluster.js'
export { ComponentMonitor } from './health/component-monitor.js'
export { CLUSTER_FINDING_KINDS, PROBLEM_KINDS } from './health/finding-kinds.js'
export type { FollowerStatus, ReplicaStatus } from './health/replication-monitor.js'
export type { Finding, HealthReport } from './health/report.js'
export { createKnownProcessors } from './known-processors.js'
export { autocluster, FormationStatus, isSameAddress, parsePeerAddress } from './membership/autocluster.js'
export { type BootstrapGuard, probePeer } from './membership/bootstrap-guard.js'
export { RecoveryFile } from './membership/recovery-file.js'
export { BackedUpMetadata, toSingleNodePosition } from './metadata/backed-up-metadata.js'
export {
  DELETED_EVENTS_PROPERTY,
  DELETES_LAST_COPY_PROPERTY,
  EFFECTIVE_PROPERTIES,
  FAILURE_TOLERANCE_PROPERTY,
  ignoredProperties,
  RECEIPTS_MAX,
  RECEIPTS_MAX_PROPERTY,
  RETENTION_TIME_PROPERTY
} from './metadata/context-properties.js'
export { scheduleContextScan } from './metadata/context-scan.js'
export { MarkerFiles } from './metadata/marker-files.js'
export { checkRole, NODE_ROLES } from './metadata/members.js'
export { ADMIN_CONTEXT, ADMIN_GROUP, checkName, isValidName } from './metadata/names.js'
export { DEFAULT_INTERNAL_PORT, type NodeInfo } from './metadata/node-info.js'
export {
  type ContextRecord,
  isBackupRole,
  type MetadataState,
  type NodeAndRole,
  type NodeDescription,
  type RecoveryRecord,
  storesEvents,
  toNodeInfo,
  type UnconfirmedRestore
} from './metadata/records.js'
export type { RestoreInventory } from './metadata/restore-inventory.js'
export { type ParsedTemplate, readTemplate } from './metadata/template/read-template.js'
export type { RecoveryPreview } from './recovery/preview.js'
export type { QuorumRecovery } from './recovery/quorum-recovery.js'
export { type ClusterRepair, LastBackup } from './repair/cluster-repair.js'
export type { QuarantineExport, QuarantineManager } from './replicas/quarantine/quarantine-manager.js'
export { ContextRouter } from './routing/context-router.js'
export { createEventLogs } from './routing/event-logs.js'
export { LAG_THRESHOLD_MS } from './routing/node-reports.js'
export { ReceiptLookups } from './routing/receipt-lookups.js'
export type { ContextPluginReport, LoadedPluginReport, ReplicaSummary } from './rpc/protocol.js'
export type { RemedyAction } from './rpc/remedy-action.js'
