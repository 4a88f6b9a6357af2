/** A task that acquires slots from a `FairLimiter`. */
export interface Task {
  readonly caller: string
  /** Called when the task is granted a slot after waiting. */
  begin(): void
}

interface Line {
  running: number
  /** The waiting tasks by caller, in the order in which the callers will be served. No set is empty. */
  readonly waiting: Map<string, Set<Task>>
}

/**
 * Limits the number of concurrent tasks per key. Callers are served round-robin, so that one with many tasks cannot starve the others. Each
 * waiting task is an open call, which bounds the queue.
 */
export class Turns {
  waiting = 0
  readonly #lines = new Map<string, Line>()

  constructor(private readonly runningMax: number) {}

  /**
   * Returns true if the task gets a slot immediately. Otherwise, the task is queued until `onGranted`. Either way, call `release`
   * afterwards.
   */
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

  /** Releases a task's slot, or removes the task from the queue. */
  give(key: string, task: Task): void {
    const line = this.#lines.get(key)!
    if (this.#endWait(line, task)) return
    const [[next] = []] = line.waiting.values()
    if (next !== undefined) {
      this.#endWait(line, next)
      next.begin()
    } else if (--line.running === 0) this.#lines.delete(key)
  }

  /** Dequeues a task and moves its caller to the back of the queue. Returns false if the task was not queued. */
  #endWait({ waiting }: Line, task: Task): boolean {
    const tasks = waiting.get(task.caller)
    if (tasks?.delete(task) !== true) return false
    this.waiting--
    waiting.delete(task.caller)
    if (tasks.size > 0) waiting.set(task.caller, tasks)
    return true
  }
}
