import { extensionPoint } from './di/token.js'
import type { DurationWindow } from './duration-window.js'

/** The current value of one metric with one set of tags. */
export interface Measurement {
  /** The dotted metric name, such as `axon.commands.active`. */
  readonly name: string
  readonly kind: 'counter' | 'gauge' | 'timer' | 'histogram'
  readonly description: string
  readonly unit?: 'seconds' | 'bytes' | 'files'
  readonly tags?: Readonly<Record<string, string>>
  /** The context that the series belongs to. Needed only if it has no `context` tag. */
  readonly context?: string
  /** The current value of a gauge, the total of a counter, or the number of observations of a timer or histogram. */
  readonly value: number
  /** How series are combined when a tag is hidden or dropped. Use `max` for a gauge such as a lag. Default: `sum`. */
  readonly aggregation?: 'sum' | 'max'
  /** The sum of all durations. Timers and histograms only. */
  readonly totalSeconds?: number
  readonly maxSeconds?: number
  /** The histograms from which percentiles are computed. Timers only. */
  readonly durations?: readonly DurationWindow[]
  /** The cumulative count of each bucket of a `DurationHistogram`. Histograms only. */
  readonly buckets?: readonly number[]
}

/** Supplies measurements when metrics are scraped. Hot paths only increment plain fields, which `measurements` then reports. */
export interface MetricsSource {
  measurements(): Iterable<Measurement>
}

export const MetricsSource = extensionPoint<MetricsSource>('kernel/MetricsSource@1')
