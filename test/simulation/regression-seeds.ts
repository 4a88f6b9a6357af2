import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { repository } from '../support/repository.js'
import type { SeedRequest } from './run-set.js'

interface RegressionSeed extends SeedRequest {
  /** The bug that this seed found. */
  readonly bug: string
}

/** Returns the seeds that have found bugs in the past. They run before all others. */
export function regressionSeeds(): readonly RegressionSeed[] {
  return JSON.parse(readFileSync(join(repository, 'test/simulation/seeds.json'), 'utf8')) as RegressionSeed[]
}
