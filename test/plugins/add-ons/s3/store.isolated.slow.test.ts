import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { join } from 'node:path'
import { mock } from 'node:test'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { createClient } from '../../../../plugins/add-ons/s3/client.js'
import type { S3Limits } from '../../../../plugins/add-ons/s3/s3-requests.js'
import { S3Store } from '../../../../plugins/add-ons/s3/s3-store.js'
import { collect } from '../../../client/support/helpers.js'
import { TestAuthority } from '../../../support/certificates.js'
import { missingProgram } from '../../../support/client-checks.js'
import { listen } from '../../../support/http-servers.js'
import { ACCESS_KEY, BUCKET, SECRET_KEY, startSeaweedFs } from '../../../support/seaweedfs.js'
import { shippedServer } from '../../../support/shipped-server.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { ForwardProxy } from '../../../wire/proxy/forward-proxy.js'
import { FaultProxy, s3Error } from './fault-proxy.js'

const WORKER = new URL('../dist/bundle/plugins/add-ons/s3/worker-main.js', pathToFileURL(shippedServer()))
const ROOT = `s3://${BUCKET}`
const OBJECT = `${ROOT}/object`
const CONTENT = randomBytes(300_000)
const { signal } = new AbortController()

t.test('the S3 store', { skip: missingProgram('weed') ?? false }, async t => {
  const seaweed = await startSeaweedFs()
  t.teardown(() => seaweed.stop())
  const proxy = await FaultProxy.start(t, seaweed.port)
  const directory = testDirectory(t)
  const endpoint = { AWS_ENDPOINT_URL: `http://localhost:${proxy.port}` }
  const keys = { ...seaweed.env, ...endpoint }
  /** The worker copies the environment at the first call. */
  const open = (env: Record<string, string> = keys, limits: Partial<S3Limits> = {}) => {
    for (const name of Object.keys(process.env)) if (/^AWS_|_PROXY$/i.test(name)) delete process.env[name]
    Object.assign(process.env, { HOME: directory, AWS_EC2_METADATA_DISABLED: 'true' }, env)
    return new S3Store(
      WORKER,
      {},
      {
        attemptsMax: 5,
        firstRetryMs: 1,
        silenceMs: 60_000,
        attemptMs: 60_000,
        ...limits
      }
    )
  }
  const isReadBy = async (store: S3Store) => CONTENT.equals((await store.get(OBJECT, 1e6, signal))!)
  const fileWith = (name: string, content: string) => {
    writeFileSync(join(directory, name), content)
    return join(directory, name)
  }
  const store = open()

  await t.test('retries what is cut, throttled or corrupted', async t => {
    proxy.inject(s3Error(503, 'SlowDown'), 'cut', 'corrupt', 'delay')
    await store.put(OBJECT, CONTENT, signal)
    t.equal(proxy.requests.length, 4)
    proxy.inject('cut', s3Error(429, 'TooManyRequests'), { status: 502, body: '<html><p>Bad gateway' })
    t.ok(await isReadBy(store))
    t.ok(CONTENT.subarray(0, 64).equals((await store.get(OBJECT, 64, signal))!))
  })

  await t.test('tells a missing object from a missing bucket', async t => {
    t.equal(await store.get(`${ROOT}/none`, 1, signal), undefined)
    await store.delete(`${ROOT}/none`, signal)
    await t.rejects(collect(store.list('s3://no-bucket/', signal)), /404 NoSuchBucket/)
  })

  await t.test('lists all pages, and refuses a partial listing', async t => {
    for (let i = 0; i < 1001; i += 13)
      await Promise.all(
        Array.from({ length: 13 }, (_, j) => store.put(`${ROOT}/a=b/${i + j}`, Buffer.of(1), signal))
      )
    await store.put(`${ROOT}/a=b/down/object`, Buffer.of(1), signal)
    proxy.inject('delay', 'cut')
    const entries = await collect(store.list(`${ROOT}/a=b/`, signal))
    t.equal(entries.length, 1002)
    t.strictSame([entries[0], entries.at(-1)], [{ name: '0', bytes: 1 }, { name: 'down' }])
    proxy.inject({ status: 200, body: '' })
    await t.rejects(collect(store.list(`${ROOT}/a=b/`, signal)), /incomplete listing/)
  })

  await t.test('gives up on a full, silent or slow server, and when it is cancelled', async t => {
    proxy.inject()
    proxy.fault = () => s3Error(507, 'StorageFull')
    await t.rejects(store.put(OBJECT, CONTENT, signal), /507 StorageFull.*free space/)
    t.equal(proxy.requests.length, 5)
    proxy.fault = () => 'hang'
    const cancelled = new AbortController()
    const call = store.get(OBJECT, 1, cancelled.signal)
    await until('the request has arrived', () => proxy.requests.length === 6)
    cancelled.abort(new Error('shutting down'))
    await t.rejects(call, /shutting down/)
    await t.rejects(isReadBy(open(keys, { silenceMs: 50, attemptMs: 1e9 })), /too slow/)
    proxy.fault = () => 'trickle'
    await t.rejects(isReadBy(open(keys, { attemptMs: 200 })), /too slow/)
  })

  await t.test('does not retry a refusal, and never quotes credentials', async t => {
    const failure = (store: S3Store) => isReadBy(store).catch(String)
    proxy.inject(s3Error(403, 'InvalidAccessKeyId', `${ACCESS_KEY} is unknown`))
    const failures = [
      await failure(store),
      await failure(open({ ...keys, AWS_SECRET_ACCESS_KEY: `${SECRET_KEY}!` })),
      await failure(
        open({
          ...endpoint,
          AWS_CONFIG_FILE: fileWith('failing', `[default]\ncredential_process = /bin/false ${SECRET_KEY}`)
        })
      )
    ]
    t.match(failures, [/403 InvalidAccessKeyId/, /403 SignatureDoesNotMatch/, /no AWS credentials/])
    t.notMatch(failures.join(), new RegExp(`${ACCESS_KEY}|${SECRET_KEY}`))
  })

  await t.test('takes credentials from a profile, a web identity and an instance role', async t => {
    const profile = `[profile mine]\naws_access_key_id=${ACCESS_KEY}\naws_secret_access_key=${SECRET_KEY}\nendpoint_url=${endpoint.AWS_ENDPOINT_URL}`
    t.ok(await isReadBy(open({ AWS_PROFILE: 'mine', AWS_CONFIG_FILE: fileWith('config', profile) })))
    const credentials = {
      AccessKeyId: ACCESS_KEY,
      SecretAccessKey: SECRET_KEY,
      Token: '',
      Expiration: '2100-01-01T00:00:00Z'
    }
    const element = (name: string, content: string) => `<${name}>${content}</${name}>`
    const xml = element(
      'Credentials',
      Object.entries(credentials)
        .map(entry => element(...entry))
        .join('')
    )
    const issuer = await listen(t, ({ method, url }, response) => {
      if (method === 'POST')
        response.end(
          element('AssumeRoleWithWebIdentityResponse', element('AssumeRoleWithWebIdentityResult', xml))
        )
      else response.end(url!.endsWith('/role') ? JSON.stringify(credentials) : 'role')
    })
    const identity = {
      AWS_ROLE_ARN: 'arn:aws:iam::1:role/myelin',
      AWS_WEB_IDENTITY_TOKEN_FILE: fileWith('token', 'jwt')
    }
    t.ok(await isReadBy(open({ ...endpoint, ...identity, AWS_ENDPOINT_URL_STS: issuer })))
    t.ok(
      await isReadBy(
        open({ ...endpoint, AWS_EC2_METADATA_DISABLED: 'false', AWS_EC2_METADATA_SERVICE_ENDPOINT: issuer })
      )
    )
  })

  await t.test(
    'keeps its worker between backups, and reads the credentials again after a refusal',
    async t => {
      const fileWithSecret = (secret: string) =>
        fileWith('credentials', `[default]\naws_access_key_id=${ACCESS_KEY}\naws_secret_access_key=${secret}`)
      const store = open({ ...endpoint, AWS_SHARED_CREDENTIALS_FILE: fileWithSecret('revoked') })
      await t.rejects(isReadBy(store), /403 SignatureDoesNotMatch/)
      fileWithSecret(SECRET_KEY)
      mock.timers.enable({ apis: ['setTimeout'] })
      t.teardown(() => mock.timers.reset())
      t.ok(await isReadBy(store))
      // Only a new worker notices this.
      fileWithSecret('revoked')
      mock.timers.tick(60_000)
      t.ok(await isReadBy(store), 'a minute later')
      mock.timers.tick(120_000)
      await t.rejects(isReadBy(store), /403 SignatureDoesNotMatch/, 'but not two minutes later')
    }
  )

  await t.test('takes the region from either variable, or uses a default', async t => {
    const echo = await listen(t, ({ headers }, response) => response.end(headers.authorization))
    const signatureWith = async (env: Record<string, string>) => {
      const store = open({ ...keys, AWS_ENDPOINT_URL: echo, ...env })
      return new TextDecoder().decode(await store.get(OBJECT, 1000, signal))
    }
    const metadata = await listen(t, (_, response) => response.end('ap-south-1'))
    const onEc2 = { AWS_EC2_METADATA_DISABLED: '', AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata }
    t.match(await signatureWith(onEc2), '/us-east-1/s3/', 'EC2 is not asked about another server')
    open({ ...keys, ...onEc2, AWS_ENDPOINT_URL: 'https://s3-fips.ap-south-1.amazonaws.com' })
    t.equal(await (await createClient(60_000)).config.region(), 'ap-south-1', "but about Amazon's own")
    t.match(await signatureWith({ AWS_DEFAULT_REGION: 'eu-west-1' }), '/eu-west-1/s3/')
    t.match(
      await signatureWith({ AWS_DEFAULT_REGION: 'eu-west-1', AWS_REGION: 'eu-west-2' }),
      '/eu-west-2/s3/'
    )
  })

  await t.test('uses a private CA and a proxy', async t => {
    const authority = new TestAuthority(directory)
    const { certificate: cert, key } = authority.issue({ hosts: ['s3.test'] })
    const { port } = await FaultProxy.start(t, seaweed.port, createServer({ cert, key }))
    const forward = await ForwardProxy.start(t)
    const env = { ...keys, AWS_ENDPOINT_URL: `https://s3.test:${port}`, HTTPS_PROXY: forward.url() }
    await t.rejects(isReadBy(open(env)), /certificate.*AWS_CA_BUNDLE/)
    await t.rejects(isReadBy(open({ ...env, AWS_CA_BUNDLE: '/no/such.pem' })), /ENOENT.*such.pem/)
    await t.rejects(isReadBy(open({ ...env, HTTPS_PROXY: forward.url('wrong') })), /407/)
    t.ok(await isReadBy(open({ ...env, AWS_CA_BUNDLE: authority.file })))
    t.ok(
      await isReadBy(
        open({ ...keys, AWS_ENDPOINT_URL: `http://s3.test:${proxy.port}`, HTTP_PROXY: forward.url() })
      )
    )
  })
})
