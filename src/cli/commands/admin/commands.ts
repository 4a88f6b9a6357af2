import type { AdminCommand } from '../../cli-command.js'
import type { OptionDefinition } from '../../options.js'
import { exportCommand, importCommand } from '../import-export/commands.js'
import { append } from './append.js'
import { applications, clients, deleteApplication, registerApplication } from './applications.js'
import { cluster, status } from './cluster.js'
import { contextCommands } from './contexts.js'
import { diagnose } from './diagnose/index.js'
import { erase } from './erase/index.js'
import { erasures } from './erasures.js'
import { events } from './events.js'
import { metrics } from './metrics.js'
import { checkNode, initCluster, registerNode, setNodeRole, unregisterNode, updateLicense } from './nodes.js'
import { pluginCommands } from './plugins.js'
import { processors } from './processors.js'
import { purgeEvents } from './purge-events.js'
import { quarantineCommands } from './quarantine.js'
import { quorumRecovery, recoveries } from './quorum-recovery.js'
import { groupCommands } from './replication-groups.js'
import { rotateSecret } from './rotate-secret.js'
import { schedules } from './schedules.js'
import { repair, scrub } from './scrub.js'
import { shred } from './shred.js'
import { streams } from './streams.js'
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
    diagnose,
    scrub,
    repair,
    quorumRecovery,
    recoveries,
    ...quarantineCommands,
    updateLicense
  ],
  Context: contextCommands,
  'Replication group': groupCommands,
  Events: [events, append, importCommand, exportCommand, streams, schedules, erase, erasures, purgeEvents],
  Applications: [registerApplication, applications, deleteApplication, clients, processors],
  Users: userCommands,
  Plugins: [...pluginCommands, shred, rotateSecret],
  Metrics: [metrics]
}

export const ADMIN_COMMANDS = Object.entries(GROUPS).flatMap(([group, commands]) =>
  commands.map(command => ({ group, options: [], example: command.name, ...command }))
)

/** The options shared by all admin commands. If a command defines the same short flag, the shared option has only its long form. */
export const COMMON_OPTIONS: readonly OptionDefinition[] = [
  {
    flags: '-S, --server <url>',
    variable: 'MYELIN_SERVER',
    description:
      'URL of the server (default: the node that runs in the current directory, or else http://localhost:8024)'
  },
  { flags: '-s, --https', description: 'use HTTPS if -S is not given' },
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
      'access token (default: the system token in the current directory, if the server is on this machine)'
  }
]
