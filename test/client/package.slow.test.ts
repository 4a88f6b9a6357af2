import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import * as sources from '../../src/client/index.js'
import { run } from '../support/client-checks.js'
import { DemoProcess } from '../support/demo-process.js'
import { createPackedProject } from '../support/packed-project.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { Walkthrough } from '../support/walkthrough.js'
import { addDcbContext } from './support/servers.js'

t.test('the packed package', { timeout: 300_000 }, async t => {
  const server = await ServerProcess.start({})
  const directory = await createPackedProject({ libraries: ['zod'] })
  t.teardown(async () => {
    await server.remove()
    rmSync(directory, { recursive: true })
  })
  const bundle = join(directory, 'node_modules/myelin-client/dist/client.cjs')
  const env = { PATH: `${join(directory, 'node_modules/.bin')}:${process.env.PATH}`, SERVER: server.address }
  const shell = (command: string) =>
    run(['bash', '-c', command], { cwd: directory, env, deadlineMs: 120_000 })

  await t.test('the client is one file that needs only two libraries', async t => {
    const text = readFileSync(bundle, 'utf8')
    const unique = (pattern: RegExp) =>
      [...new Set(Array.from(text.matchAll(pattern), match => match[1]!))].sort()
    const imports = unique(/\b(?:from |import ?\(?|require\()"([^"]+)"/g).filter(
      name => !name.startsWith('node:')
    )
    t.strictSame(imports, ['@bufbuild/protobuf/wire', '@grpc/grpc-js'])
  })

  await t.test('an uncaught error shows readable code, and with source maps the sources', async t => {
    writeFileSync(
      join(directory, 'uncaught.mjs'),
      "import { defineEvent } from 'myelin-client'\ndefineEvent('')"
    )
    const { output: plain } = await shell('node uncaught.mjs')
    t.match(plain, /^ +return new TypeError\(`\$\{name\} must be .*`\);$/m)
    const { output: mapped } = await shell('node --enable-source-maps uncaught.mjs')
    const [, line] =
      /at defineEvent \(.*myelin-client\/src\/client\/model\/event\.ts:(\d+):/.exec(mapped) ?? []
    const source = readFileSync(join(repository, 'src/client/model/event.ts'), 'utf8').split('\n')
    t.equal(source[Number(line) - 1], "  checkName('type', type)")
  })

  await t.test('the demo runs, and comes with its source code', async t => {
    const demo = await DemoProcess.start(join(directory, 'node_modules/myelin/bin/myelin.cjs'), {
      cwd: directory
    })
    t.match(
      readFileSync(join(/Sample code +(.+)/.exec(demo.output)![1]!, 'index.ts'), 'utf8'),
      'myelin-client'
    )
    t.equal(await demo.stop('SIGHUP'), 129)
    t.notOk(existsSync(demo.directory), 'closing the terminal removes its directory')
  })

  await t.test('instanceof works across copies of the package', async t => {
    const packed = (await import(pathToFileURL(bundle).href)) as typeof sources
    const error = new packed.ConflictError('from another copy')
    class Special extends sources.ConflictError {}
    t.not(packed.ConflictError, sources.ConflictError)
    t.ok(error instanceof sources.ConflictError && error instanceof sources.MyelinError)
    t.notOk([sources.OutcomeUnknownError, Special].some(type => error instanceof type))
    t.notOk(new packed.MyelinError('AXONIQ-2000', '') instanceof sources.ConflictError)
  })

  await t.test('the documented examples compile, and print what their comments say', async t => {
    const pages = [
      { context: 'bank', path: 'docs/reference/client.md', first: ['The context has 0 events'] },
      { context: 'accounts', path: 'docs/reference/client-model.md', first: [] },
      { context: 'clinic', path: 'docs/how-to/forget-a-person.md', first: [] },
      { context: 'shop', path: 'README.md', first: [] }
    ]
    const output: string[] = []
    for (const { context, path, first } of pages) {
      await addDcbContext(server, context)
      const blocks = readFileSync(join(repository, path), 'utf8').matchAll(/^```ts\n(.*?)^```$/gms)
      const program = Array.from(blocks, match => match[1]).join('\n')
      writeFileSync(join(directory, `${context}.ts`), program.replace('localhost:8124', server.address))
      output.push(
        ...first,
        ...Array.from(program.matchAll(/console\.log\(.* \/\/ (.*)/g), match => match[1]!)
      )
    }
    cpSync(join(repository, 'test/client/support/type-errors.txt'), join(directory, 'type-errors.ts'))
    // The tutorial for a plugin checks the declaration files themselves.
    const compile = 'tsc --strict --skipLibCheck --module nodenext --target es2022 --types node *.ts'
    const command = [compile, ...pages.map(({ context }) => `node ${context}.js`)].join(' && ')
    t.strictSame(await shell(command), { code: 0, output: `${output.join('\n')}\n` })
  })

  await t.test('the examples of middleware compile, and print what their comments say', async t => {
    const page = readFileSync(join(repository, 'docs/reference/client-middleware.md'), 'utf8')
    const program = Array.from(page.matchAll(/^```ts\n(.*?)^```$/gms), match => match[1]).join('\n')
    writeFileSync(join(directory, 'middleware.ts'), program)
    const compile = 'tsc --strict --skipLibCheck --module nodenext --types node middleware.ts'
    const output = Array.from(program.matchAll(/ \/\/ (.*\n)/g), match => match[1]).join('')
    t.strictSame(await shell(`${compile} && node middleware.js`), { code: 0, output })
  })

  await t.test('the tutorial for a plugin works as shown', async t => {
    let httpPort = 0
    const page = new Walkthrough('tutorials/first-plugin.md', {
      directory,
      env,
      localise: text => text.replaceAll('8024', `${httpPort}`)
    })
    await page.runUntil('npm install')
    await page.runUntil('myelin start')
    const node = await ServerProcess.start({
      directory,
      checkout: join(directory, 'node_modules/myelin'),
      properties: { 'myelin.plugins': '+./privacy.js' }
    })
    t.teardown(() => node.stop())
    httpPort = node.httpPort
    await t.resolves(page.finish())
  })

  await t.test('installing a plugin asks the registry for nothing', async t => {
    const asked: unknown[] = []
    const registry = createServer((request, response) => {
      asked.push(request.url)
      response.writeHead(404).end()
    })
    await once(registry.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void registry.close())
    const documented = /```json\n(\{\n {2}"name": "@acme\/moon".*?)```/s.exec(
      readFileSync(join(repository, 'docs/plugins.md'), 'utf8')
    )![1]!
    mkdirSync(join(directory, 'moon'))
    writeFileSync(
      join(directory, 'moon/package.json'),
      JSON.stringify({ version: '1.0.0', ...JSON.parse(documented) })
    )
    const options = `--silent --no-audit --no-update-notifier --no-proxy --noproxy=127.0.0.1 --registry=http://127.0.0.1:${(registry.address() as AddressInfo).port}`
    const packages = [
      '../moon',
      ...['greeter', 'file-store'].map(name => join(repository, 'examples', name))
    ].join(' ')
    const result = await shell(
      `mkdir node && cd node && echo {} > package.json && npm pack ${options} ${packages} && npm install ${options} ./*.tgz`
    )
    t.same([result.code, asked], [0, []])
  })
})
