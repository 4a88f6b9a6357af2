import { existsSync } from 'node:fs'
import {
  type Administration,
  autocluster,
  type ClusterWait,
  type NodeDescription
} from '../../src/cluster/index.js'
import { type Clock, type Logger, parseAddress, reasonOf, type Settings } from '../../src/kernel/index.js'
import type { PeerAddress, PeerLink } from '../../src/peers/index.js'

const PREFIX = 'axoniq.axonserver'
const INTERNAL_PORT = 8224
const DEFAULT_CONTEXT = 'default'

export interface FormationOptions {
  readonly settings: Settings
  readonly link: PeerLink
  readonly clock: Clock
  readonly log: Logger
  readonly own: NodeDescription
  /** The node was removed from a cluster, and waits until an operator registers it again. */
  readonly hasLeft: boolean
  readonly wait: ClusterWait
}

/** Begins or joins a cluster as the properties say, if the node has never been in one. Afterwards these properties have no effect. */
export async function startFormation(
  administration: Administration,
  { settings, link, clock, log, own, hasLeft, wait }: FormationOptions
): Promise<void> {
  const first = settings.string(`${PREFIX}.autocluster.first`) || undefined
  const isDcb = settings.boolean(`${PREFIX}.standalone-dcb`)
  const isAlone = isDcb || settings.boolean(`${PREFIX}.standalone`)
  if (first !== undefined && isAlone)
    throw new Error(
      `${PREFIX}.standalone${isDcb ? '-dcb' : ''} and ${PREFIX}.autocluster.first are both set: one makes a cluster of this node alone, the other joins it to others. Remove one of them`
    )
  if (administration.isInitialised) return
  if (hasLeft) {
    log.info('this node was removed from its cluster; it joins one again when it is registered')
    return
  }
  wait.unusedTemplate = templateNotice(settings)
  if (wait.unusedTemplate !== undefined) log.warn(wait.unusedTemplate)
  if (isAlone) await administration.initialise([DEFAULT_CONTEXT], isDcb ? [DEFAULT_CONTEXT] : [])
  if (first === undefined) return
  wait.reason = 'The first attempt is not over yet'
  const options = {
    first: addressOf(first),
    contexts: settings.list(`${PREFIX}.autocluster.contexts`),
    dcbContexts: dcbContextsOf(settings),
    own: { host: own.internalHost, port: own.internalPort },
    administration,
    link,
    clock,
    log,
    onWaiting: (reason: string | undefined) => {
      wait.reason = reason
    }
  }
  // The start does not wait for this: other nodes may start later, or their names may resolve only once this node answers.
  autocluster(options).catch((error: unknown) =>
    log.error({ reason: reasonOf(error) }, 'autocluster has failed: this node is in no cluster')
  )
}

function addressOf(text: string): PeerAddress {
  return { host: text, port: INTERNAL_PORT, ...parseAddress(text) }
}

/** What to tell an operator who expects a template to form the cluster. Undefined: there is no template. */
function templateNotice(settings: Settings): string | undefined {
  const property = `${PREFIX}.clustertemplate.path`
  const file = settings.string(property)!
  if (!settings.isSet(property) && !existsSync(file)) return undefined
  return `The cluster template ${file} is not applied, because this version reads no templates. Form the cluster with ${PREFIX}.autocluster.first, or with myelin init-cluster and register-node; then register the contexts, applications and users of the template (docs/operations.md)`
}

/** `autocluster.dcb` is true for all contexts, false for none, or a list of some. */
function dcbContextsOf(settings: Settings): readonly string[] {
  const contexts = settings.list(`${PREFIX}.autocluster.contexts`)
  const given = settings.list(`${PREFIX}.autocluster.dcb`)
  const flag = given.join().toLowerCase()
  if (flag === 'true' || flag === 'false') return flag === 'true' ? contexts : []
  const unknown = given.find(name => !contexts.includes(name))
  if (unknown === undefined) return given
  throw new Error(
    `${PREFIX}.autocluster.dcb names ${unknown}, which is not in ${PREFIX}.autocluster.contexts. Give it true, false, or some of those contexts`
  )
}
