import { addNodeToContext } from './add-node-to-context.js'
import { addNodeToReplicationGroup } from './add-node-to-replication-group.js'
import type { AdminCommand, AdminOption } from './admin-command.js'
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

/** In the order of help and documentation. */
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

/** Options of every command. If a command has its own short option with the same letter, the common one has only its long name. */
export const COMMON_OPTIONS: readonly AdminOption[] = [
  {
    flags: '-S, --server <url>',
    variable: 'MYELIN_SERVER',
    description: 'the server that gets the request; default: http://localhost:8024'
  },
  { flags: '-s, --https', description: 'use https://localhost:8024 if -S is not given' },
  { flags: '-i, --insecure-ssl', description: 'accept any certificate' },
  {
    flags: '--cacert <file>',
    variable: 'MYELIN_CACERT',
    description: 'certificates (PEM) of the authorities to trust, instead of the public ones'
  },
  { flags: '--cert <file>', description: 'certificate (PEM) to show to a server that asks for one' },
  { flags: '--key <file>', description: 'private key (PEM) of --cert' },
  { flags: '-o, --output <format>', description: 'json: print a list as the server sends it' },
  {
    flags: '-t, --access-token <token>',
    variable: 'MYELIN_TOKEN',
    description:
      'access token; default: the first line of the file security/.token, if it exists and the server is on this machine'
  }
]
