// Three nodes under load back up every minute, and are then destroyed. The service must return from the bucket and the keys alone.
import { randomBytes, randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3'
import type { BackupEntry, BackupList } from '../../src/api/index.js'
import { type Client, connect } from '../../src/client/entry.js'
import { MASTER, withSecret } from '../../test/plugins/add-ons/encryption/fixtures.js'
import { ClusterProcesses } from '../../test/support/cluster-processes.js'
import { runMyelin } from '../../test/support/command-line.js'
import {
  ACCESS_KEY,
  BUCKET,
  SECRET_KEY,
  type SeaweedFs,
  startSeaweedFs
} from '../../test/support/seaweedfs.js'
import { inheritedEnvironment } from '../../test/support/server-process.js'
import { quantile } from '../measuring/rounds.js'
import type { Run } from '../measuring/run.js'
import { withSystems } from '../systems/system.js'

const NODES = ['a', 'b', 'c']
const DESTINATION = `s3://${BUCKET}/shop`
const MINUTE_MS = 60_000
/** Each append also creates a key. At twice this rate, the five processes alone would almost saturate two cores. */
const APPEND_INTERVAL_MS = 10
const KEYS = { first: randomBytes(32).toString('base64'), second: randomBytes(32).toString('base64') }
/** Texts that no object may have: in a payload, and in the name of an account. */
const SECRETS = ['@plaintext.example', 'a-note-in-clear', 'the-shop-application']
const TAMPERED_OBJECTS = 12
/** Captures the time of the line, and the parts of the time in the backup's name. */
const COMPLETED = /^(\S+ \S+) .*backup completed folder=\S+\/([\d-]+T\d\d)(\d\d)(\d\d)Z/gm

interface Append {
  readonly startedAtMs: number
  /** Absent if the append has failed. */
  acknowledgedAtMs?: number
  latencyMs?: number
}

interface Operation {
  readonly appends: readonly Append[]
  /** The minutes in which an operator or a fault has disturbed the appends. */
  readonly disturbed: ReadonlySet<number>
  readonly backups: readonly { readonly startedAtMs: number; readonly endedAtMs: number }[]
}

/** `--seconds` is the time before the disaster, by default an hour. */
export function disaster(run: Run): Promise<void> {
  return withSystems([() => startSeaweedFs()], async ([seaweed]) => {
    Object.assign(inheritedEnvironment, seaweed!.env)
    const [old, restored] = [createCluster(), createCluster()]
    try {
      const operation = await operate(old, 1000 * run.schedule({ seconds: 3600 }).seconds)
      const destroyedAtMs = Date.now()
      await old.remove()
      checkLatency(run, operation)
      await checkNothingInClear(run, seaweed!)
      Object.assign(inheritedEnvironment, {
        MYELIN_BACKUP_KEY: 'secret:second',
        MYELIN_BACKUP_FORMER_KEYS: 'secret:first'
      })
      await checkRestore(run, restored, operation.appends, destroyedAtMs)
      await checkTampering(run, seaweed!, restored)
    } finally {
      await Promise.all([old.remove(), restored.remove()])
    }
  })
}

function createCluster(): ClusterProcesses {
  const cluster = new ClusterProcesses({ 'myelin.plugins': '+encryption' })
  for (const node of NODES)
    for (const [name, secret] of Object.entries({ master: MASTER, ...KEYS }))
      withSecret(cluster.directory(node), secret, name)
  return cluster
}

function scheduleWith(key: string, formerKeys = ''): Record<string, string> {
  return {
    'myelin.backup.schedule': '* * * * *',
    'myelin.backup.keep': '5',
    'myelin.backup.keep-hourly': '3',
    'myelin.backup.destination': DESTINATION,
    'myelin.backup.key': key,
    'myelin.backup.former-keys': formerKeys
  }
}

async function connectTo(cluster: ClusterProcesses): Promise<Client> {
  const servers = await Promise.all(NODES.map(async node => `localhost:${(await cluster.ports(node)).grpc}`))
  return connect({ servers, onError() {} })
}

/** Ends by killing all nodes. */
async function operate(cluster: ClusterProcesses, durationMs: number): Promise<Operation> {
  let properties = scheduleWith('secret:first')
  await cluster.form(NODES, undefined, properties)
  await cluster.succeed(
    'a',
    'register-application',
    '-a',
    'the-shop-application',
    '-r',
    'USE_CONTEXT@default'
  )
  await cluster.succeed(
    'a',
    'configure-plugin',
    '-p',
    'encryption',
    '-prop',
    'key=secret:master',
    'fields=Joined:aggregate:$.email'
  )
  await cluster.succeed('a', 'activate-plugin', '-p', 'encryption')
  const servers = NODES.map(node => cluster.server(node))
  const restart = async (node: string, signal: NodeJS.Signals) => {
    await cluster.server(node).stop(signal)
    servers.push(await cluster.start(node, { properties }))
    await cluster.formed(NODES)
  }
  /** A kill just after the full minute is likely to interrupt a backup. */
  const kill = (node: string) => async () => {
    await delay(MINUTE_MS - (Date.now() % MINUTE_MS) + randomInt(50, 400))
    await restart(node, 'SIGKILL')
  }
  const steps: Record<string, () => Promise<unknown>> = {
    'kill b': kill('b'),
    erase: () => cluster.succeed('a', 'erase', '--aggregate', 'member-1', '--field', '$.note', '--yes'),
    'kill a': kill('a'),
    'rotate the backup key': async () => {
      properties = scheduleWith('secret:second', 'secret:first')
      for (const node of NODES) await restart(node, 'SIGTERM')
    },
    shred: () => cluster.succeed('a', 'shred', 'member-2', '--yes'),
    'kill c': kill('c')
  }
  const client = await connectTo(cluster)
  const appends: Append[] = []
  const timer = setInterval(() => append(client, appends), APPEND_INTERVAL_MS)
  const startedAtMs = Date.now()
  const disturbed = new Set([minuteOf(startedAtMs), minuteOf(startedAtMs) + 1])
  try {
    for (const [i, [name, step]] of Object.entries(steps).entries()) {
      await delayUntil(startedAtMs + (durationMs * (i + 1)) / 8)
      const first = minuteOf(Date.now())
      console.log(`  minute ${first - minuteOf(startedAtMs)}: ${name}`)
      await step()
      // The leader compacts a minute after a shred, and a restarted node needs that long to optimize its code.
      for (let minute = first; minute <= minuteOf(Date.now()) + 1; minute++) disturbed.add(minute)
    }
    await delayUntil(startedAtMs + durationMs)
    console.log(`  ${(await cluster.run('a', 'status')).output.trim().replaceAll('\n', '\n  ')}`)
    // The worst moment is just before the next backup.
    await delay(MINUTE_MS - ((Date.now() + 1000) % MINUTE_MS))
    await Promise.all(NODES.map(node => cluster.kill(node)))
  } finally {
    clearInterval(timer)
    await client.close()
  }
  return { appends, disturbed, backups: servers.flatMap(({ output }) => backupsIn(output)) }
}

function backupsIn(log: string): Operation['backups'] {
  return Array.from(log.matchAll(COMPLETED), ([, ended, hour, minute, second]) => ({
    startedAtMs: Date.parse(`${hour}:${minute}:${second}Z`),
    endedAtMs: Date.parse(ended!)
  }))
}

function append(client: Client, appends: Append[]): void {
  const id = `member-${appends.length}`
  const record: Append = { startedAtMs: Date.now() }
  appends.push(record)
  const data = { email: `${id}@plaintext.example`, note: 'a-note-in-clear', padding: 'x'.repeat(200) }
  const startedMs = performance.now()
  client.events.append([{ type: 'Joined', data, aggregate: { type: 'Member', id, sequence: 0 } }]).then(
    () => Object.assign(record, { acknowledgedAtMs: Date.now(), latencyMs: performance.now() - startedMs }),
    () => {}
  )
}

function delayUntil(atMs: number): Promise<void> {
  return delay(Math.max(0, atMs - Date.now()))
}

function minuteOf(atMs: number): number {
  return Math.floor(atMs / MINUTE_MS)
}

function p99Ms(appends: readonly Append[]): number {
  const latenciesMs = appends.flatMap(({ latencyMs }) => latencyMs ?? [])
  return quantile(latenciesMs, 0.99)
}

/** The control consists of the appends that started while no node was taking a backup. */
function checkLatency(run: Run, { appends, disturbed, backups }: Operation): void {
  const controlOf = (some: readonly Append[]) =>
    some.filter(({ startedAtMs: atMs }) =>
      backups.every(({ startedAtMs, endedAtMs }) => atMs < startedAtMs || atMs > endedAtMs)
    )
  const describe = (some: readonly Append[]) => {
    const control = controlOf(some)
    return `${some.length} appends, p99 ${p99Ms(some).toFixed(1)} ms; ${control.length} between backups, p99 ${p99Ms(control).toFixed(1)} ms`
  }
  const ratioOf = (some: readonly Append[]) => p99Ms(some) / p99Ms(controlOf(some))
  const minutes = [...Map.groupBy(appends, ({ startedAtMs }) => minuteOf(startedAtMs))]
  for (const [minute, some] of minutes)
    console.log(
      `  minute ${minute - minutes[0]![0]}: ${describe(some)}${disturbed.has(minute) ? '; disturbed' : ''}`
    )
  const calm = minutes.flatMap(([minute, some]) => (disturbed.has(minute) ? [] : [some]))
  console.log(`  ${backups.length} backups. In ${calm.length} calm minutes: ${describe(calm.flat())}`)
  // A few stalls of the machine can decide both percentiles, and so hide what backups cost.
  console.log(`  p99 ratio in the median minute: ${quantile(calm.map(ratioOf), 0.5).toFixed(2)}`)
  run.atLeast('backups in the logs', backups.length, calm.length)
  run.atMost('p99 ratio', ratioOf(calm.flat()), 1.5)
}

async function checkNothingInClear(run: Run, seaweed: SeaweedFs): Promise<void> {
  const inClear = new Set<string>()
  for (const text of SECRETS) for (const url of await seaweed.objectsWith(DESTINATION, text)) inClear.add(url)
  const { length } = await seaweed.list(DESTINATION)
  run.atMost(`objects with a payload or an account in clear, of ${length}`, inClear.size, 0)
}

async function checkTampering(run: Run, seaweed: SeaweedFs, restored: ClusterProcesses): Promise<void> {
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY }
  const client = new S3Client({
    endpoint: seaweed.env.AWS_ENDPOINT_URL!,
    credentials,
    region: 'us-east-1',
    forcePathStyle: true
  })
  const get = async (Key: string) =>
    Buffer.from(
      await (await client.send(new GetObjectCommand({ Bucket: BUCKET, Key }))).Body!.transformToByteArray()
    )
  const put = (Key: string, Body: Buffer) => client.send(new PutObjectCommand({ Bucket: BUCKET, Key, Body }))
  const command = (...args: string[]) => runMyelin(['backup', ...args], restored.directory('a'))
  const list = async () =>
    (JSON.parse((await command('list', DESTINATION, '-o', 'json')).output) as BackupList).backups
  // The disaster may have interrupted backups. No restore reads their objects, so nothing would notice a change to them.
  const incomplete = async () =>
    (await list()).flatMap(({ folder, state }) => (state === 'incomplete' ? folder : []))
  for (const folder of await incomplete()) {
    console.log(`  ${folder} is incomplete`)
    // One deletion may clean up several.
    if (!(await incomplete()).includes(folder)) continue
    const { exitCode, errors } = await command('delete', folder, '--yes')
    if (exitCode !== 0) throw new Error(errors)
  }
  const backups = await list()
  const keys = (await seaweed.list(DESTINATION)).map(url => url.slice(`s3://${BUCKET}/`.length))
  // A backup that fails without any change would make every change look noticed.
  const intact: BackupEntry[] = []
  for (const backup of backups) {
    const { exitCode, errors } = await command('verify', backup.folder)
    if (exitCode === 0) intact.push(backup)
    else console.log(`  ${backup.folder} (${backup.state}): ${errors.trim()}`)
  }
  run.atMost(`backups that fail verification, of ${backups.length}`, backups.length - intact.length, 0)
  const findCorrupt = async (key: string) => {
    // Start with the backup whose name is part of the object's, if there is one.
    const isNear = ({ folder }: { folder: string }) => Number(key.includes(folder.split('/').at(-1)!))
    for (const { folder } of intact.toSorted((a, b) => isNear(b) - isNear(a)))
      if ((await command('verify', folder)).exitCode === 1) return 1
    return 0
  }
  let noticed = 0
  for (let i = 0; i < TAMPERED_OBJECTS; i++) {
    const key = keys[randomInt(keys.length)]!
    const content = await get(key)
    const changed = Buffer.from(content)
    changed[randomInt(changed.length)]! ^= 1
    await put(key, changed)
    noticed += await findCorrupt(key)
    await put(key, content)
  }
  run.atLeast('changes to random objects that were noticed', noticed, TAMPERED_OBJECTS)
  client.destroy()
}

async function checkRestore(
  run: Run,
  cluster: ClusterProcesses,
  appends: readonly Append[],
  destroyedAtMs: number
): Promise<void> {
  const identity = ['name=a', 'hostname=localhost', `internal-port=${(await cluster.ports('a')).internal}`]
  const args = [
    'backup',
    'restore',
    DESTINATION,
    '--latest',
    ...identity.map(text => `--axoniq.axonserver.${text}`)
  ]
  const { exitCode, errors } = await runMyelin(args, cluster.directory('a'))
  if (exitCode !== 0) throw new Error(errors)
  await cluster.form(NODES)
  const client = await connectTo(cluster)
  const head = await client.events.head()
  const found = new Set<number>()
  let wrong = 0
  for await (const { aggregate, data } of client.events.stream({ from: 0 })) {
    const n = Number(aggregate!.id.slice('member-'.length))
    const { email, note } = data as { email: unknown; note: unknown }
    const isRight =
      (email === `member-${n}@plaintext.example`) === (n !== 2) && (note === 'a-note-in-clear') === (n !== 1)
    if (!isRight || found.has(n)) wrong++
    if (found.add(n).size + wrong >= head) break
  }
  const first = {
    type: 'Joined',
    data: {},
    aggregate: { type: 'Member', id: `member-${found.size >> 1}`, sequence: 0 }
  }
  if (await client.events.append([first]).then(Boolean, () => false)) wrong++
  await client.events.append([{ ...first, aggregate: { ...first.aggregate, id: 'newcomer' } }])
  await client.close()
  run.atMost(`events that are doubled, unreadable, not erased or not indexed, of ${head}`, wrong, 0)
  const lostFromMs = appends.reduce(
    (earliest, { acknowledgedAtMs = earliest }, n) =>
      found.has(n) ? earliest : Math.min(earliest, acknowledgedAtMs),
    destroyedAtMs
  )
  run.atMost('seconds of acknowledged events that were lost', (destroyedAtMs - lostFromMs) / 1000, 120)
}
