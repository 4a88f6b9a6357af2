import { comparisonText, numberText } from './report.js'
import { alternate, type Schedule, type Series, type Subject } from './rounds.js'

/** One comparison. The first series is the base of the ratios in the terminal. */
export interface Row {
  readonly title: string
  readonly series: readonly Series[]
}

export type Benchmark = (run: Run) => Promise<void>

/** Settings from the command line, which replace the defaults of each benchmark. */
export interface Overrides extends Partial<Schedule> {
  /** The size of the store, for benchmarks that need a large one. */
  readonly events?: number
  /** The rows to measure, if the benchmark names them, separated by commas. The default is all of them. */
  readonly rows?: string | undefined
}

const DEFAULT_SCHEDULE: Schedule = { rounds: 7, seconds: 0.5, warmUpSeconds: 1.5 }

/** One execution of a benchmark. It prints and collects the results, and checks them against limits. */
export class Run {
  readonly rows: Row[] = []
  /** The other products that were measured, each with its version. */
  readonly products = new Set<string>()
  hasFailed = false

  constructor(readonly overrides: Overrides = {}) {}

  schedule(defaults: Partial<Schedule> = {}): Schedule {
    return { ...DEFAULT_SCHEDULE, ...defaults, ...this.overrides }
  }

  /** Measures subjects alternately, and records the results as a row. */
  async compare(
    title: string,
    subjects: readonly Subject[],
    defaults?: Partial<Schedule>
  ): Promise<Series[]> {
    return this.record(title, await alternate(subjects, this.schedule(defaults)))
  }

  record(title: string, series: Series[]): Series[] {
    this.rows.push({ title, series })
    console.log(comparisonText(title, series))
    return series
  }

  atMost(what: string, value: number, max: number): void {
    this.#check(value <= max, `${what}: ${numberText(value)}, at most ${numberText(max)}`)
  }

  atLeast(what: string, value: number, min: number): void {
    this.#check(value >= min, `${what}: ${numberText(value)}, at least ${numberText(min)}`)
  }

  #check(isMet: boolean, text: string): void {
    this.hasFailed ||= !isMet
    console.log(`  ${isMet ? 'PASS' : 'FAIL'}: ${text}`)
  }
}
