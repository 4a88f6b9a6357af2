import { hostname } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { isSameAddress, parsePeerAddress, probePeer } from '../../../../src/cluster/index.js'
import { Clock, type Kernel, lookupAddresses, nodeIdentity } from '../../../../src/kernel/index.js'
import { NodeCalls, RpcClient } from '../../../../src/peers/index.js'
import { NodeFileSystem } from '../../../../src/storage/index.js'
import { Tls } from '../../../../src/wire/index.js'
import { nodeDirectories } from '../node-directories.js'
import { resolveInterruptedRestore } from '../restore.js'
import { restoreTarget } from '../restore-target.js'

const PREFIX = 'axoniq.axonserver'
const RETRY_MS = 1000

/**
 * Prepares `myelin backup restore --bootstrap`, which restores only where the node would otherwise bootstrap an empty cluster (ADR 26).
 * Resolves with the reason not to restore, if there is one. Like the node, it waits until one peer is in a cluster, or all are in none.
 */
export async function prepareBootstrap(
  kernel: Kernel,
  warn: (text: string) => void
): Promise<string | undefined> {
  const { settings } = kernel
  const { name: node, internalAdvertisedHost: host } = nodeIdentity(settings, hostname())
  const own = { host, port: settings.number(`${PREFIX}.internal-port`) }
  const first = settings.string(`${PREFIX}.autocluster.first`)
  const nodes = settings.list('myelin.autocluster.peers').map(parsePeerAddress)
  if (!first || nodes.length === 0)
    throw new Error(
      `--bootstrap must know all nodes: set ${PREFIX}.autocluster.first and myelin.autocluster.peers`
    )
  if (!isSameAddress(parsePeerAddress(first), own)) return `this node joins ${first}`

  const fs = new NodeFileSystem()
  const { journal, state, restoringFile } = nodeDirectories(settings)
  if ((await fs.list(journal)).length > 0) return 'this node has run before'
  if (await fs.exists(restoringFile)) await resolveInterruptedRestore(fs, restoreTarget(settings))
  if ((await fs.list(state)).length > 0) return 'this node already has data'

  const peers = nodes.filter(peer => !isSameAddress(peer, own))
  if (peers.length === 0) return undefined
  await kernel.startProviders(Tls, NodeCalls)
  const rpc = new RpcClient(kernel.resolve(NodeCalls), kernel.resolve(Clock))
  for (let reported = ''; ; await sleep(RETRY_MS)) {
    const states = await Promise.all(
      peers.map(peer => probePeer({ node, rpc, resolve: lookupAddresses }, peer))
    )
    if (states.includes('member')) return 'the cluster still exists, and this node will rejoin it'
    const silent = peers.flatMap(({ host }, i) => (states[i] === 'empty' ? [] : host)).join(', ')
    if (silent === '') return undefined
    if (silent !== reported) warn(`Waiting for these peers to confirm that they are in no cluster: ${silent}`)
    reported = silent
  }
}
