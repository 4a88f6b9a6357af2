import { writeFileSync } from 'node:fs'
import type { RequestListener } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import { runMyelin } from '../../../support/command-line.js'
import { listen } from '../../../support/http-servers.js'
import { inheritedEnvironment, ServerProcess } from '../../../support/server-process.js'
import { testDirectory } from '../../../support/test-directory.js'

const DESTINATION = 's3://backups/shop'
const KEY_ID = 'alias/backups'
/** Resolves every name to the loopback address, as a provider's wildcard record would. */
const WILDCARD_DNS = `const dns = require('node:dns'), { lookup } = dns
dns.lookup = (name, ...rest) => lookup(name.endsWith('.test') ? '127.0.0.1' : name, ...rest)`

/** An S3 service that accepts one addressing style, and only uploads that ask for `KEY_ID`. */
class StrictService {
  style = 'virtual'
  readonly #objects = new Map<string, Buffer>()

  readonly handle: RequestListener = async (request, response) => {
    const { method, headers } = request
    const body = await buffer(request)
    const fail = (status: number, code: string) =>
      response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
    const isVirtual = headers.host!.startsWith('backups.')
    if (isVirtual !== (this.style === 'virtual')) return fail(403, 'WrongAddressingStyle')
    const { pathname, searchParams } = new URL(request.url!, 'http://s3.test')
    const key = decodeURIComponent(pathname).slice((isVirtual ? '/' : '/backups/').length)
    if (searchParams.has('list-type')) return response.end(this.#list(searchParams.get('prefix')!))
    if (method === 'GET')
      return this.#objects.has(key) ? response.end(this.#objects.get(key)) : fail(404, 'NoSuchKey')
    if (method === 'DELETE') this.#objects.delete(key)
    else if (
      headers['x-amz-server-side-encryption'] === 'aws:kms' &&
      headers['x-amz-server-side-encryption-aws-kms-key-id'] === KEY_ID
    )
      this.#objects.set(key, body)
    else return fail(403, 'AccessDenied')
    return response.end()
  }

  #list(prefix: string): string {
    const entries = [...this.#objects]
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, { length }]) => {
        const end = key.indexOf('/', prefix.length)
        return end < 0
          ? `<Contents><Key>${key}</Key><Size>${length}</Size></Contents>`
          : `<CommonPrefixes><Prefix>${key.slice(0, end + 1)}</Prefix></CommonPrefixes>`
      })
    return `<ListBucketResult><IsTruncated>false</IsTruncated>${[...new Set(entries)].join('')}</ListBucketResult>`
  }
}

t.test('a provider that demands an addressing style and server-side encryption', async t => {
  const service = new StrictService()
  const root = testDirectory(t, { 'dns.cjs': WILDCARD_DNS, plain: {}, encrypting: {}, restored: {} })
  Object.assign(inheritedEnvironment, {
    AWS_ENDPOINT_URL: (await listen(t, service.handle)).replace('127.0.0.1', 's3.test'),
    AWS_ACCESS_KEY_ID: 'key',
    AWS_SECRET_ACCESS_KEY: 'secret',
    AWS_CONFIG_FILE: join(root, 'profile'),
    MYELIN_BACKUP_KEY: 'a-backup-key-of-at-least-32-characters',
    NO_PROXY: '*',
    no_proxy: '*',
    NODE_OPTIONS: `--require ${join(root, 'dns.cjs')}`
  })
  const backup = (directory: string, ...args: string[]) =>
    runMyelin(['backup', ...args], join(root, directory))
  const createOn = async (name: string, properties: Record<string, string>) => {
    const server = await ServerProcess.start({
      directory: join(root, name),
      properties: { 'myelin.s3.addressing-style': 'virtual', ...properties }
    })
    return backup(name, 'create', DESTINATION).finally(() => server.stop('SIGKILL'))
  }

  t.match(await createOn('plain', {}), { errors: /403 AccessDenied.*myelin.s3.server-side-encryption/ })
  t.match(await createOn('encrypting', { 'myelin.s3.kms-key-id': KEY_ID }), { exitCode: 0 })

  const verify = (directory = 'restored') => backup(directory, 'verify', DESTINATION, '--latest')
  t.match(await verify(), { errors: /403 WrongAddressingStyle.*myelin.s3.addressing-style/ })
  inheritedEnvironment.MYELIN_S3_ADDRESSING_STYLE = 'virtual'
  t.match(await verify(), { exitCode: 0 }, 'takes the style from the environment')
  t.match(await backup('restored', 'list', DESTINATION), { output: /current/ })
  delete inheritedEnvironment.MYELIN_S3_ADDRESSING_STYLE
  t.match(
    await backup('restored', 'restore', DESTINATION, '--latest', '--myelin.s3.addressing-style=virtual'),
    { output: /The node is restored/ },
    'or from an argument'
  )
  writeFileSync(join(root, 'profile'), '[default]\ns3 =\n  addressing_style = virtual\n')
  t.match(await verify(), { exitCode: 0 }, 'or from the profile')
  service.style = 'path'
  writeFileSync(join(root, 'restored', 'axonserver.properties'), 'myelin.s3.addressing-style=path')
  t.match(await verify(), { exitCode: 0 }, 'which the property overrides')

  const contradiction = ['--myelin.s3.server-side-encryption=AES256', `--myelin.s3.kms-key-id=${KEY_ID}`]
  const { exitCode, output, errors } = await runMyelin(['config', 'check', ...contradiction], root)
  t.match([exitCode, output + errors], [1, /kms-key-id cannot be used with/])
})
