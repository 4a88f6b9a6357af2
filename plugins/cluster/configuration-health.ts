import { expiringTokens } from '../../src/access/index.js'
import { ADMIN_CONTEXT, type Cluster } from '../../src/cluster/index.js'
import {
  findMtlsBypasses,
  type HealthCheck,
  healthOf,
  type KernelInfo,
  type Problem,
  type Settings
} from '../../src/kernel/index.js'

const INSECURE = { kind: 'insecureConfiguration', severity: 'degraded' } as const
/** These problems would tell an attacker about weak spots, so they are attributed to `_admin`, which hides them from other callers. */
const FOR_ADMINISTRATORS = { ...INSECURE, context: ADMIN_CONTEXT }

/**
 * Creates the `configuration` component of /actuator/health, which is WARN if this node's settings defeat a configured protection, if a
 * token is about to expire, or if a restore is unconfirmed.
 */
export function configurationHealth(settings: Settings, info: KernelInfo, cluster: Cluster): HealthCheck {
  const fixed: Problem[] = [
    ...findMtlsBypasses(settings).map(exposure => ({ ...exposure, ...INSECURE })),
    ...info.securityWarnings.map(warning => ({
      ...FOR_ADMINISTRATORS,
      title: `The setting ${warning.split(' ')[0]} does not protect as intended`,
      meaning: warning.replace(/\.$/, ''),
      remedy: 'Correct the configuration, and restart the node'
    }))
  ]
  return {
    name: 'configuration',
    check: () =>
      healthOf([
        ...fixed,
        ...missingRestrictions(cluster),
        ...idlePlugins(cluster),
        ...tokenProblems(settings, cluster),
        ...unconfirmedRestore(cluster)
      ])
  }
}

/** Names the ways in which a node with these settings restricts its callers. The names are sent to other nodes, so they must not change. */
export function restrictionsOf(settings: Settings): string[] {
  return [
    ...(settings.boolean('axoniq.axonserver.accesscontrol.enabled') ? ['access control'] : []),
    ...(settings.string('axoniq.axonserver.ssl.client-auth') === 'require' ? ['mutual TLS'] : [])
  ]
}

function tokenProblems(settings: Settings, cluster: Cluster): Problem[] {
  if (!settings.boolean('axoniq.axonserver.accesscontrol.enabled')) return []
  return expiringTokens(cluster.view.metadata().access, cluster.options.clock.now())
}

function unconfirmedRestore({ view }: Cluster): Problem[] {
  const metadata = view.metadata()
  const { unconfirmed } = metadata.snapshot().restore ?? {}
  if (unconfirmed === undefined) return []
  const isAdminNode = metadata.groupOf(metadata.admin).members.some(({ node }) => node === view.node)
  return [
    {
      ...FOR_ADMINISTRATORS,
      kind: 'restoreUnconfirmed',
      title: 'The restore has not been confirmed',
      meaning: `The accounts and outgoing URLs come from a backup of ${new Date(unconfirmed.takenAtMs).toISOString()}. Credentials that were revoked since then work again`,
      remedy: 'Revoke those again. Then review and confirm what the restore installed',
      command: ['confirm-restore'],
      commandNode: isAdminNode ? view.node : undefined,
      isCommandOptional: true,
      isClusterWide: true
    }
  ]
}

function missingRestrictions({ reports, options }: Cluster): Problem[] {
  return [...reports.restrictionsElsewhere()]
    .filter(restriction => !options.restrictions?.includes(restriction))
    .map(restriction => ({
      ...FOR_ADMINISTRATORS,
      title: `Clients can bypass ${restriction}`,
      meaning: 'Other nodes enforce it, but a client can reach the same contexts through any node',
      remedy: `Enable ${restriction} on all nodes`
    }))
}

/** Reports the active plugins that cannot run because this node lacks `context-plugins`, which would normally report them itself. */
function idlePlugins({ view: { node, metadata, reports } }: Cluster): Problem[] {
  if (reports.plugins.on(node) !== undefined) return []
  return metadata()
    .contexts.filter(record => record.plugins?.records.some(({ isActive }) => isActive))
    .filter(record =>
      metadata()
        .membersOf(record)
        .some(one => one.node === node && one.role === 'PRIMARY')
    )
    .map(({ name: context }) => ({
      kind: 'pluginUnavailable',
      severity: 'degraded',
      context,
      title: `The plugins of context ${context} are not running`,
      meaning: 'The node does not load the plugin context-plugins, which runs them',
      remedy: 'Add context-plugins to myelin.plugins, and restart the node'
    }))
}
