import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { EventClient } from '../support/event-client.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'

/** Installs the product in its own directory, as it is after `npm start`. */
function checkout(t: Test): string {
  const directory = t.testdir()
  mkdirSync(join(directory, 'dist'))
  for (const name of ['bin', 'package.json'])
    cpSync(join(repository, name), join(directory, name), { recursive: true })
  for (const name of ['node_modules', 'dist/src', 'dist/plugins'])
    symlinkSync(join(repository, name), join(directory, name))
  execFileSync(process.execPath, [join(repository, 'scripts/bundle.mjs'), join(directory, 'dist/bundle')])
  return directory
}

/** Only the bundled main module prints this text. */
const MARK = 'the bundle runs'

function mark(directory: string): void {
  const main = join(directory, 'dist/bundle/src/main.js')
  writeFileSync(main, `console.log('${MARK}');export * from './marked.js'`)
}

t.test(
  'the bundled server stores events, and recognizes errors of a plugin with its own copy of the classes',
  async t => {
    const directory = checkout(t)
    cpSync(join(directory, 'dist/bundle/src/main.js'), join(directory, 'dist/bundle/src/marked.js'))
    mark(directory)
    const plugins = 'grpc,tls,journal,peers,raft,rocksdb,eventstore,messaging,cluster,rest'
    const properties = { 'myelin.plugins': `${plugins},${join(repository, 'examples/greeter')}` }
    const server = await ServerProcess.start({ checkout: directory, properties })
    t.teardown(() => server.remove())
    t.match(server.output, MARK)
    const client = new EventClient(server.address)
    await client.append('a', 0, 3)
    t.equal((await client.read(3)).length, 3)
    await t.rejects(client.unary('/example.Greeter/Greet', Buffer.alloc(0)), {
      message: /\[AXONIQ-0001\] A name has/
    })
    client.close()
    t.equal((await fetch(`${server.url}/actuator/health`)).status, 200)
    t.equal(await server.stop(), 0)

    // After a compilation without bundling, the start must not run the old bundle.
    const compiled = join(directory, 'dist/.tsbuildinfo')
    writeFileSync(compiled, '')
    const laterS = Date.now() / 1000 + 60
    utimesSync(compiled, laterS, laterS)
    const unbundled = await ServerProcess.start({ checkout: directory })
    t.teardown(() => unbundled.remove())
    t.notMatch(unbundled.output, MARK)
    t.match(unbundled.output, /runs unbundled.*because the code was compiled after.*npm run build/)
    t.equal(await unbundled.stop(), 0)
  }
)
