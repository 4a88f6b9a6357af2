import { demand } from '../../world/violation.js'
import type { Disks } from '../machines/disks.js'
import type { Server } from '../machines/server.js'

interface Applied {
  readonly cluster: string | undefined
  readonly index: number
  readonly facts: readonly string[]
}

/** Checks that a node never forgets metadata that it has applied, and so may have acted on or answered. */
export class MetadataOracle {
  /** A fault that exchanges or edits disks makes new `Disks`, of which nothing is expected. */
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
      ...before.facts.filter(fact => !now.facts.includes(fact)).map(fact => `lacks ${fact}`),
      ...now.facts.filter(fact => !before.facts.includes(fact)).map(fact => `has ${fact} again`)
    ]
    demand(
      differences.length === 0,
      'durable metadata',
      () =>
        `${server.name} had applied entry ${before.index}, starts at ${now.index}, and ${differences.join(', ')}`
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
