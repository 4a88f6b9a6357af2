export interface Task {
  readonly caller: string
  /** The task has waited, and has its turn now. */
  begin(): void
}

interface Line {
  running: number
  /** By caller, in the order in which the callers are served. No set is empty. */
  readonly waiting: Map<string, Set<Task>>
}

/**
 * Lets a limited number of tasks run for each key. Callers are served in rotation, so that one with many tasks does not hold up the
 * others. Each waiting task is an open call, which bounds their number.
 */
export class Turns {
  waiting = 0
  readonly #lines = new Map<string, Line>()

  constructor(private readonly runningMax: number) {}

  /** True: the task has its turn now. False: it waits for `begin`. In both cases, call `give` afterwards. */
  take(key: string, task: Task): boolean {
    const line = this.#lines.get(key)
    if (line === undefined) this.#lines.set(key, { running: 1, waiting: new Map() })
    else if (line.running < this.runningMax) line.running++
    else {
      line.waiting.set(task.caller, (line.waiting.get(task.caller) ?? new Set<Task>()).add(task))
      this.waiting++
      return false
    }
    return true
  }

  /** Ends the turn of a task, or its wait for one. */
  give(key: string, task: Task): void {
    const line = this.#lines.get(key)!
    if (this.#endWait(line, task)) return
    const [[next] = []] = line.waiting.values()
    if (next !== undefined) {
      this.#endWait(line, next)
      next.begin()
    } else if (--line.running === 0) this.#lines.delete(key)
  }

  /** Also moves the caller to the end of the line. False: the task does not wait. */
  #endWait({ waiting }: Line, task: Task): boolean {
    const tasks = waiting.get(task.caller)
    if (tasks?.delete(task) !== true) return false
    this.waiting--
    waiting.delete(task.caller)
    if (tasks.size > 0) waiting.set(task.caller, tasks)
    return true
  }
}
