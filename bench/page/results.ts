import { execFileSync } from 'node:child_process'
import { closeSync, fdatasyncSync, mkdtempSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { availableParallelism, cpus, tmpdir, totalmem, type } from 'node:os'
import { join } from 'node:path'
import { repository } from '../../test/support/repository.js'
import { numberText } from '../measuring/report.js'
import { quantile } from '../measuring/rounds.js'
import type { Row } from '../measuring/run.js'
import type { ScenarioName } from '../scenarios/index.js'

export const RESULTS_FILE = 'bench/page/results.json'

interface Environment {
  readonly date: string
  /** Myelin's version and commit, and the version of Node.js. */
  readonly build: string
  readonly machine: string
}

/** The results of one scenario. Each has its own environment, because it can be repeated alone. */
export interface Section extends Environment {
  /** The command-line options that replaced the scenario's defaults. */
  readonly options: readonly string[]
  readonly products: readonly string[]
  readonly rows: readonly Row[]
}

export type Results = { [name in ScenarioName]?: Section }

/** Returns the JSON of the results, with four significant digits and one line for each sample. */
export function resultsText(results: Results): string {
  const round = (_: string, value: unknown) =>
    typeof value === 'number' ? Number(value.toPrecision(4)) : value
  return `${JSON.stringify(results, round, 1).replace(/\{[^{}[\]]*\}/g, sample => sample.replace(/\s/g, ''))}\n`
}

export function describeEnvironment(): Environment {
  const git = (...args: string[]) => execFileSync('git', args, { cwd: repository, encoding: 'utf8' }).trim()
  const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as {
    version: string
  }
  const changes = git('status', '--porcelain', 'src', 'plugins') === '' ? '' : ' with uncommitted changes'
  const hardware = `${availableParallelism()} cores (${cpus()[0]?.model.trim()}), ${Math.round(totalmem() / 2 ** 30)} GiB`
  return {
    date: new Date().toISOString().slice(0, 10),
    build: `Myelin ${version} (commit ${git('rev-parse', '--short', 'HEAD')}${changes}) on Node.js ${process.versions.node}`,
    machine: `${type()}, ${hardware}, ${numberText(fsyncMs())} ms per fsynced write`
  }
}

/** Returns the median time to overwrite and fsync 4 KiB in the temporary directory, where all servers store their data. */
function fsyncMs(): number {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-bench-'))
  const file = openSync(join(directory, 'file'), 'w')
  const block = Buffer.alloc(4096, 1)
  const timesMs = Array.from({ length: 500 }, () => {
    const startedMs = performance.now()
    writeSync(file, block, 0, block.length, 0)
    fdatasyncSync(file)
    return performance.now() - startedMs
  })
  closeSync(file)
  rmSync(directory, { recursive: true })
  return quantile(timesMs, 0.5)
}
