import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { run, succeed } from '../support/client-checks.js'
import { buildOnce } from '../support/fixture-build.js'
import { createPackedProject, packed } from '../support/packed-project.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'

const sources = join(repository, 'test/client/tools')
const tools = join(repository, 'dist/client-tools')
/** TypeScript 7 is much faster than a project's `tsc`, but lacks the resolution that `--module commonjs` implies in TypeScript 5. */
const nativeTsc = join(repository, 'node_modules/.bin/tsc')
const deadlineMs = 180_000

const APPEND = `connect({ servers: [process.env.SERVER ?? ''] }).then(async client => {
  console.log((await client.events.append([{ type: 'Noted' }])).ids.length)
  await client.close()
})`

async function installTools(): Promise<void> {
  for (const file of ['package.json', 'package-lock.json']) cpSync(join(sources, file), join(tools, file))
  await succeed(['npm', 'ci', '--ignore-scripts', '--prefer-offline', '--no-audit'], {
    cwd: tools,
    deadlineMs
  })
}

t.test('myelin-client works with the tools of an application', async t => {
  const server = await ServerProcess.start()
  t.teardown(() => server.remove())
  await buildOnce({ directory: tools, sources, build: installTools })
  const bare = await createPackedProject({ packages: ['myelin-client'] })
  const full = await createPackedProject({
    libraries: ['zod', '@opentelemetry/api', '@opentelemetry/sdk-trace']
  })
  for (const project of [bare, full]) t.teardown(() => rmSync(project, { recursive: true }))
  cpSync(sources, full, { recursive: true })
  const path = [bare, tools, repository].map(directory => join(directory, 'node_modules/.bin'))
  const env = { PATH: [...path, process.env.PATH].join(':'), SERVER: server.address }

  async function shell(cwd: string, command: string): Promise<string> {
    const { code, output } = await run(['bash', '-c', command], { cwd, env, deadlineMs })
    if (code !== 0) throw new Error(`${command} failed:\n${output}`)
    return output
  }

  await t.test('the package is small and well-formed', async t => {
    const installed = join(bare, 'node_modules/myelin-client')
    const files = readdirSync(installed, { recursive: true, encoding: 'utf8' })
    const bytes = files
      .map(file => statSync(join(installed, file)))
      .reduce((sum, stat) => sum + (stat.isFile() ? stat.size : 0), 0)
    const mapBytes = statSync(join(installed, 'dist/client.cjs.map')).size
    t.ok(bytes - mapBytes < 1_000_000, `${bytes - mapBytes} bytes without the source map`)
    t.ok(mapBytes < 700_000, `${mapBytes} bytes of source map`)
    t.ok(files.includes('LICENSE'))
    for (const linter of ['publint run --strict', 'attw'])
      await t.resolves(shell(bare, `${linter} ${await packed('myelin-client')}`), linter)
    const sample = /```js\n(.*?)```/s.exec(readFileSync(join(installed, 'README.md'), 'utf8'))![1]!
    writeFileSync(join(bare, 'readme.js'), sample.replace('localhost:8124', server.address))
    t.match(await shell(bare, 'node readme.js'), /^Stored/)
  })

  await t.test('its declarations compile with every module resolution', async t => {
    for (const file of ['main.cts', 'main.mts'])
      writeFileSync(join(bare, file), `import { connect } from 'myelin-client'\n${APPEND}`)
    const options = '--strict --target es2022 --lib es2022 --skipDefaultLibCheck --types node'
    await t.resolves(shell(bare, `tsc ${options} --module commonjs main.cts`))
    for (const module of ['preserve --moduleResolution bundler', 'node16', 'nodenext'])
      await t.resolves(shell(bare, `${nativeTsc} ${options} --module ${module} main.cts main.mts`))
    t.equal(await shell(bare, 'node --no-experimental-require-module main.cjs && node main.mjs'), '1\n1\n')
  })

  await t.test('a CommonJS test in TypeScript can use both packages together', async t => {
    writeFileSync(
      join(full, 'typed.cts'),
      `import { startServer, type TestServer } from 'myelin/testing'
      import type { Client } from 'myelin-client'
      export { connect } from 'myelin/client'
      export const client: Promise<Client> = startServer().then((server: TestServer) => server.client)`
    )
    for (const compile of ['tsc --module commonjs', `${nativeTsc} --module node16`])
      await t.resolves(
        shell(full, `${compile} --strict --noEmit --skipLibCheck --target es2022 --types node typed.cts`)
      )
  })

  await t.test('Jest and Vitest run it against a real node, without configuration', async t => {
    await t.resolves(shell(full, 'jest --cacheDirectory .cache jest.spec'))
    await t.resolves(shell(full, 'vitest run --globals vitest.spec'))
  })

  await t.test('esbuild bundles it as the reference says, with and without OpenTelemetry', async t => {
    const page = readFileSync(join(repository, 'docs/reference/client.md'), 'utf8')
    const commands = /^esbuild .*?(?=```)/ms.exec(page)![0]
    const bundleAndRun = (project: string, program: string) => {
      writeFileSync(join(project, 'main.ts'), `import { connect } from 'myelin-client'\n${program}`)
      return shell(
        project,
        `set -e; { ${commands} } 2> esbuild.log; rm -r node_modules; node out/main.cjs; node out/main.mjs`
      )
    }
    t.equal(await bundleAndRun(bare, APPEND), '1\n1\n')
    const traced =
      "import traced from './traced.cjs'\ntraced({ connect }).then(names => console.log(...names))"
    t.equal(await bundleAndRun(full, traced), 'append Traced\nappend Traced\n')
  })
})
