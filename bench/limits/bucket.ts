// Sealed backups to a local SeaweedFS: what one costs after a minute of appends, and how a restore compares with `rclone copy`.
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { ClusterProcesses } from '../../test/support/cluster-processes.js'
import { BUCKET, startSeaweedFs } from '../../test/support/seaweedfs.js'
import { shippedServer } from '../../test/support/shipped-server.js'
import { timed } from '../measuring/load.js'
import { quantile } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { type Myelin, withMyelin } from '../systems/myelin.js'
import { connectToMyelin } from '../systems/myelin-client.js'
import { backUp } from '../systems/myelin-operations.js'
import { BATCH_EVENTS, contextOf, retry, withSystems } from '../systems/system.js'
import { EVENTS_PER_ENTITY, fill } from '../workloads.js'

type Environment = Readonly<Record<string, string>>

const REPORT_PEAK =
  '--import=data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))'
const OURS = `s3://${BUCKET}/myelin`
const THEIRS = `:s3:${BUCKET}/rclone`
/** A minute of 1,000 appends a second. */
const EVENTS_PER_MINUTE = 60_000
const MINUTES = 15
const POLL_MS = 20

/** Each event of the classic context has a key of its own in the aggregate index, which is the worst case. The DCB context has almost no keys. */
export async function bucket(run: Run): Promise<void> {
  for (const classic of [true, false]) {
    console.log(classic ? 'A classic context' : 'A DCB context')
    await withSystems([() => startSeaweedFs()], ([seaweed]) => {
      const env = { ...seaweed!.env, MYELIN_BACKUP_KEY: randomBytes(32).toString('hex') }
      return withMyelin({ env }, async myelin => {
        const events = run.overrides.events ?? 10_000_000
        await fill(myelin, events, { classic })
        // Forget the peak memory of filling the store.
        await myelin.server().stop()
        await myelin.startNode(0)
        await myelin.waitUntilServing(0)
        await measureBackups(run, myelin, classic, events)
        await compareRestores(run, myelin, classic, env)
      })
    })
  }
}

async function measureBackups(run: Run, myelin: Myelin, classic: boolean, events: number): Promise<void> {
  const request = { url: OURS, keep: 5 }
  const first = await backUp(myelin, request, POLL_MS)
  console.log(
    `  first backup: ${(first.writtenBytes / 1e6).toFixed(0)} MB in ${(first.elapsedMs / 1000).toFixed(1)} s`
  )
  const [, peakKiB] = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${myelin.server().pid}/status`, 'utf8'))!
  run.atMost('peak memory of the node in MB', (Number(peakKiB) * 1024) / 1e6, 300)
  const client = await myelin.connect({ classic })
  const later: (typeof first)[] = []
  for (let minute = 0, firstEntity = events / EVENTS_PER_ENTITY; minute < MINUTES; minute++) {
    for (let i = 0; i < EVENTS_PER_MINUTE; i += BATCH_EVENTS, firstEntity += BATCH_EVENTS)
      await client.appendBatch({ firstEntity, entities: BATCH_EVENTS, firstSequence: 0 })
    // In a real minute, the periodic checkpoints would have written nearly all of this.
    await delay(6000)
    later.push(await backUp(myelin, request, POLL_MS))
  }
  await client.close()
  for (const [name, member] of [
    ['time', 'elapsedMs'],
    ['bytes', 'writtenBytes']
  ] as const) {
    const percents = later.map(report => (100 * report[member]) / first[member])
    console.log(`  ${name} of the later ones in %: ${percents.map(percent => percent.toFixed(1)).join(' ')}`)
    run.atMost(`median ${name} after a minute of appends, in % of the first`, quantile(percents, 0.5), 2)
  }
}

/** A restore counts until the node has started, answers a read, and has no event left to index. */
async function compareRestores(run: Run, myelin: Myelin, classic: boolean, env: Environment): Promise<void> {
  const rclone = {
    RCLONE_S3_PROVIDER: 'SeaweedFS',
    RCLONE_S3_ENV_AUTH: 'true',
    AWS_EC2_METADATA_DISABLED: 'true',
    RCLONE_S3_ENDPOINT: env.AWS_ENDPOINT_URL
  }
  const exec = (cwd: string, program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd, env: { PATH: process.env.PATH, ...env, ...rclone } })
  const { folder, writtenBytes } = await backUp(myelin, { folder: 'files' })
  await myelin.server().stop()
  await exec(folder, 'rclone', 'move', '.', THEIRS)
  const rateOf = async (name: string, work: (cluster: ClusterProcesses, cwd: string) => Promise<unknown>) => {
    const cluster = new ClusterProcesses()
    const cwd = cluster.directory('restored')
    mkdirSync(cwd, { recursive: true })
    // No step should pay for the writes of the previous one.
    await exec(cwd, 'sync')
    const { elapsedMs } = await timed(() => work(cluster, cwd)).finally(() => cluster.remove())
    console.log(`  ${name}: ${(writtenBytes / 1000 / elapsedMs).toFixed(0)} MB/s`)
    return writtenBytes / elapsedMs
  }
  let peakKiB = 0
  const restore = async (cluster: ClusterProcesses, cwd: string) => {
    const { internal } = await cluster.ports('restored')
    const identity = ['name=restored', 'hostname=localhost', `internal-port=${internal}`]
    const args = [
      'backup',
      'restore',
      OURS,
      '--latest',
      ...identity.map(text => `--axoniq.axonserver.${text}`)
    ]
    const { stderr } = await exec(cwd, process.execPath, REPORT_PEAK, shippedServer(), ...args)
    peakKiB = Math.max(peakKiB, Number(stderr.trim().split('\n').at(-1)))
    await cluster.start('restored')
    const { grpcPort, url } = cluster.server('restored')
    const client = await connectToMyelin(grpcPort, { classic })
    await retry('a read', () => client.source(0, EVENTS_PER_ENTITY))
    await client.close()
    const behind = new RegExp(`^myelin_dcb_index_behind\\{.*"${contextOf({ classic })}".* [1-9]`, 'm')
    while (behind.test(await (await fetch(`${url}/actuator/prometheus`)).text())) await delay(POLL_MS)
  }
  const ratios: number[] = []
  for (let round = 0; round < run.schedule({ rounds: 3 }).rounds; round++) {
    const download = await rateOf('rclone copy', (_, cwd) => exec(cwd, 'rclone', 'copy', THEIRS, '.'))
    ratios.push((await rateOf('restore', restore)) / download)
  }
  run.atLeast('restore rate, relative to rclone', quantile(ratios, 0.5), 0.3)
  run.atMost('peak memory of a restore in MB', (peakKiB * 1024) / 1e6, 300)
}
