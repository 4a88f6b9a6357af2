/** The size of a log at one point in time. */
export interface LogSizeSample {
  readonly atMs: number
  /** The index of the last entry. */
  readonly last: number
  /** The total number of bytes written so far. */
  readonly bytes: number
}

/** How far a member is behind its leader, in entries, bytes and milliseconds. */
export interface ReplicationLag {
  readonly entries: number
  readonly bytes: number
  readonly ms: number
}

const SAMPLES_MAX = 256

/** Samples a log's growth, to convert a member's match index into a lag in bytes and time. Older samples are further apart. */
export class LagHistory {
  readonly #samples: LogSizeSample[] = []

  record(sample: LogSizeSample): void {
    const samples = this.#samples
    // For a period without writes, only the first and last samples matter.
    if (samples.at(-1)?.last === sample.last && samples.at(-2)?.last === sample.last) samples.pop()
    samples.push(sample)
    if (samples.length > SAMPLES_MAX) samples.splice(this.#indexToEvict(sample.atMs), 1)
  }

  /** Returns the index of the sample to evict. Picks the one whose removal leaves the smallest time gap, relative to the sample's age. */
  #indexToEvict(nowMs: number): number {
    const samples = this.#samples
    let index = 1
    let least = Number.POSITIVE_INFINITY
    for (let i = 1; i < samples.length - 1; i++) {
      const gap = (samples[i + 1]!.atMs - samples[i - 1]!.atMs) / (nowMs - samples[i]!.atMs)
      if (gap >= least) continue
      least = gap
      index = i
    }
    return index
  }

  /** Estimates the lag of a member whose log ends at index `match`. `now` is the current size of the leader's log. */
  lag(match: number, now: LogSizeSample): ReplicationLag {
    if (match >= now.last) return { entries: 0, bytes: 0, ms: 0 }
    const samples = [...this.#samples, now]
    const next = samples.findIndex(({ last }) => last > match)
    const after = samples[next]!
    const before = samples[next - 1] ?? after
    const share = after === before ? 1 : (match - before.last) / (after.last - before.last)
    return {
      entries: now.last - match,
      bytes: Math.round(now.bytes - before.bytes - share * (after.bytes - before.bytes)),
      ms: now.atMs - after.atMs
    }
  }
}
