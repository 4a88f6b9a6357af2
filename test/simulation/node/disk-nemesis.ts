import { between, pick, randomFor } from '../world/randoms.js'
import { STEP_MS } from './node-config.js'
import type { NodeWorld } from './node-world.js'
import type { SimulatedProcess } from './simulated-process.js'

/** Probability per step. */
const ERROR_SHARE = 0.01
const LOSS_SHARE = 0.05

/** Injects disk faults: I/O errors, full disks, corruption and wiped disks. */
export class DiskNemesis {
  readonly #random

  constructor(private readonly world: NodeWorld) {
    this.#random = randomFor(world.config.seed, 'disk-nemesis')
  }

  step(): void {
    const { faults } = this.world.config
    const random = this.#random
    if (faults.diskErrors && random.chance(ERROR_SHARE)) this.#injectError()
    if (faults.damage && random.chance(LOSS_SHARE)) this.#corrupt()
    if (faults.wipe && random.chance(LOSS_SHARE)) this.#wipe()
    this.world.losses.replace()
  }

  #injectError(): void {
    const random = this.#random
    const { disk } = this.#randomProcess()
    const what = pick(random, ['read', 'write', 'sync', 'full'] as const)
    if (what === 'full') disk.fillUp(between(random, 5, 100) * STEP_MS)
    else disk.failNext(what)
  }

  #corrupt(): void {
    const victim = this.#randomProcess()
    const { losses } = this.world
    if (!losses.canLose(victim)) return
    this.world.crash(victim)
    if (victim.disk.corrupt(this.#random)) losses.lose(victim)
  }

  #wipe(): void {
    const victim = this.#randomProcess()
    // A sole initial voter would bootstrap the groups again on an empty disk, because there is no other voter to stop it.
    const isSoleInitialVoter = victim.id === 1 && this.world.config.voters === 1
    if (isSoleInitialVoter || !this.world.losses.canLose(victim) || !this.#isDiskKnown(victim)) return
    this.world.crash(victim)
    this.world.losses.lose(victim)
    this.world.wipe(victim)
  }

  /** A wiped member is detected only if every member that may request its vote has the identity of the old disk in its log. */
  #isDiskKnown({ id: victim }: SimulatedProcess): boolean {
    return this.world.groups.every(({ id: group }) => {
      const leader = this.world.leaderOf(group)!
      const { members, disks = {} } = leader.host!.consensus.status(group)!.membership
      const { confIndex, log } = leader.raftOf(group)!.raft
      const confTerm = log.term(confIndex)
      if (!members.some(({ id }) => id === victim)) return true
      return (
        disks[victim] !== undefined &&
        members.every(({ id }) => {
          const { hardState, coveredIndex, term } = this.world.processes.get(id)!.disk.logOf(group)
          const isStored = confTerm !== undefined && term(confIndex) === confTerm
          return isStored || Math.max(hardState.commit, coveredIndex) >= confIndex
        })
      )
    })
  }

  #randomProcess(): SimulatedProcess {
    return pick(this.#random, [...this.world.processes.values()])
  }
}
