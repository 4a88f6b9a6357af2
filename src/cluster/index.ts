export { ClusterAccess } from './access.js'
export {
  Administration,
  type ContextDescription,
  type CreateContext,
  type FollowerStatus,
  type GroupInfo,
  type JoinRequest,
  NODE_ROLES,
  type NodeAndRole,
  type PendingChange,
  type Removal,
  type ReplicaStatus
} from './administration.js'
export { balancingPlan } from './balancing-plan.js'
export { ADMIN_CONTEXT, ADMIN_GROUP, checkName } from './catalogue/names.js'
export type { NodeDescription, Recovery } from './catalogue/records.js'
export { clientNodes } from './client-nodes.js'
export { Cluster } from './cluster.js'
export { ClusterAdministration } from './cluster-administration.js'
export { DELETES_LAST_COPY, RETENTION_TIME, unreadProperties } from './context-properties.js'
export { autocluster } from './joining/autocluster.js'
export { ClusterWait } from './joining/cluster-wait.js'
export type { Copy } from './last-resort/copies.js'
export type { LastResort } from './last-resort/last-resort.js'
export { Marks } from './last-resort/marks.js'
export type { RecoveryPreview } from './last-resort/preview.js'
export { RecoveryFile } from './moving/recovery-file.js'
export type { NodeInfo } from './node-info.js'
export { LATE_MS } from './nodes/node-reports.js'
export { refoundedPosition, SavedCluster } from './saved-cluster.js'
export { repeatSurvey } from './survey.js'
export { type ReadTemplate, readTemplate } from './template/read-template.js'
export type { Finding, Verdict } from './verdict/verdict.js'
