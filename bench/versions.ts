// Compares built checkouts of Myelin with each other.
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { LAST_RELEASE, releaseServer } from '../test/upgrade/last-release.js'
import { closedLoop } from './measuring/load.js'
import { PROFILER_ENVIRONMENT, profile } from './measuring/profiler.js'
import { Run } from './measuring/run.js'
import { COMMON_OPTIONS, exitWithUsage, numberOption, scheduleOverrides, select } from './options.js'
import { Myelin } from './systems/myelin.js'
import { withSystems } from './systems/system.js'
import { compareSystems, openLoad, WORKLOADS, type Workload, type WorkloadName } from './workloads.js'

const PROFILE_SECONDS_MIN = 3
const names = Object.keys(WORKLOADS) as WorkloadName[]

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { ...COMMON_OPTIONS, nodes: { type: 'string', default: '1' }, profile: { type: 'string' } }
})
if (positionals.length === 0)
  exitWithUsage(
    'usage: npm run bench:versions -- [--only ROW,...] [--rounds N] [--seconds S] [--warm-up S] [--nodes N] [--profile DIRECTORY] ' +
      `NAME=CHECKOUT ...\nThe name "release" or "${LAST_RELEASE}" needs no checkout. Rows: ${names.join(', ')}`
  )
const run = new Run(scheduleOverrides(values))
const schedule = run.schedule({ rounds: 9, warmUpSeconds: 3 })
const selected = select(names, values.only)
const common = {
  nodes: numberOption('nodes', values.nodes, 1),
  env: values.profile === undefined ? {} : PROFILER_ENVIRONMENT
}
const versions = positionals.map(argument => {
  const [name = '', path] = argument.split('=')
  if (path !== undefined) return { name, checkout: resolve(path) }
  if (name === 'release' || name === LAST_RELEASE) return { name, checkout: releaseServer(LAST_RELEASE) }
  return exitWithUsage(`"${argument}" must be NAME=CHECKOUT, "release" or "${LAST_RELEASE}"`)
})
if (new Set(versions.map(({ name }) => name)).size < versions.length)
  exitWithUsage('each name must be different')

for (const tls of [false, true]) {
  const rows = selected.filter(name => ((WORKLOADS[name] as Workload).tls ?? false) === tls)
  if (rows.length === 0) continue
  const starts = versions.map(version => () => Myelin.start({ ...common, ...version, tls }))
  await withSystems(starts, async systems => {
    for (const row of rows) {
      await compareSystems(
        run,
        systems,
        { ...WORKLOADS[row], title: `${row}: ${WORKLOADS[row].title}` },
        schedule
      )
      if (values.profile !== undefined)
        for (const system of systems) await writeProfile(system, row, values.profile)
    }
  })
}

/** Profiles the leader in a window of its own, so that the profiler does not distort the rounds. */
async function writeProfile(system: Myelin, row: WorkloadName, directory: string): Promise<void> {
  const file = join(directory, `${row}.${system.name}.cpuprofile`)
  const load = (await openLoad(system, WORKLOADS[row]))!
  mkdirSync(directory, { recursive: true })
  await closedLoop(load, schedule.seconds)
  await profile(system.server().directory, file, () =>
    closedLoop(load, Math.max(PROFILE_SECONDS_MIN, schedule.seconds))
  )
  await load.close()
  console.log(`  wrote ${file}`)
}
