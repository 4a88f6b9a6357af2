/**
 * For work that costs the same for many items as for one. Items that are added before their turn has come are done together, and
 * share the result. `inTurn` runs its task later, when earlier work has ended.
 */
export function sharedTurn<T>(
  inTurn: (task: () => Promise<void>) => Promise<void>,
  work: (items: readonly T[]) => Promise<void>
): (item: T) => Promise<void> {
  const waiting: T[] = []
  let next: Promise<void> | undefined
  return item => {
    waiting.push(item)
    next ??= inTurn(() => {
      next = undefined
      return work(waiting.splice(0))
    })
    return next
  }
}
