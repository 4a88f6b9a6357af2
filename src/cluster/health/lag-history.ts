/** Length of a log at one moment. */
export interface LogLength {
  readonly atMs: number
  /** Index of the last entry. */
  readonly last: number
  /** Bytes written until then. */
  readonly bytes: number
}

export interface Lag {
  readonly entries: number
  readonly bytes: number
  readonly ms: number
}

const SAMPLES_MAX = 256

/**
 * Remembers how a log has grown, so that a member's last index tells how many bytes and how much time it is behind. Older
 * samples are further apart.
 */
export class LagHistory {
  readonly #samples: LogLength[] = []

  record(sample: LogLength): void {
    const samples = this.#samples
    // If nothing was written for a while, only the first and the last sample of that time matter.
    if (samples.at(-1)?.last === sample.last && samples.at(-2)?.last === sample.last) samples.pop()
    samples.push(sample)
    if (samples.length > SAMPLES_MAX) samples.splice(this.#mostNeedless(sample.atMs), 1)
  }

  /** Index of the sample to drop: the one whose neighbours are closest together in relation to its age. */
  #mostNeedless(nowMs: number): number {
    const samples = this.#samples
    let found = 1
    let least = Number.POSITIVE_INFINITY
    for (let i = 1; i < samples.length - 1; i++) {
      const gap = (samples[i + 1]!.atMs - samples[i - 1]!.atMs) / (nowMs - samples[i]!.atMs)
      if (gap >= least) continue
      least = gap
      found = i
    }
    return found
  }

  /** Lag of a member that has the entries up to `match`, when the log has the length of `now`. */
  lag(match: number, now: LogLength): Lag {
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
