/** A task that acquires slots from a `FairLimiter`. */
export interface FairLimiterTask {
  readonly caller: string
  /** Called when the task is granted a slot after waiting. */
  onGranted(): void
}

interface Queue {
  running: number
  /** The waiting tasks, grouped by caller. Callers are served in map order. No set is empty. */
  readonly waiting: Map<string, Set<FairLimiterTask>>
}

/**
 * Limits the number of concurrent tasks per key. Callers are served round-robin, so that a caller with many tasks cannot starve other
 * callers. The queue is bounded by the number of open calls, because each waiting task belongs to an open call.
 */
export class FairLimiter {
  waiting = 0
  readonly #queues = new Map<string, Queue>()

  constructor(private readonly runningMax: number) {}

  /**
   * Returns true if the task gets a slot immediately. Otherwise the task is queued, and `onGranted` is called when it gets one. In both
   * cases, call `release` afterwards.
   */
  acquire(key: string, task: FairLimiterTask): boolean {
    const queue = this.#queues.get(key)
    if (queue === undefined) this.#queues.set(key, { running: 1, waiting: new Map() })
    else if (queue.running < this.runningMax) queue.running++
    else {
      queue.waiting.set(task.caller, (queue.waiting.get(task.caller) ?? new Set<FairLimiterTask>()).add(task))
      this.waiting++
      return false
    }
    return true
  }

  /** Releases a task's slot, or removes the task from the queue. */
  release(key: string, task: FairLimiterTask): void {
    const queue = this.#queues.get(key)!
    if (this.#dequeue(queue, task)) return
    const [[next] = []] = queue.waiting.values()
    if (next !== undefined) {
      this.#dequeue(queue, next)
      next.onGranted()
    } else if (--queue.running === 0) this.#queues.delete(key)
  }

  /** Dequeues a task and moves its caller to the back of the queue. Returns false if the task was not queued. */
  #dequeue({ waiting }: Queue, task: FairLimiterTask): boolean {
    const tasks = waiting.get(task.caller)
    if (tasks?.delete(task) !== true) return false
    this.waiting--
    waiting.delete(task.caller)
    if (tasks.size > 0) waiting.set(task.caller, tasks)
    return true
  }
}
