import assert from 'node:assert'
import t from 'tap'
import { KNOWN_FAILURES, targetOf } from './known-failures.js'
import { CLUSTER_MUTANTS } from './mutants/mutants.js'
import { SEARCH_SEEDS, search } from './search.js'

t.setTimeout(3_600_000)

for (const known of KNOWN_FAILURES.filter(({ seed }) => seed !== undefined)) {
  t.test(`the known failure still reproduces: ${known.description}`, async t => {
    const { seed, message } = await search(targetOf(known), SEARCH_SEEDS)
    t.not(seed, undefined, message)
  })
}

// The mutants test the simulator rather than the server, and each takes about ten seconds. The short form has one from each area, chosen
// among those that many seeds catch, so that it stays short when a change shifts the traces.
const SAMPLE = [
  'backup-without-barrier',
  'comparison-by-token',
  'no-clock-quorum',
  'no-repair-from-members',
  'unsynced-segments',
  'stale-interceptors',
  'late-automatic-key',
  'transfer-outlives-its-leader',
  'stopped-group-refuses'
]
const mutants = CLUSTER_MUTANTS.filter(({ name }) => process.env.CI_FULL === '1' || SAMPLE.includes(name))
assert(mutants.length >= SAMPLE.length, 'a mutant of the sample has been renamed or removed')

for (const mutant of mutants) {
  t.test(`the mutant is caught: ${mutant.description}`, async t => {
    const { seed, message } = await search(mutant, SEARCH_SEEDS)
    t.not(seed, undefined, message)
  })
}
