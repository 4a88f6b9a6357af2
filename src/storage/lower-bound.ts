/** Binary search: returns the first index in [`low`, `high`) whose element is at least `value`, or `high` if there is none. */
export function lowerBound<T extends number | string>(
  sorted: ArrayLike<T>,
  value: T,
  low = 0,
  high = sorted.length
): number {
  while (low < high) {
    const middle = (low + high) >>> 1
    if (sorted[middle]! < value) low = middle + 1
    else high = middle
  }
  return low
}
