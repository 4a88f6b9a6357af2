import type { RaftCore } from '../core/index.js'
import type { ConsensusEvents } from './options.js'

/** Fans out the events of all groups to every listener. */
export class EventHub implements Required<ConsensusEvents> {
  readonly #listeners: ConsensusEvents[]

  constructor(first: ConsensusEvents | undefined) {
    this.#listeners = first === undefined ? [] : [first]
  }

  add(listener: ConsensusEvents): void {
    this.#listeners.push(listener)
  }

  created(group: number, core: RaftCore): void {
    for (const listener of this.#listeners) listener.created?.(group, core)
  }

  leaderChanged(group: number, leader: string | undefined, term: number): void {
    for (const listener of this.#listeners) listener.leaderChanged?.(group, leader, term)
  }

  removed(group: number): void {
    for (const listener of this.#listeners) listener.removed?.(group)
  }

  failed(group: number, error: Error): void {
    for (const listener of this.#listeners) listener.failed?.(group, error)
  }
}
