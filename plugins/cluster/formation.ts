import {
  type Administration,
  autocluster,
  type ClusterAdministration,
  type ClusterWait,
  type FoundingGuard,
  type NodeDescription,
  type ReadTemplate,
  readTemplate
} from '../../src/cluster/index.js'
import { type Clock, type Logger, parseAddress, reasonOf, type Settings } from '../../src/kernel/index.js'
import type { PeerAddress } from '../../src/peers/index.js'
import type { FileSystem } from '../../src/storage/index.js'

const PREFIX = 'axoniq.axonserver'
const INTERNAL_PORT = 8224
const DEFAULT_CONTEXT = 'default'

export interface FormationOptions {
  readonly settings: Settings
  readonly guard: Pick<FoundingGuard, 'findCluster' | 'foundProvisionally' | 'onDiscarded'>
  readonly fs: FileSystem
  readonly clock: Clock
  readonly log: Logger
  readonly own: NodeDescription
  /** The node was removed from a cluster, and waits until an operator registers it again. */
  readonly hasLeft: boolean
  readonly wait: ClusterWait
  readonly applyTemplate: ClusterAdministration['applyTemplate']
}

/** Begins or joins a cluster as template or properties say, if the node has never been in one. Afterwards they have no effect. */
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
      `${PREFIX}.standalone${isDcb ? '-dcb' : ''} and ${PREFIX}.autocluster.first are both set: one makes a cluster of this node alone, the other joins it to others. Remove one of them`
    )
  guard.onDiscarded = () =>
    void startFormation(administration, formation).catch((error: unknown) =>
      log.error({ reason: reasonOf(error) }, 'autocluster has failed: this node is in no cluster')
    )
  if (administration.isInitialised) return
  if (hasLeft) {
    log.info('this node was removed from its cluster; it joins one again when it is registered')
    return
  }
  const read = await findTemplate(formation)
  if (read !== undefined && isAlone)
    throw new Error(
      `This node is to run standalone, and has a cluster template (${PREFIX}.clustertemplate.path). Remove one of the two`
    )
  if (read !== undefined)
    log.info('the cluster template forms the cluster; autocluster properties have no effect')
  if (isAlone) await administration.initialise([DEFAULT_CONTEXT], isDcb ? [DEFAULT_CONTEXT] : [])
  // The template in the log of `_admin` gives a node its roles, so it asks for no contexts.
  const plan = read
    ? { first: read.first, contexts: [], found: () => formation.applyTemplate(read.template) }
    : first && {
        first: addressOf(first),
        contexts: settings.list(`${PREFIX}.autocluster.contexts`),
        dcbContexts: dcbContextsOf(settings)
      }
  if (!plan) return
  wait.reason = 'The first attempt is not over yet'
  const options = {
    ...plan,
    own: { host: own.internalHost, port: own.internalPort },
    administration,
    guard,
    rules: {
      peers: settings.list('myelin.autocluster.peers').map(addressOf),
      mayTakeOver: settings.boolean('myelin.event.take-over-unknown')
    },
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

/** Undefined: there is no template. An operator who expects one is told so. Throws for a faulty one. */
async function findTemplate({
  settings,
  fs,
  own,
  wait,
  log
}: FormationOptions): Promise<ReadTemplate | undefined> {
  const property = `${PREFIX}.clustertemplate.path`
  const file = settings.string(property)!
  const exists = await fs.exists(file)
  const found = exists ? await readTemplate(file, await readText(fs, file), own) : undefined
  if (found !== undefined || (!exists && !settings.isSet(property))) return found
  const reason = exists ? `has no key ${PREFIX}.cluster-template` : 'does not exist'
  wait.unusedTemplate = `The cluster template ${file} is not applied, because it ${reason}. Correct that and start again, or form the cluster in another way (docs/operations.md)`
  log.warn(wait.unusedTemplate)
  return undefined
}

async function readText(fs: FileSystem, path: string): Promise<string> {
  const file = await fs.open(path, 'read')
  try {
    const content = Buffer.alloc(await file.size())
    return content.toString('utf8', 0, await file.read(content, 0))
  } finally {
    await file.close()
  }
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
