import {
  gauge,
  type Logger,
  type Measurement,
  type MetricsSource,
  publicLabelsOf
} from '../../../src/kernel/index.js'
import { addToSeries, contextOf, pickLabels, type SeriesSum } from './series.js'
import { type SeriesLimits, SeriesTable } from './series-table.js'
import { forEachInTurns } from './shared-rounds.js'
import type { Viewer } from './viewer.js'

export interface ScrapeOptions {
  readonly sources: readonly MetricsSource[]
  /** Added to every metric as the tag `axonserver`. */
  readonly nodeName: string
  readonly seriesLimits?: SeriesLimits
}

/** The series of each metric, by its name. No list is empty. */
export type Metrics = ReadonlyMap<string, readonly Measurement[]>

/** One reading of all metrics, from which each caller gets the part that it may see. */
export class Scrape {
  readonly #views = new Map<string, Metrics>()

  private constructor(
    private readonly all: Metrics,
    private readonly nodeName: string
  ) {}

  /** Reads the sources. The metrics of a failing source are left out, so that the others remain available. */
  static async collect(options: ScrapeOptions, log: Logger): Promise<Scrape> {
    const table = new SeriesTable(options.nodeName, options.seriesLimits)
    for (const source of options.sources) {
      const names = new Set<string>()
      try {
        await forEachInTurns(source.measurements(), measurement => {
          assertWellFormed(measurement)
          names.add(measurement.name)
          table.add(measurement)
        })
      } catch (error) {
        log.error({ error }, 'failed to read a metrics source')
        for (const name of names) table.remove(name)
      }
    }
    const all = new Map<string, Measurement[]>()
    await forEachInTurns(table.finish(), ([name, series]) => all.set(name, series))
    return new Scrape(all, options.nodeName)
  }

  async visibleTo(viewer: Viewer): Promise<Metrics> {
    if (viewer.scope === 'all') return this.all
    const view = this.#views.get(viewer.key) ?? (await this.#restrict(viewer))
    this.#views.set(viewer.key, view)
    return view
  }

  async #restrict(viewer: Viewer): Promise<Metrics> {
    const view = new Map<string, readonly Measurement[]>()
    for (const [name, series] of this.all) {
      const visible = await visibleSeries(series, publicLabelsOf(name), viewer)
      if (visible.length > 0) view.set(name, visible)
    }
    const restricted = gauge(
      'myelin.metrics.restricted',
      '1 if the caller has no role in all contexts, and so does not get every series; absent otherwise',
      1
    )
    return view.set(restricted.name, [{ ...restricted, tags: { axonserver: this.nodeName } }])
  }
}

/** Plugins may not be type-checked. Throwing here fails only their own source, whereas an error in formatting would fail the scrape. */
function assertWellFormed({ name, description, value }: Measurement): void {
  if (typeof name !== 'string' || typeof description !== 'string' || typeof value !== 'number')
    throw new TypeError(`The metric ${name} needs a name, a description and a number, in this order`)
}

/**
 * Returns the series of one metric as a restricted viewer sees them. It gets the series of its own contexts as they are, and those of the
 * node without their private labels. An anonymous viewer, who has no contexts, gets the totals of all contexts instead.
 */
async function visibleSeries(
  series: readonly Measurement[],
  publicLabels: ReadonlySet<string>,
  viewer: Viewer
): Promise<Measurement[]> {
  const isPublic = (label: string) => label === 'axonserver' || publicLabels.has(label)
  const own: Measurement[] = []
  const ofNode = new Map<string, SeriesSum>()
  const ofContexts = new Map<string, SeriesSum>()
  await forEachInTurns(series, measurement => {
    const context = contextOf(measurement)
    if (context === undefined) addToSeries(ofNode, measurement, pickLabels(measurement.tags, isPublic))
    else if (viewer.sees(context)) own.push(measurement)
    else if (viewer.scope === 'none')
      addToSeries(ofContexts, measurement, pickLabels(measurement.tags, isPublic))
  })
  // If the node reports its own total, that already includes the contexts.
  const sums = new Map([...ofContexts, ...ofNode])
  return [...[...sums.values()].map(({ measurement }) => measurement), ...own]
}
