import { ADMIN_GROUP } from '../../../../src/cluster/index.js'
import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import { reasonOf } from '../../../../src/kernel/index.js'
import type { SeededRandom } from '../../../../src/storage/testing.js'
import { ServerError } from '../../../../src/wire/index.js'
import { INTERNAL_PORT } from '../../../support/virtual-node.js'
import { pick } from '../../world/randoms.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import type { Machine } from '../machines/machine.js'
import type { Server } from '../machines/server.js'

const OUTCOME_UNKNOWN = 'AXONIQ-10003'
const RETRY_MS = 300
/** How long the operator retries a command before the faults are suspended. The run fails after three times as long. */
const RETRY_TIMEOUT_MS = 30_000

export type Outcome = 'done' | 'rejected' | 'unknown'

/** Sends the operator's commands to the cluster. */
export class Console {
  /** The error message of the last command that failed. It is only for reporting a violation: the operator goes by the code. */
  lastError = ''
  lastErrorCode: string | undefined
  /** Called when a command keeps failing even though the faults have stopped. */
  whenStuck: () => Promise<void> = async () => {}

  constructor(
    readonly world: ClusterWorld,
    readonly random: SeededRandom
  ) {}

  /** Sends a command to one node, by default a random member of `_admin`. */
  async send(
    description: string,
    command: (server: Server) => Promise<unknown>,
    server = this.#anyAdminNode()
  ): Promise<Outcome> {
    const { world } = this
    if (server === undefined) return 'rejected'
    world.note(`operator, on ${server.name}: ${description}`)
    const result = await world.request(server, () => command(server))
    if (result.isOk) {
      world.counts.confChanges++
      world.note(`operator: done: ${description}`)
      return 'done'
    }
    this.lastError = reasonOf(result.error ?? 'no response')
    this.lastErrorCode = result.error instanceof ServerError ? result.error.code : undefined
    world.note(`operator: failed: ${description}: ${this.lastError}`)
    return result.error instanceof ServerError && result.error.code !== OUTCOME_UNKNOWN
      ? 'rejected'
      : 'unknown'
  }

  /** Retries a command until its outcome is known, so that the ledger knows what is in effect. Resolves with the resulting metadata. */
  async sendUntilCertain(
    description: string,
    command: (server: Server) => Promise<unknown>
  ): Promise<ClusterMetadata> {
    await this.retry(description, async () => (await this.send(description, command)) !== 'unknown')
    return this.currentMetadata()
  }

  /** Returns metadata that includes every change committed before this call. */
  async currentMetadata(): Promise<ClusterMetadata> {
    let server: Server | undefined
    await this.retry('read the metadata', async () => {
      server = this.world.leaderOf('_admin')
      return (
        server !== undefined &&
        (await this.world.request(server, () => server!.consensus.readBarrier(ADMIN_GROUP))).isOk
      )
    })
    return server!.metadata
  }

  /** Retries until `attempt` returns true. Fails the run if it keeps failing after the faults have been suspended. */
  async retry(description: string, attempt: () => Promise<boolean>): Promise<void> {
    const { world } = this
    const { isCalm } = world
    const startMs = world.clock.now
    while (!(await attempt())) {
      const waitedMs = world.clock.now - startMs
      demand(waitedMs < 3 * RETRY_TIMEOUT_MS, 'liveness', () => `the operator failed to ${description}`)
      if (waitedMs > RETRY_TIMEOUT_MS) await this.whenStuck()
      // Only now, so that the time in which the faults were still active does not count as calm.
      world.isCalm ||= waitedMs > RETRY_TIMEOUT_MS
      await world.sleep(RETRY_MS)
    }
    world.isCalm = isCalm
  }

  /** Runs `myelin register-node`. */
  register(machine: Machine, through: string, contexts: 'all' | string[] = 'all'): Promise<Outcome> {
    const first = { host: through, port: INTERNAL_PORT }
    if (machine.serving === undefined) return Promise.resolve('rejected')
    return this.send(
      `register-node through ${through} for ${contexts}`,
      ({ administration }) => administration.join({ first, contexts }),
      machine.serving
    )
  }

  /** Runs `myelin unregister-node`. */
  unregister(name: string): Promise<Outcome> {
    return this.send(`unregister ${name}`, ({ administration }) => administration.removeNode(name))
  }

  #anyAdminNode(): Server | undefined {
    const { servers, ledger } = this.world
    const admins = servers.filter(
      ({ administration, metadata }) => administration.isAdminNode && ledger.isOwnCluster(metadata)
    )
    return admins.length === 0 ? undefined : pick(this.random, admins)
  }
}
