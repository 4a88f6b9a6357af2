import { parseArgs } from 'node:util'
import { CLUSTER_STEPS } from './cluster/cluster-config.js'
import { TRIGGERS } from './cluster/triggers.js'
import { STORAGES, type Storage } from './node/node-config.js'
import { regressionSeeds } from './regression-seeds.js'
import type { Level, SeedRequest } from './run-set.js'
import { FAULTS } from './world/faults.js'
import { PROFILES, type Profile } from './world/profiles.js'

const LEVELS = ['core', 'node', 'cluster', 'mixed'] as const
/** At level `mixed`, only one in this many seeds runs at level `node`, because such a run takes about ten times as long. */
const NODE_EVERY = 8

export const USAGE = `npm run simulate -- [options]
  --seeds N       number of seeds to run (default: 100)
  --seed S        first seed (default: 1, after the regression seeds in test/simulation/seeds.json)
  --steps M       length of the fault phase in steps (default: 600, or ${CLUSTER_STEPS} at level cluster)
  --level L       core: the consensus core on simulated disks
                  node: the consensus driver on a simulated log, the journal, or the event store
                  mixed: level node for one seed in ${NODE_EVERY}, otherwise level core (default)
                  cluster: complete servers with clients, an operator and the durability oracle
  --profile P     ${PROFILES.join(', ')} (default: chosen by the seed)
  --storage S     at level node: ${STORAGES.join(', ')} (default: chosen by the seed)
  --without A,B   fault classes to disable: ${FAULTS.join(', ')}
                  at level cluster: ${TRIGGERS.join(', ')}
  --with A,B      at level cluster: enable these triggers and make them more frequent, even those of known failures
  --trace         at level cluster: print every fault, command and log line
  --keep-going    continue after a seed fails
  --quiet         print only failures and the summary
  --mutants       check that every mutant is caught; --seeds and --steps limit the search for each
  --known         check that the known failures of level cluster still reproduce
  --only A,B      at level cluster: check only these mutants, or the known failures with these triggers`

export interface RunOptions {
  readonly isHelp: boolean
  readonly huntsMutants: boolean
  readonly searchesKnown: boolean
  readonly only: readonly string[]
  readonly isQuiet: boolean
  readonly keepsGoing: boolean
  /** Whether the seed alone chooses the faults, so that every kind of event can be expected to occur a minimum number of times. */
  readonly isSwarm: boolean
  readonly level: Level | 'mixed'
  readonly seeds: number
  readonly steps: number
  readonly requests: () => Iterable<SeedRequest>
}

export function readOptions(): RunOptions {
  const { values } = parseArgs({
    options: {
      level: { type: 'string', default: 'mixed' },
      seeds: { type: 'string', default: '100' },
      steps: { type: 'string' },
      seed: { type: 'string' },
      profile: { type: 'string' },
      storage: { type: 'string' },
      without: { type: 'string', default: '' },
      with: { type: 'string', default: '' },
      trace: { type: 'boolean', default: false },
      quiet: { type: 'boolean', default: false },
      'keep-going': { type: 'boolean', default: false },
      mutants: { type: 'boolean', default: false },
      known: { type: 'boolean', default: false },
      only: { type: 'string' },
      help: { type: 'boolean', default: false }
    }
  })
  const seeds = count('seeds', values.seeds)
  const steps = count('steps', values.steps ?? String(values.level === 'cluster' ? CLUSTER_STEPS : 600))
  const profile = chosen('profile', values.profile, PROFILES)
  const storage = chosen('storage', values.storage, STORAGES)
  const level = chosen('level', values.level, LEVELS)!
  const without = names('without', values.without, level === 'cluster' ? TRIGGERS : FAULTS)
  const forced = names('with', values.with, level === 'cluster' ? TRIGGERS : [])
  const isSwarm = profile === undefined && storage === undefined && without.length + forced.length === 0
  const first = values.seed === undefined ? 1 : count('seed', values.seed)
  const request = { steps, without, with: forced, isTraced: values.trace, ...only({ profile, storage }) }
  return {
    isHelp: values.help,
    huntsMutants: values.mutants,
    searchesKnown: values.known,
    only: values.only?.split(',') ?? [],
    isQuiet: values.quiet,
    keepsGoing: values['keep-going'],
    isSwarm,
    level,
    seeds,
    steps,
    *requests() {
      if (values.seed === undefined && isSwarm) yield* regressionSeedsAt(level)
      for (let seed = first; seed < first + seeds; seed++)
        yield { ...request, seed, level: levelOf(level, seed) }
    }
  }
}

function* regressionSeedsAt(level: (typeof LEVELS)[number]): Iterable<SeedRequest> {
  for (const { bug: _, ...request } of regressionSeeds())
    if (level === 'mixed' || request.level === level) yield request
}

function levelOf(level: (typeof LEVELS)[number], seed: number): Level {
  if (level !== 'mixed') return level
  return seed % NODE_EVERY === 0 ? 'node' : 'core'
}

function only({ profile, storage }: { profile: Profile | undefined; storage: Storage | undefined }) {
  return { ...(profile === undefined ? {} : { profile }), ...(storage === undefined ? {} : { storage }) }
}

function count(name: string, text: string): number {
  const value = Number(text)
  if (Number.isSafeInteger(value) && value >= 0) return value
  throw new Error(`--${name} must be a non-negative integer, got ${text}`)
}

function names(option: string, text: string, choices: readonly string[]): string[] {
  return text.split(',').flatMap(name => (name === '' ? [] : [chosen(option, name, choices)!]))
}

function chosen<T extends string>(
  name: string,
  text: string | undefined,
  choices: readonly T[]
): T | undefined {
  if (text === undefined || (choices as readonly string[]).includes(text)) return text as T | undefined
  throw new Error(`--${name} must be one of ${choices.join(', ')}, got ${text}`)
}
