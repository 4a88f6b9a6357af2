import {
  type Administration,
  autocluster,
  type BootstrapGuard,
  type ClusterAdministration,
  type FormationStatus,
  type NodeDescription,
  type ParsedTemplate,
  parsePeerAddress,
  readTemplate
} from '../../src/cluster/index.js'
import { type Clock, isSameHost, type Logger, reasonOf, type Settings } from '../../src/kernel/index.js'
import type { PeerAddress } from '../../src/peers/index.js'
import { type FileSystem, readFile } from '../../src/storage/index.js'

const PREFIX = 'axoniq.axonserver'
const ROLE_PROPERTY = 'myelin.autocluster.role'
const DEFAULT_CONTEXT = 'default'

export interface FormationOptions {
  readonly settings: Settings
  readonly guard: Pick<
    BootstrapGuard,
    'findCluster' | 'findMember' | 'bootstrapProvisionally' | 'onDiscarded'
  >
  readonly fs: FileSystem
  readonly clock: Clock
  readonly log: Logger
  readonly own: NodeDescription
  /** Whether the node was removed from a cluster and is waiting for an operator to register it again. */
  readonly hasLeft: boolean
  readonly wait: FormationStatus
  readonly applyTemplate: ClusterAdministration['applyTemplate']
}

/** Bootstraps or joins a cluster as the template or the properties specify. Does nothing if the node is, or has been, in a cluster. */
export async function startFormation(
  administration: Administration,
  formation: FormationOptions
): Promise<void> {
  const { settings, guard, clock, log, own, hasLeft, wait } = formation
  const first = settings.string(`${PREFIX}.autocluster.first`) || undefined
  const isDcb = settings.boolean(`${PREFIX}.standalone-dcb`)
  const isAlone = isDcb || settings.boolean(`${PREFIX}.standalone`)
  if (first !== undefined && isAlone)
    throw new Error(
      `${PREFIX}.standalone${isDcb ? '-dcb' : ''} and ${PREFIX}.autocluster.first are both set, but a standalone node cannot join other nodes. Remove one of them`
    )
  const logFailure = (error: unknown) =>
    log.error({ reason: reasonOf(error) }, 'autocluster failed; this node is not in a cluster')
  guard.onDiscarded = () => void startFormation(administration, formation).catch(logFailure)
  if (administration.isInitialised) {
    warnIfRoleDiffers(administration, formation)
    return warnIfDefaultIsClassic(administration, formation)
  }
  if (hasLeft) {
    log.info('this node was removed from its cluster, and will not join one until it is registered again')
    return
  }
  const read = await findTemplate(formation)
  if (read !== undefined && isAlone)
    throw new Error(
      `This node is configured as standalone, but also has a cluster template (${PREFIX}.clustertemplate.path). Remove one of them`
    )
  if (read !== undefined)
    log.info('forming the cluster from the template; autocluster properties are ignored')
  // The node requests no contexts, because its roles come from the template that is stored in the `_admin` log.
  const plan = read
    ? { first: read.first, contexts: [], bootstrap: () => formation.applyTemplate(read.template) }
    : first && {
        first: parsePeerAddress(first),
        contexts: settings.list(`${PREFIX}.autocluster.contexts`),
        dcbContexts: readDcbContexts(settings)
      }
  const role = readRole(plan ? plan.first : undefined, formation)
  if (isAlone) await administration.initialise([DEFAULT_CONTEXT], isDcb ? [DEFAULT_CONTEXT] : [])
  if (!plan) return
  wait.reason = 'The first attempt is still in progress'
  const options = {
    ...plan,
    role,
    own: { host: own.internalHost, port: own.internalPort },
    administration,
    guard,
    policy: {
      peers: settings.list('myelin.autocluster.peers').map(parsePeerAddress),
      requiresAllPeers: settings.boolean('myelin.autocluster.require-all-peers'),
      requiresRestore: settings.boolean('myelin.autocluster.require-restore'),
      mayTakeOver: settings.boolean('myelin.event.take-over-unknown')
    },
    clock,
    log,
    onWaiting: (reason: string | undefined) => {
      wait.reason = reason
    }
  }
  // Do not block startup: other nodes may start later, and their names may not resolve until this node is ready.
  autocluster(options).catch(logFailure)
}

/** Returns the role with which to join through `first`. Throws if the role would be ignored, because the node would become a PRIMARY. */
function readRole(first: PeerAddress | undefined, { settings, own }: FormationOptions): string {
  const role = settings.string(ROLE_PROPERTY)!
  if (role === 'PRIMARY') return role
  if (first === undefined)
    throw new Error(
      `${ROLE_PROPERTY} is ${role}, but ${PREFIX}.autocluster.first is not set. Set it to a node of the cluster, or remove the role and run "myelin register-node --role ${role}"`
    )
  if (isSameHost(first.host, own.internalHost) && first.port === own.internalPort)
    throw new Error(
      `${ROLE_PROPERTY} is ${role}, but this is the first node, which bootstraps the cluster and must be a PRIMARY. Name a primary as the first node`
    )
  return role
}

/** The property applies only when a node first joins. Otherwise a restart could undo a failover. */
function warnIfRoleDiffers(administration: Administration, { settings, log }: FormationOptions): void {
  // A node that is still joining does not know its role yet.
  if (!settings.isSet(ROLE_PROPERTY) || administration.groupIds().size === 0) return
  const { node } = administration
  const configured = settings.string(ROLE_PROPERTY)
  const { role = 'PRIMARY' } = administration.nodes().find(({ name }) => name === node) ?? {}
  if (role !== configured)
    log.warn(
      `${ROLE_PROPERTY} has no effect, because this node is already in a cluster, with the role ${role}. To change that, run "myelin set-node-role -n ${node} -r ${configured}"`
    )
}

/** `standalone-dcb` applies only to a new node, and never converts existing data. */
function warnIfDefaultIsClassic(administration: Administration, { settings, log }: FormationOptions): void {
  if (!settings.boolean(`${PREFIX}.standalone-dcb`)) return
  if (administration.contexts().some(({ context, dcbContext }) => context === DEFAULT_CONTEXT && !dcbContext))
    log.warn(
      `${PREFIX}.standalone-dcb has no effect, because ${DEFAULT_CONTEXT} already exists as a classic context, which rejects DCB calls. Convert the context (see docs/how-to/migrate-to-axon-framework-5.md), or move the data directories aside, keep them, and start with empty ones`
    )
}

/**
 * Reads the cluster template, and throws if it is invalid. Returns undefined if there is none. In that case, logs a warning if the
 * configuration suggests that the operator expected one.
 */
async function findTemplate(formation: FormationOptions): Promise<ParsedTemplate | undefined> {
  const { settings, fs, own, wait, log } = formation
  const property = `${PREFIX}.clustertemplate.path`
  const file = settings.string(property)!
  const exists = await fs.exists(file)
  const template = exists ? await readTemplate(file, String(await readFile(fs, file)), own) : undefined
  if (template !== undefined || (!exists && !settings.isSet(property))) return template
  const reason = exists ? `does not contain the key ${PREFIX}.cluster-template` : 'does not exist'
  wait.unusedTemplate = `The cluster template ${file} was not applied, because it ${reason}. Correct the template and restart the node, or form the cluster in another way (see docs/how-to/form-a-cluster.md)`
  log.warn(wait.unusedTemplate)
  return undefined
}

/** Returns the contexts to create as DCB contexts. `autocluster.dcb` is `true` for all, `false` for none, or a list of names. */
function readDcbContexts(settings: Settings): readonly string[] {
  const contexts = settings.list(`${PREFIX}.autocluster.contexts`)
  const values = settings.list(`${PREFIX}.autocluster.dcb`)
  const flag = values.join().toLowerCase()
  if (flag === 'true' || flag === 'false') return flag === 'true' ? contexts : []
  const unknown = values.find(name => !contexts.includes(name))
  if (unknown === undefined) return values
  throw new Error(
    `${PREFIX}.autocluster.dcb lists ${unknown}, which is not in ${PREFIX}.autocluster.contexts. Set it to true, false, or a subset of those contexts`
  )
}
