import { counter, diagnostic, gauge, type Measurement } from '../../../src/kernel/index.js'

/** The metrics of `InputPacer`, `RequestLimits` and `HandlerQueue` for one port. */
export class LimitMeters {
  /** Number of requests that hit each limit. The keys are metric labels; `strangerBody` is the limit on unauthenticated bodies. */
  readonly limited = { strangerBody: 0, bodies: 0, pipelining: 0, flood: 0, parsing: 0 }
  waiting = 0;

  *measurements(port: string): Iterable<Measurement> {
    yield diagnostic(
      gauge('myelin.http.waiting', 'Requests that wait for their handler to start', this.waiting, {
        port
      })
    )
    for (const [limit, count] of Object.entries(this.limited))
      yield counter('myelin.http.limited', 'Requests rejected or delayed by a limit', count, {
        port,
        limit
      })
  }
}
