import { addNodeToContext } from './add-node-to-context.js'
import { addNodeToReplicationGroup } from './add-node-to-replication-group.js'
import type { AdminCommand, OptionDefinition } from './admin-command.js'
import { applications } from './applications.js'
import { clients } from './clients.js'
import { cluster } from './cluster.js'
import { contexts } from './contexts.js'
import { continueAlone } from './continue-alone.js'
import { convertContext } from './convert-context.js'
import { deleteApplication } from './delete-application.js'
import { deleteContext } from './delete-context.js'
import { deleteNodeFromContext } from './delete-node-from-context.js'
import { deleteNodeFromReplicationGroup } from './delete-node-from-replication-group.js'
import { deleteReplicationGroup } from './delete-replication-group.js'
import { deleteUser } from './delete-user.js'
import { events } from './events.js'
import { initCluster } from './init-cluster.js'
import { metrics } from './metrics.js'
import { processors } from './processors.js'
import { quarantineCommands } from './quarantine.js'
import { recoveries } from './recoveries.js'
import { registerApplication } from './register-application.js'
import { registerContext } from './register-context.js'
import { registerNode } from './register-node.js'
import { registerReplicationGroup } from './register-replication-group.js'
import { registerUser } from './register-user.js'
import { repair } from './repair.js'
import { replicationGroups } from './replication-groups.js'
import { scrub } from './scrub.js'
import { status } from './status.js'
import { transferLeadership } from './transfer-leadership.js'
import { unregisterNode } from './unregister-node.js'
import { updateContext } from './update-context.js'
import { updateLicense } from './update-license.js'
import { users } from './users.js'

/** The admin commands, in the order in which the help and the documentation list them. */
export const ADMIN_COMMANDS: readonly AdminCommand[] = [
  initCluster,
  registerNode,
  unregisterNode,
  cluster,
  status,
  scrub,
  repair,
  continueAlone,
  recoveries,
  ...quarantineCommands,
  updateLicense,
  registerContext,
  contexts,
  updateContext,
  convertContext,
  deleteContext,
  addNodeToContext,
  deleteNodeFromContext,
  registerReplicationGroup,
  replicationGroups,
  deleteReplicationGroup,
  addNodeToReplicationGroup,
  deleteNodeFromReplicationGroup,
  transferLeadership,
  events,
  registerApplication,
  applications,
  deleteApplication,
  clients,
  processors,
  registerUser,
  users,
  deleteUser,
  metrics
]

/** The options of every admin command. If a command uses the same short flag for something else, only the long form is available. */
export const COMMON_OPTIONS: readonly OptionDefinition[] = [
  {
    flags: '-S, --server <url>',
    variable: 'MYELIN_SERVER',
    description: 'URL of the server (default: http://localhost:8024)'
  },
  { flags: '-s, --https', description: 'use https://localhost:8024 if -S is not given' },
  { flags: '-i, --insecure-ssl', description: "do not verify the server's certificate" },
  {
    flags: '--cacert <file>',
    variable: 'MYELIN_CACERT',
    description: 'CA certificates (PEM) to trust instead of the public CAs'
  },
  { flags: '--cert <file>', description: 'client certificate (PEM), for mutual TLS' },
  { flags: '--key <file>', description: 'private key (PEM) for --cert' },
  { flags: '-o, --output <format>', description: 'set to json to print the result as JSON' },
  {
    flags: '-t, --access-token <token>',
    variable: 'MYELIN_TOKEN',
    description:
      'access token (default: the first line of security/.token, if that file exists and the server is on this machine)'
  }
]
