import type { GroupPosition } from '../../../src/consensus/ports.js'
import type { RegisterState } from '../history/register.js'
import type { SimulatedProcess } from './simulated-process.js'

export interface StoredState {
  readonly position: GroupPosition
  readonly state: RegisterState
}

export interface StateStore {
  get(group: number): StoredState | undefined
  /** Stores a state, and resolves once it is durable. An older state never replaces a newer one. */
  write(group: number, stored: StoredState): Promise<void>
}

/** A simulated disk for register checkpoints. Each is written atomically, so a crash leaves the last complete one. */
export class StateDevice implements StateStore {
  readonly #durable = new Map<number, StoredState>()
  process!: SimulatedProcess

  get(group: number): StoredState | undefined {
    return this.#durable.get(group)
  }

  write(group: number, stored: StoredState): Promise<void> {
    return new Promise(resolve => {
      this.process.later(this.process.world.diskDelay(this.process.id), () => {
        const before = this.#durable.get(group)?.position.index ?? 0
        if (stored.position.index > before) this.#durable.set(group, stored)
        resolve()
      })
    })
  }
}
