import { counter, gauge, type Measurement, type Tags } from '../../../src/kernel/index.js'

/** The metrics of `RequestLimits` for one port. */
export class LimitMeters {
  bodyBytes = 0
  /** Requests that met a limit, by that limit. */
  readonly limited = { strangerBody: 0, bodies: 0, pipelining: 0, flood: 0 };

  *measurements(tags: Tags): Iterable<Measurement> {
    yield gauge('myelin.http.bodies', 'Bodies that known callers are sending', this.bodyBytes, tags, 'bytes')
    for (const [limit, count] of Object.entries(this.limited))
      yield counter('myelin.http.limited', 'Requests that a limit has refused or delayed', count, {
        ...tags,
        limit
      })
  }
}
