import { homedir } from 'node:os'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { createClient } from './client.js'
import type { S3Options } from './properties.js'
import { type S3Limits, S3Requests } from './s3-requests.js'

export interface WorkerData {
  readonly options: S3Options
  readonly limits: S3Limits
}

export interface WorkerCall {
  readonly method: keyof S3Requests
  readonly request: unknown
  /** Takes one `WorkerReply`. */
  readonly port: MessagePort
}

export type WorkerReply = { readonly result: unknown } | { readonly error: string }

try {
  homedir()
} catch {
  // A container may run as a user without a home, where the SDK would fail in its search for profiles.
  process.env.HOME = '/'
}

const { options, limits } = workerData as WorkerData
const requests = new S3Requests(
  await createClient(limits.silenceMs, options.addressingStyle),
  options,
  limits
)

parentPort!.on('message', async ({ method, request, port }: WorkerCall) => {
  const cancelled = new AbortController()
  port.on('close', () => cancelled.abort())
  try {
    const result = await requests[method](request as never, cancelled.signal)
    port.postMessage({ result }, result instanceof Uint8Array ? [result.buffer as ArrayBuffer] : [])
  } catch (error) {
    port.postMessage({ error: (error as Error).message })
  }
})
