/**
 * Compares the labels of reopened replicas with their state in the background, one at a time. They almost always match, and reading them
 * would take a tenth of a start with many contexts. Holds at most one task for each open replica.
 */
export class LabelQueue {
  /** By group. */
  readonly #waiting = new Map<number, () => Promise<void>>()
  #running: { readonly group: number; readonly done: Promise<void> } | undefined

  /** The task must not reject. */
  add(group: number, task: () => Promise<void>): void {
    this.#waiting.set(group, task)
    if (this.#running === undefined) this.#runNext()
  }

  /** Runs this group's task now if it is queued, and waits for it. Call this before the replica is closed or its files are moved. */
  async finish(group: number): Promise<void> {
    if (this.#running?.group === group) await this.#running.done
    await this.#take(group)?.()
  }

  /** Waits for the running task, and drops the queued ones. That is safe, because every start checks all labels again. */
  async stop(): Promise<void> {
    this.#waiting.clear()
    await this.#running?.done
  }

  #runNext(): void {
    const [group] = this.#waiting.keys()
    this.#running =
      group === undefined ? undefined : { group, done: this.#take(group)!().then(() => this.#runNext()) }
  }

  #take(group: number): (() => Promise<void>) | undefined {
    const task = this.#waiting.get(group)
    this.#waiting.delete(group)
    return task
  }
}
