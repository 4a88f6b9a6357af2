import {
  BUCKET_BOUNDS_MS,
  defaultNumber,
  gauge,
  type Measurement,
  publicLabelsOf,
  type Tags
} from '../../../src/kernel/index.js'
import { addToSeries, contextOf, pickLabels, QUANTILES, SeriesSum, seriesKey } from './series.js'
import { shorten } from './shorten.js'

/** The limits on series with private labels, whose values clients choose. */
export interface SeriesLimits {
  /** Maximum number per metric and context (`myelin.metrics.series-max`). */
  readonly seriesMax: number
  /** Maximum total size in the Prometheus text (`myelin.metrics.size-max`). One context may use a quarter of it. */
  readonly bytesMax: number
}

const DEFAULT_LIMITS: SeriesLimits = {
  seriesMax: defaultNumber('myelin.metrics.series-max'),
  bytesMax: defaultNumber('myelin.metrics.size-max')
}
const LABEL_LENGTH_MAX = 200
const CONTEXT_SHARE = 1 / 4
/** When the node's limit is reached, the share of every context shrinks by this factor. Only the largest contexts lose series. */
const SHRINK_FACTOR = 0.9
/** Maximum number of series per metric and context whose labels the server chooses. Only a bug can reach it. */
const PUBLIC_SERIES_MAX = 10_000
const LINES = { counter: 1, gauge: 1, timer: QUANTILES.length + 3, histogram: BUCKET_BOUNDS_MS.length + 3 }
/** Allowance for the suffixes of a line's name, its `le` or `quantile` label and its value. */
const LINE_OVERHEAD_BYTES = 48

/**
 * Holds the series of one scrape within `SeriesLimits`, however many are added. A series that does not fit is added to an overflow series
 * without private labels, so totals stay correct. Space is shared max-min fairly: first among the contexts, and then among the metrics of
 * each context. Series without private labels need no share, so a context always keeps its basic metrics.
 */
export class SeriesTable {
  /** By metric name and context. */
  readonly #families = new Map<string, Map<string | undefined, Family>>()
  readonly #shares = new Map<string | undefined, ContextShare>()
  #bytes = 0
  #contextBytesMax: number

  constructor(
    private readonly nodeName: string,
    private readonly limits = DEFAULT_LIMITS
  ) {
    this.#contextBytesMax = limits.bytesMax * CONTEXT_SHARE
  }

  add(measurement: Measurement): void {
    const context = contextOf(measurement)
    const family = this.#familyOf(measurement.name, context)
    if (family.hasPrivateLabel(measurement)) this.#addPrivate(measurement, family, context)
    else family.addPublic(measurement)
  }

  #addPrivate(measurement: Measurement, family: Family, context: string | undefined): void {
    const bytes = family.addPrivate(measurement, this.limits.seriesMax)
    if (bytes === 0) return
    const share = this.#shares.getOrInsertComputed(context, () => new ContextShare())
    share.charge(family, bytes)
    this.#bytes += bytes - share.shrinkTo(this.#contextBytesMax)
    while (this.#bytes > this.limits.bytesMax) {
      this.#contextBytesMax = Math.floor(this.#contextBytesMax * SHRINK_FACTOR)
      for (const other of this.#shares.values()) this.#bytes -= other.shrinkTo(this.#contextBytesMax)
    }
  }

  /** Leaves a metric out of the result. */
  remove(name: string): void {
    this.#families.delete(name)
  }

  /** Yields the name and the series of each metric, and finally the number of dropped series. Call it once, after the last `add`. */
  *finish(): Iterable<[name: string, series: Measurement[]]> {
    const dropped: Measurement[] = []
    for (const [metric, families] of this.#families) {
      const series: Measurement[] = []
      for (const [context, family] of families) {
        family.appendTo(series)
        if (family.dropped === 0) continue
        const tags = { metric, ...(context !== undefined && { context }) }
        const count = gauge(
          'myelin.metrics.series.dropped',
          'Series of a metric that exceeded the limits, and were added to its overflow series; absent if there are none',
          family.dropped,
          tags
        )
        dropped.push({ ...count, tags: { ...tags, axonserver: this.nodeName } })
      }
      yield [metric, series]
    }
    if (dropped.length > 0) yield [dropped[0]!.name, dropped]
  }

  #familyOf(name: string, context: string | undefined): Family {
    const families = this.#families.getOrInsertComputed(name, () => new Map<string | undefined, Family>())
    return families.getOrInsertComputed(context, () => new Family(publicLabelsOf(name), this.nodeName))
  }
}

/** The space that the series with private labels of one context use. */
class ContextShare {
  readonly #families = new Set<Family>()
  #bytes = 0

  charge(family: Family, bytes: number): void {
    this.#families.add(family)
    this.#bytes += bytes
  }

  /** Drops series of the largest metrics until the rest fits. Returns the number of bytes freed. */
  shrinkTo(bytesMax: number): number {
    const before = this.#bytes
    while (this.#bytes > bytesMax) {
      let largest: Family | undefined
      for (const family of this.#families) if (family.bytes > (largest?.bytes ?? 0)) largest = family
      this.#bytes -= largest!.dropNewest()
    }
    return before - this.#bytes
  }
}

/** The series of one metric in one context. */
class Family {
  /** The size of the series with private labels. */
  bytes = 0
  dropped = 0
  readonly #series = new Map<string, SeriesSum>()
  /** The series with private labels, oldest first. */
  readonly #private: { readonly key: string; readonly bytes: number }[] = []

  constructor(
    private readonly publicLabels: ReadonlySet<string>,
    private readonly nodeName: string
  ) {}

  hasPrivateLabel({ tags }: Measurement): boolean {
    for (const label in tags) if (!this.#isBounded(label)) return true
    return false
  }

  addPublic(measurement: Measurement): void {
    if (this.#series.size - this.#private.length >= PUBLIC_SERIES_MAX) this.#overflow(measurement)
    else addToSeries(this.#series, measurement, this.#exposed(measurement.tags))
  }

  /** Returns the number of bytes that the series adds. */
  addPrivate(measurement: Measurement, seriesMax: number): number {
    if (this.dropped > 0 || this.#private.length >= seriesMax) {
      this.#overflow(measurement)
      return 0
    }
    const tags = this.#exposed(measurement.tags)
    const key = seriesKey(tags)
    const known = this.#series.get(key)
    known?.add(measurement)
    if (known !== undefined) return 0
    // JSON escapes at least the characters that Prometheus does.
    const lineBytes = measurement.name.length + Buffer.byteLength(JSON.stringify(tags)) + LINE_OVERHEAD_BYTES
    const bytes = lineBytes * LINES[measurement.kind]
    this.#series.set(key, new SeriesSum(measurement, tags))
    this.#private.push({ key, bytes })
    this.bytes += bytes
    return bytes
  }

  /** Returns the number of bytes freed. */
  dropNewest(): number {
    const { key, bytes } = this.#private.pop()!
    const { measurement } = this.#series.get(key)!
    this.#series.delete(key)
    this.#overflow(measurement)
    this.bytes -= bytes
    return bytes
  }

  appendTo(series: Measurement[]): void {
    for (const { measurement } of this.#series.values()) series.push(measurement)
  }

  #overflow(measurement: Measurement): void {
    this.dropped++
    const hasRoom = this.#series.size - this.#private.length < PUBLIC_SERIES_MAX
    const tags = pickLabels(measurement.tags, label =>
      hasRoom ? this.#isBounded(label) : label === 'context'
    )
    tags.overflow = 'true'
    addToSeries(this.#series, measurement, this.#exposed(tags))
  }

  #isBounded(label: string): boolean {
    return label === 'context' || this.publicLabels.has(label)
  }

  #exposed(tags: Tags | undefined): Tags {
    const exposed: Record<string, string> = {}
    for (const label in tags) exposed[label] = shorten(String(tags[label]), LABEL_LENGTH_MAX)
    exposed.axonserver = this.nodeName
    return exposed
  }
}
