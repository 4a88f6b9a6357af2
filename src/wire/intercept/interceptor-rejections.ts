import { counter, type Measurement, type MetricsSource } from '../../kernel/index.js'

/** Counts the messages that interceptors have rejected. No label comes from a client, so the number of series is bounded. */
export class InterceptorRejections implements MetricsSource {
  readonly #series = new Map<string, { interceptor: string; kind: string; outcome: string; count: number }>()

  /** `refused` means that the interceptor rejected the message on purpose, and `failed` that it threw an unexpected error. */
  count(interceptor: string, kind: string, outcome: 'refused' | 'failed'): void {
    const key = `${kind} ${outcome} ${interceptor}`
    const series = this.#series.get(key) ?? { interceptor, kind, outcome, count: 0 }
    this.#series.set(key, series)
    series.count++
  }

  *measurements(): Iterable<Measurement> {
    for (const { interceptor, kind, outcome, count } of this.#series.values())
      yield counter(
        'myelin.interceptor.rejections',
        'Messages that an interceptor refused or failed on',
        count,
        { interceptor, kind, outcome }
      )
  }
}
