/**
 * Checks the labels of reopened replicas in the background, one at a time. Labels almost always match, and on a node with many contexts,
 * reading them up front would take 10% of the startup time. The queue holds at most one task per open replica.
 */
export class LabelCheckQueue {
  /** Queued tasks, by group. */
  readonly #waiting = new Map<number, () => Promise<void>>()
  #running: { readonly group: number; readonly done: Promise<void> } | undefined

  /** Queues a group's label check. The task must not reject. */
  add(group: number, task: () => Promise<void>): void {
    this.#waiting.set(group, task)
    if (this.#running === undefined) this.#runNext()
  }

  /** Runs a group's task now if it is queued, and waits for it. Call it before the replica is closed or its files are moved. */
  async finish(group: number): Promise<void> {
    if (this.#running?.group === group) await this.#running.done
    await this.#take(group)?.()
  }

  /** Waits for the running task, and drops the queued ones. This is safe because all labels are checked again at every startup. */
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
