import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
  paginateListObjectsV2,
  S3Client
} from '@aws-sdk/client-s3'
import { freePorts } from './free-ports.js'
import { killOnExit } from './process-guard.js'
import { until } from './until.js'

export const BUCKET = 'backups'
export const ACCESS_KEY = 'test-access-key'
export const SECRET_KEY = 'test-secret-key'

export interface SeaweedFs {
  /** The port of the S3 API. */
  readonly port: number
  /** The variables with which a node reaches it. */
  readonly env: Readonly<Record<string, string>>
  /** Returns the URLs of all objects under a URL. */
  list(url: string): Promise<string[]>
  /** Returns the URLs of the objects under a URL that have a text in their name or content. */
  objectsWith(url: string, text: string): Promise<string[]>
  delete(url: string): Promise<void>
  stop(): Promise<void>
}

/** Starts an S3-compatible server that checks signatures, and has the bucket `BUCKET`. Needs the program `weed`. */
export async function startSeaweedFs(host = '127.0.0.1'): Promise<SeaweedFs> {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-seaweedfs-'))
  const identity = {
    name: 'test',
    credentials: [{ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }],
    actions: ['Admin']
  }
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }))
  const ports = await freePorts(8)
  const args = [
    ...['s3', 'master', 'volume', 'filer'].flatMap((service, i) => [
      `-${service}.port=${ports[2 * i]}`,
      `-${service}.port.grpc=${ports[2 * i + 1]}`
    ]),
    ...['-dir=.', `-ip=${host}`, '-volume.max=100', '-master.telemetry=false', '-master.peers=none'],
    ...[
      '-s3',
      '-s3.config=s3.json',
      '-s3.port.iceberg=0',
      '-s3.localSocket=s3.sock',
      '-filer.localSocket=filer.sock'
    ]
  ]
  const child = spawn('weed', ['-logtostderr', 'server', ...args], {
    cwd: directory,
    stdio: 'ignore',
    detached: true
  })
  killOnExit(child)
  const exited = once(child, 'exit')
  const endpoint = `http://${host}:${ports[0]}`
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY }
  const client = new S3Client({ endpoint, credentials, region: 'us-east-1', forcePathStyle: true })
  const stop = async () => {
    client.destroy()
    child.kill('SIGKILL')
    await exited
    rmSync(directory, { recursive: true })
    for (const [i, service] of ['s3', 'master', 'volume', 'filer'].entries())
      rmSync(`/tmp/seaweedfs-${service}-grpc-${ports[2 * i + 1]}.sock`, { force: true })
  }
  try {
    await until('SeaweedFS stores objects', async () => {
      await client.send(new CreateBucketCommand({ Bucket: BUCKET })).catch(() => {})
      return client
        .send(new PutObjectCommand({ Bucket: BUCKET, Key: 'ready', Body: 'yes' }))
        .then(Boolean, () => false)
    })
  } catch (error) {
    await stop()
    throw error
  }
  const env = { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: ACCESS_KEY, AWS_SECRET_ACCESS_KEY: SECRET_KEY }
  return { port: ports[0]!, env, stop, ...objectAccess(client) }
}

function objectAccess(client: S3Client): Pick<SeaweedFs, 'list' | 'objectsWith' | 'delete'> {
  const root = `s3://${BUCKET}/`
  const objectAt = (url: string) => ({ Bucket: BUCKET, Key: url.slice(root.length) })
  const list = async (url: string) => {
    const pages = paginateListObjectsV2({ client }, { Bucket: BUCKET, Prefix: `${objectAt(url).Key}/` })
    return (await Array.fromAsync(pages)).flatMap(({ Contents = [] }) =>
      Contents.map(({ Key }) => root + Key)
    )
  }
  return {
    list,
    async objectsWith(url, text) {
      const found: string[] = []
      for (const object of await list(url)) {
        const { Body } = await client.send(new GetObjectCommand(objectAt(object)))
        if (Buffer.from(await Body!.transformToByteArray()).includes(text) || object.includes(text))
          found.push(object)
      }
      return found
    },
    async delete(url) {
      await client.send(new DeleteObjectCommand(objectAt(url)))
    }
  }
}
