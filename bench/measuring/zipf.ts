/** The skew of YCSB (Cooper et al., "Benchmarking Cloud Serving Systems with YCSB", 2010). */
const EXPONENT = 0.99
/** Multiplying by a prime above the number of items permutes them. */
const SCATTER_PRIME = 2_654_435_761

/**
 * Returns a function that maps a uniform number in [0, 1) to one of `count` items, with a Zipf distribution. The popular items are
 * scattered, so that they do not share pages on disk.
 */
export function zipf(count: number): (uniform: number) => number {
  let total = 0
  const cumulative = Float64Array.from({ length: count }, (_, rank) => (total += (rank + 1) ** -EXPONENT))
  return uniform => {
    let low = 0
    let high = count - 1
    while (low < high) {
      const middle = (low + high) >>> 1
      if (cumulative[middle]! <= uniform * total) low = middle + 1
      else high = middle
    }
    return (low * (SCATTER_PRIME % count)) % count
  }
}
