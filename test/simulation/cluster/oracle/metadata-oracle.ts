import { demand } from '../../world/violation.js'
import type { Disks } from '../machines/disks.js'
import type { Server } from '../machines/server.js'

interface Applied {
  readonly cluster: string | undefined
  readonly index: number
  readonly facts: readonly string[]
}

/** Checks that a node never forgets metadata that it has applied, and may therefore have acted on or served. */
export class MetadataOracle {
  /** What was last applied on each set of disks. A fault that replaces or edits disks creates a new `Disks`, which has no entry here. */
  readonly #before = new WeakMap<Disks, Applied>()

  ending(server: Server): void {
    const { membershipState, isJournalLost } = server.cluster.admin
    if (membershipState !== undefined || isJournalLost) this.#before.delete(server.machine.disks)
    else this.#before.set(server.machine.disks, appliedOn(server))
  }

  started(server: Server): void {
    const before = this.#before.get(server.machine.disks)
    const now = appliedOn(server)
    if (before?.cluster === undefined || server.cluster.admin.membershipState !== undefined) return
    if (now.cluster !== undefined && (now.cluster !== before.cluster || now.index >= before.index)) return
    const differences = [
      ...before.facts.filter(fact => !now.facts.includes(fact)).map(fact => `is missing ${fact}`),
      ...now.facts.filter(fact => !before.facts.includes(fact)).map(fact => `has ${fact} again`)
    ]
    demand(
      differences.length === 0,
      'durable metadata',
      () =>
        `${server.name} had applied entry ${before.index}, but restarted at ${now.index} and ${differences.join(', ')}`
    )
  }
}

function appliedOn({ metadata, cluster }: Server): Applied {
  const facts = [
    ...metadata.nodes.map(({ name, member }) => `node ${name} (${member})`),
    ...metadata.groups.flatMap(({ name, members }) =>
      members.map(({ node, role, id }) => `${role} ${node} (${id}) in ${name}`)
    ),
    ...metadata.contexts.map(
      ({ name, contextId, metaData }) => `context ${name} (${contextId}) ${JSON.stringify(metaData)}`
    ),
    ...metadata.access.applications.map(({ name, tokenHash }) => `token ${tokenHash.slice(0, 8)} of ${name}`)
  ]
  return { cluster: metadata.cluster, index: cluster.admin.appliedIndex, facts }
}
