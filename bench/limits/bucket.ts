// Backups to a local SeaweedFS, compared with `rclone copy` of the same files.
import { execFile } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { BackupReport } from '../../plugins/add-ons/backup/backup-status.js'
import { BUCKET, startSeaweedFs } from '../../test/support/seaweedfs.js'
import { shippedServer } from '../../test/support/shipped-server.js'
import { timed } from '../measuring/load.js'
import type { Run } from '../measuring/run.js'
import { type Myelin, withMyelin } from '../systems/myelin.js'
import { withSystems } from '../systems/system.js'
import { fill } from '../workloads.js'

const REPORT_PEAK =
  '--import=data:text/javascript,process.on("exit",()=>console.error(process.resourceUsage().maxRSS))'

/** Each event of the classic context has a key of its own in the aggregate index, which is the worst case. The DCB context has almost no keys. */
export async function bucket(run: Run): Promise<void> {
  for (const classic of [true, false]) {
    console.log(classic ? 'A classic context' : 'A DCB context')
    await withSystems([() => startSeaweedFs()], ([seaweed]) =>
      withMyelin({ env: seaweed!.env }, async myelin => {
        await fill(myelin, run.overrides.events ?? 5_000_000, { classic })
        await compare(run, myelin, seaweed!.env)
      })
    )
  }
}

async function compare(run: Run, myelin: Myelin, aws: Readonly<Record<string, string>>): Promise<void> {
  const create = async (location: string) =>
    JSON.parse(
      await myelin.cluster.succeed('node-1', 'backup', 'create', location, '-o', 'json')
    ) as BackupReport
  const { folder, writtenBytes } = await create('files')
  console.log(`  ${(writtenBytes / 1e6).toFixed(0)} MB`)
  // Forget the peak memory of filling the store.
  await myelin.server().stop()
  await myelin.startNode(0)
  await myelin.waitUntilServing(0)

  const cwd = join(myelin.server().directory, 'scratch')
  const rclone = {
    RCLONE_S3_PROVIDER: 'SeaweedFS',
    RCLONE_S3_ENV_AUTH: 'true',
    RCLONE_S3_ENDPOINT: aws.AWS_ENDPOINT_URL
  }
  const exec = (program: string, ...args: string[]) =>
    promisify(execFile)(program, args, { cwd, env: { PATH: process.env.PATH, ...aws, ...rclone } })
  const rateOf = async (name: string, work: () => Promise<unknown>) => {
    rmSync(cwd, { recursive: true, force: true })
    mkdirSync(cwd)
    // No step should pay for the writes of the previous one.
    await exec('sync')
    const rate = writtenBytes / 1000 / (await timed(work)).elapsedMs
    console.log(`  ${name}: ${rate.toFixed(0)} MB/s`)
    return rate
  }
  const ratios = { backup: [] as number[], restore: [] as number[] }
  let restoreKiB = 0
  for (let round = 0; round < run.schedule({ rounds: 3 }).rounds; round++) {
    const [ours, theirs] = [`s3://${BUCKET}/myelin-${round}`, `:s3:${BUCKET}/rclone-${round}`]
    const upload = await rateOf('rclone upload', () => exec('rclone', 'copy', folder, theirs))
    ratios.backup.push((await rateOf('backup', () => create(ours))) / upload)
    const download = await rateOf('rclone download', () => exec('rclone', 'copy', theirs, '.'))
    const restore = await rateOf('restore', async () => {
      const { stderr } = await exec(
        process.execPath,
        REPORT_PEAK,
        shippedServer(),
        'backup',
        'restore',
        ours,
        '--latest'
      )
      restoreKiB = Math.max(restoreKiB, Number(stderr))
    })
    ratios.restore.push(restore / download)
  }
  for (const [name, all] of Object.entries(ratios))
    run.atLeast(`${name} rate, relative to rclone`, all.sort((a, b) => a - b)[all.length >> 1]!, 0.5)
  run.atMost('bytes uploaded by a second backup', (await create(`s3://${BUCKET}/myelin-0`)).writtenBytes, 0)
  const nodeKiB = Number(
    /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${myelin.server().pid}/status`, 'utf8'))![1]
  )
  run.atMost('peak memory of the node in MB', (nodeKiB * 1024) / 1e6, 300)
  run.atMost('peak memory of a restore in MB', (restoreKiB * 1024) / 1e6, 300)
}
