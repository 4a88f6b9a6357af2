import { parseArgs } from 'node:util'
import { CLUSTER_STEPS } from './cluster/cluster-config.js'
import { TRIGGERS } from './cluster/triggers.js'
import { keptSeeds } from './kept-seeds.js'
import { STORAGES, type Storage } from './node/node-config.js'
import type { Level, SeedRequest } from './run-set.js'
import { FAULTS } from './world/faults.js'
import { PROFILES, type Profile } from './world/profiles.js'

const LEVELS = ['core', 'node', 'cluster', 'mixed'] as const
/** At level `mixed`, one seed in so many runs whole nodes, because such a run takes about ten times as long. */
const NODE_EVERY = 8

export const USAGE = `npm run simulate -- [options]
  --seeds N       how many seeds (100)
  --seed S        the first of them (1); without it, the seeds kept in test/simulation/seeds.json run before
  --steps M       steps with faults per seed (600; at level cluster ${CLUSTER_STEPS}), each one tick of the nodes
  --level L       core: the consensus core with simulated disks
                  node: the product's driver, over a simulated disk, its journal, or its event store
                  mixed: one seed in ${NODE_EVERY} runs whole nodes (the default)
                  cluster: whole servers with clients, an operator and the durability oracle
  --profile P     ${PROFILES.join(', ')}; by the seed when absent
  --storage S     of whole nodes: ${STORAGES.join(', ')}; by the seed when absent
  --without A,B   fault classes to leave out: ${FAULTS.join(', ')}
                  at level cluster: ${TRIGGERS.join(', ')}
  --with A,B      at level cluster: switches these on and makes them frequent, even those of known failures
  --trace         at level cluster: prints every fault, command and log line
  --keep-going    does not stop at the first seed that fails
  --quiet         only failures and the sum
  --mutants       shows that planted faults are found; --seeds and --steps bound the search for each
  --known         shows that the known failures of level cluster are still found
  --only A,B      at level cluster: only these mutants, or the known failures with these triggers`

export interface RunOptions {
  readonly isHelp: boolean
  readonly huntsMutants: boolean
  readonly searchesKnown: boolean
  readonly only: readonly string[]
  readonly isQuiet: boolean
  readonly keepsGoing: boolean
  /** Whether the run is long enough to expect a minimum of each kind of event. */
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
      if (values.seed === undefined && isSwarm) yield* keptOf(level)
      for (let seed = first; seed < first + seeds; seed++)
        yield { ...request, seed, level: levelOf(level, seed) }
    }
  }
}

function* keptOf(level: (typeof LEVELS)[number]): Iterable<SeedRequest> {
  for (const { found: _, ...request } of keptSeeds())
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
  throw new Error(`--${name} is a number, not ${text}`)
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
  throw new Error(`--${name} is one of ${choices.join(', ')}, not ${text}`)
}
