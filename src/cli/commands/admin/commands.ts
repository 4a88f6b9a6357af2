import type { AdminCommand } from '../../cli-command.js'
import { append } from './append.js'
import { applications, clients, deleteApplication, registerApplication, renewToken } from './applications.js'
import { armContext } from './arm-context.js'
import { cluster, status } from './cluster.js'
import { confirmRestore } from './confirm-restore.js'
import { contextCommands } from './contexts.js'
import { erasures } from './erasures.js'
import { metrics } from './metrics.js'
import { checkNode, initCluster, registerNode, setNodeRole, unregisterNode, updateLicense } from './nodes.js'
import { pluginCommands } from './plugins.js'
import { processors } from './processors.js'
import { purgeEvents } from './purge-events.js'
import { quarantineCommands } from './quarantine.js'
import { quorumRecovery, recoveries } from './quorum-recovery.js'
import { groupCommands } from './replication-groups.js'
import { schedules } from './schedules.js'
import { repair, scrub } from './scrub.js'
import { streams } from './streams.js'
import { switchContext } from './switch-context.js'
import { userCommands } from './users.js'

/** The admin commands by heading, in the order in which the help and the documentation list them. */
const GROUPS: Record<string, readonly AdminCommand[]> = {
  Cluster: [
    initCluster,
    registerNode,
    setNodeRole,
    checkNode,
    unregisterNode,
    cluster,
    status,
    scrub,
    repair,
    quorumRecovery,
    recoveries,
    confirmRestore,
    ...quarantineCommands,
    updateLicense
  ],
  Context: [...contextCommands, switchContext],
  'Replication group': groupCommands,
  Events: [append, streams, schedules, armContext, erasures, purgeEvents],
  Applications: [registerApplication, applications, renewToken, deleteApplication, clients, processors],
  Users: userCommands,
  Plugins: pluginCommands,
  Metrics: [metrics]
}

/** The commands of `axonserver-cli`. */
const AXON_COMMANDS = new Set(
  `cluster init-cluster register-node unregister-node update-license metrics purge-events
  contexts register-context update-context delete-context add-node-to-context delete-node-from-context
  replication-groups register-replication-group delete-replication-group
  add-node-to-replication-group delete-node-from-replication-group
  applications register-application delete-application users register-user delete-user
  plugins upload-plugin configure-plugin activate-plugin pause-plugin unregister-plugin delete-plugin`.split(
    /\s+/
  )
)

export const ADMIN_COMMANDS = Object.entries(GROUPS).flatMap(([group, commands]) =>
  commands.map(command => ({
    group,
    isAxonCompatible: AXON_COMMANDS.has(command.name),
    ...command
  }))
)
