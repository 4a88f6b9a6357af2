import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { addAbortSignal, type Readable } from 'node:stream'
import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  NoSuchKey,
  PutObjectCommand,
  type S3Client,
  type ServerSideEncryption
} from '@aws-sdk/client-s3'
import { BufferCollector, sleep, systemClock } from '../../../src/kernel/index.js'
import type { ObjectEntry } from '../../../src/storage/index.js'
import { classify } from './failures.js'
import type { S3Options } from './properties.js'

export interface S3Limits {
  readonly attemptsMax: number
  /** The delay doubles with each further retry. */
  readonly firstRetryMs: number
  /** An attempt fails if its connection is silent for this long. */
  readonly silenceMs: number
  /** An attempt fails after this long, even if it is making progress. */
  readonly attemptMs: number
}

/** The S3 calls behind `ObjectStore`, with retries and deadlines. */
export class S3Requests {
  readonly #collector = new BufferCollector()

  constructor(
    private readonly client: S3Client,
    private readonly options: S3Options,
    private readonly limits: S3Limits
  ) {}

  get({ url, bytesMax }: { url: string; bytesMax: number }, signal: AbortSignal) {
    return this.#retry(signal, async (abortSignal): Promise<Uint8Array | undefined> => {
      const response = await this.client
        .send(new GetObjectCommand(locate(url)), { abortSignal })
        .catch(ignoreMissing)
      if (response === undefined) return undefined
      const content = Buffer.allocUnsafeSlow(Math.min(bytesMax, response.ContentLength ?? bytesMax))
      let length = 0
      for await (const chunk of addAbortSignal(abortSignal, response.Body as Readable)) {
        const copied = (chunk as Buffer).copy(content, length)
        length += copied
        // Both the socket and the HTTP parser have allocated a buffer for it.
        this.#collector.count(2 * chunk.length)
        if (copied < chunk.length) break
      }
      return content.subarray(0, length)
    })
  }

  async put({ url, content }: { url: string; content: Uint8Array }, signal: AbortSignal): Promise<void> {
    const md5 = createHash('md5').update(content).digest('base64')
    const command = new PutObjectCommand({
      ...locate(url),
      Body: content,
      ContentMD5: md5,
      ServerSideEncryption: this.options.encryption as ServerSideEncryption | undefined,
      SSEKMSKeyId: this.options.kmsKeyId
    })
    // The signature covers Content-MD5. A second hash of the content would double the CPU time.
    command.middlewareStack.add(
      next => args => {
        const { headers } = args.request as { headers: Record<string, string> }
        headers['x-amz-content-sha256'] = 'UNSIGNED-PAYLOAD'
        return next(args)
      },
      { step: 'build' }
    )
    await this.#retry(signal, abortSignal => this.client.send(command, { abortSignal }), { isUpload: true })
  }

  async delete({ url }: { url: string }, signal: AbortSignal): Promise<void> {
    const command = new DeleteObjectCommand(locate(url))
    // Amazon reports success for a missing object, but not all other servers do.
    await this.#retry(signal, abortSignal => this.client.send(command, { abortSignal }).catch(ignoreMissing))
  }

  /** Returns one page of up to 1,000 entries, and the cursor of the next page if there is one. */
  async list(
    { url, cursor }: { url: string; cursor: string | undefined },
    signal: AbortSignal
  ): Promise<{ entries: ObjectEntry[]; cursor: string | undefined }> {
    const { Bucket, Key: Prefix } = locate(url)
    const command = new ListObjectsV2Command({ Bucket, Prefix, Delimiter: '/', ContinuationToken: cursor })
    const page = await this.#retry(signal, abortSignal => this.client.send(command, { abortSignal }))
    // Pruning would take a partial listing for proof that the other backups are gone.
    if (page.IsTruncated !== false && [undefined, '', cursor].includes(page.NextContinuationToken))
      throw new Error('the server sent an incomplete listing. Check that it supports ListObjectsV2')
    const { Contents = [], CommonPrefixes = [] } = page
    const entries = [
      ...Contents.map(({ Key, Size }) => ({ name: Key!.slice(Prefix.length), bytes: Size! })),
      ...CommonPrefixes.map(common => ({ name: common.Prefix!.slice(Prefix.length, -1) }))
    ]
    return {
      // Consoles create an object with an empty name for each folder.
      entries: entries.filter(({ name }) => name !== ''),
      cursor: page.IsTruncated === false ? undefined : page.NextContinuationToken
    }
  }

  async #retry<T>(
    signal: AbortSignal,
    attempt: (signal: AbortSignal) => Promise<T>,
    { isUpload = false } = {}
  ): Promise<T> {
    const { attemptsMax, firstRetryMs, attemptMs } = this.limits
    for (let attempts = 1; ; attempts++) {
      const deadline = AbortSignal.timeout(attemptMs)
      const ended = AbortSignal.any([signal, deadline])
      try {
        // The SDK ignores the signal while it obtains credentials.
        return await Promise.race([
          attempt(ended),
          once(ended, 'abort').then(() => Promise.reject(ended.reason))
        ])
      } catch (error) {
        const { reason, isTransient } = classify(deadline.aborted ? deadline.reason : error, isUpload)
        if (!isTransient || attempts === attemptsMax) throw new Error(reason)
      }
      await sleep(systemClock, firstRetryMs * 2 ** (attempts - 1), signal)
    }
  }
}

function ignoreMissing(error: unknown): undefined {
  if (!(error instanceof NoSuchKey)) throw error
}

function locate(url: string): { Bucket: string; Key: string } {
  const [Bucket, ...path] = url.slice('s3://'.length).split('/')
  return { Bucket: Bucket!, Key: path.join('/') }
}
