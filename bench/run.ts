// Runs benchmarks by name, and exits with 1 if one of them misses a limit.
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { backup, backupToBucket, dashboards, scrub, search, transformation } from './limits/background.js'
import { bucket } from './limits/bucket.js'
import { forwarding, joining, leaderShutdown } from './limits/cluster.js'
import { conditions } from './limits/conditions.js'
import { contexts, contextsStartup } from './limits/contexts.js'
import { decisions } from './limits/decisions.js'
import { disaster } from './limits/disaster.js'
import { encryption, encryptionWithManySubjects } from './limits/encryption.js'
import { dcbTransferRatio, importRate } from './limits/import.js'
import { postgresImport } from './limits/import-postgres.js'
import { javaClients } from './limits/java-clients.js'
import { prefetch } from './limits/prefetch.js'
import { projections } from './limits/projections.js'
import { protection } from './limits/protection.js'
import { receipts } from './limits/receipts.js'
import { streams } from './limits/streams.js'
import { typescriptClient } from './limits/typescript-client.js'
import { type Benchmark, Run } from './measuring/run.js'
import { BENCHMARK_OPTIONS, exitWithUsage, overrides, select } from './options.js'
import { classicGrowth } from './scenarios/growth.js'
import { SCENARIOS } from './scenarios/index.js'

const BENCHMARKS: Readonly<Record<string, Benchmark>> = {
  ...SCENARIOS,
  'classic-growth': classicGrowth,
  prefetch,
  conditions,
  streams,
  projections,
  protection,
  encryption,
  'many-subjects': encryptionWithManySubjects,
  receipts,
  scrub,
  backup,
  'backup-to-bucket': backupToBucket,
  bucket,
  disaster,
  search,
  transformation,
  dashboards,
  // It shares its browser fixtures with the tests, so it is a tap program.
  'dashboard-page': async run => {
    const program = fileURLToPath(new URL('limits/dashboard-page.js', import.meta.url))
    run.hasFailed = spawnSync(process.execPath, [program], { stdio: 'inherit' }).status !== 0
  },
  'typescript-client': typescriptClient,
  decisions,
  forwarding,
  joining,
  import: importRate,
  'import-dcb': dcbTransferRatio,
  'import-postgres': postgresImport,
  'leader-shutdown': leaderShutdown,
  'java-clients': javaClients,
  contexts,
  'contexts-startup': contextsStartup
}

const { values } = parseArgs({ options: { ...BENCHMARK_OPTIONS, rows: { type: 'string' } } })
const names = Object.keys(BENCHMARKS)
if (values.only === undefined)
  exitWithUsage(
    `usage: npm run bench -- --only NAME,... [--rows ROW,...] [--rounds N] [--seconds S] [--warm-up S] [--events N]\nNames: ${names.join(', ')}`
  )
for (const name of select(names, values.only)) {
  console.log(`== ${name}`)
  const run = new Run({ ...overrides(values), rows: values.rows })
  await BENCHMARKS[name]!(run)
  if (run.hasFailed) process.exitCode = 1
}
