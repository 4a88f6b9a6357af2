import type {
  CommittedEntry,
  GroupPosition,
  StateMachine,
  StateTransfer
} from '../../../src/consensus/ports.js'
import { Register, type RegisterState } from '../history/register.js'
import { RegisterTransfer } from './register-transfer.js'
import type { SimulatedGroup } from './simulated-group.js'
import type { SimulatedProcess } from './simulated-process.js'
import type { StateStore } from './state-device.js'

export interface RegisterMachineOptions {
  readonly process: SimulatedProcess
  readonly group: SimulatedGroup
  readonly device: StateStore
  /** Returns the applied position that the driver reports. */
  readonly position: () => GroupPosition
  readonly checkpointed: (position: GroupPosition) => void
}

/** A simple state machine for fast runs. Its checkpoints include the log position. */
export class RegisterMachine implements StateMachine {
  register: Register
  readonly transfer: StateTransfer
  readonly featureVersionMax: number
  #featureVersion = 1
  #checkpointing: Promise<void> | undefined

  constructor(
    readonly options: RegisterMachineOptions,
    state: RegisterState
  ) {
    this.register = new Register(state)
    this.transfer = new RegisterTransfer(this)
    this.featureVersionMax = options.process.version
  }

  useFeatureVersion(version: number): void {
    this.#featureVersion = version
  }

  /** Sometimes delays an entry, as if data had to be read before applying it. */
  prepare(): Promise<void> | undefined {
    const { world } = this.options.process
    return world.config.faults.coldLog && world.diskRandom.chance(0.2) ? this.pause() : undefined
  }

  apply({ index, term, data }: CommittedEntry): number | undefined {
    const { process, group } = this.options
    const { register } = this
    const before = register.values.length
    const token = register.apply(index, data, this.#featureVersion)
    process.world.guard(() => {
      const isFirst = group.observer.applied.appliedByMachine(process.id, { index, term }, register.digest)
      if (isFirst) process.world.applied(group, register.values.slice(before))
    })
    return token
  }

  endBatch(): Promise<void> | undefined {
    const { world } = this.options.process
    this.#checkpointIfDue()
    return world.config.faults.slowDisk && world.diskRandom.chance(0.1) ? this.pause() : undefined
  }

  stateDigest(): number {
    return this.register.digest >>> 0
  }

  /** Takes a checkpoint, or joins the one that is already in progress. */
  checkpoint(): Promise<void> {
    this.#checkpointing ??= this.#checkpoint().finally(() => {
      this.#checkpointing = undefined
    })
    return this.#checkpointing
  }

  install(position: GroupPosition, state: RegisterState): void {
    const { process, group } = this.options
    this.register = new Register(state)
    const conf = position.membership!.conf
    process.world.installed()
    process.world.guard(() => {
      group.observer.applied.loaded(process.id, { index: position.index, conf, digest: state.digest })
    })
  }

  pause(): Promise<void> {
    const { process } = this.options
    return new Promise(resolve => void process.later(1 + process.world.diskRandom.below(10), resolve))
  }

  #checkpointIfDue(): void {
    const { device, group, process } = this.options
    const stored = device.get(group.id)?.position.index ?? 0
    if (this.register.index - stored >= process.world.config.checkpointEvery) void this.checkpoint()
  }

  async #checkpoint(): Promise<void> {
    const { process, device, group, position, checkpointed } = this.options
    // Waits until no entry is being applied, so that the driver's position matches the state.
    await new Promise<void>(resolve => void process.later(1, resolve))
    const at = position()
    if (at.index <= (device.get(group.id)?.position.index ?? 0)) return
    // Round-trips the position through JSON, as real checkpoints do, to catch fields that do not survive serialization.
    const stored = { position: JSON.parse(JSON.stringify(at)) as GroupPosition, state: this.register.state() }
    await device.write(group.id, stored)
    checkpointed(stored.position)
  }
}
