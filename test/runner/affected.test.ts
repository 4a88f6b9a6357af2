import t from 'tap'
import { affectedBy } from './affected.js'

const MODULES = new Map(
  Object.entries({
    'src/a.ts': '',
    'src/b.ts': "import { a } from './a.js'; const name = 'docs'",
    'src/area/index.ts': "export { c } from './c.js';\nexport { d as e } from './d.js';",
    'src/area/c.ts': '',
    'src/area/d.ts': '',
    'test/e.test.ts': "import { e } from '../src/area/index.js';",
    'test/area.test.ts': "import * as area from '../src/area/index.js';",
    'src/worker.ts': '',
    'src/pool.ts': "new Worker(new URL('worker.js', import.meta.url))",
    'src/kernel/loader/locate-plugin.ts': '',
    'plugins/tls/index.ts': "export * from './port.js'",
    'plugins/tls/port.ts': '',
    'test/support/shipped-server.ts': '',
    'test/a.test.ts': "import '../src/a.js'; const context = 'docs'",
    'test/b.test.ts': "await import('../src/b.js')",
    'test/pool.test.ts': "import '../src/pool.js'",
    'test/kernel.test.ts': "import '../src/kernel/loader/locate-plugin.js'",
    'test/server.test.ts': "import './support/shipped-server.js'",
    'test/pages.test.ts': "readdirSync(join(repository, 'docs', name))",
    'test/scenario/run.test.ts': "readFileSync(join(import.meta.dirname, 'data/first.txt'))"
  })
)

function testsOf(...changed: string[]): string[] {
  const tests = [...affectedBy(changed, MODULES)].filter(file => file.endsWith('.test.ts'))
  return tests.map(file => file.replace(/^test\/|\.test\.ts$/g, '')).sort()
}

t.test('a module affects its importers, and whoever runs the bundled server', async t => {
  t.strictSame(testsOf('src/a.ts'), ['a', 'b', 'server'])
  t.strictSame(testsOf('src/b.ts'), ['b', 'server'])
  t.strictSame(testsOf('test/a.test.ts'), ['a'])
  t.strictSame(testsOf(), [])
})

t.test('an index file passes on only the names that are imported from it', async t => {
  t.strictSame(testsOf('src/area/c.ts'), ['area', 'server'])
  t.strictSame(testsOf('src/area/d.ts'), ['area', 'e', 'server'])
  t.strictSame(testsOf('src/area/index.ts'), ['area', 'e', 'server'])
})

t.test('workers and plugins count, although nothing imports them', async t => {
  t.strictSame(testsOf('src/worker.ts'), ['pool', 'server'])
  t.strictSame(testsOf('plugins/tls/port.ts'), ['kernel', 'server'])
})

t.test('any other file affects the tests that name it or its directory', async t => {
  t.strictSame(testsOf('docs/how-to/restore.md'), ['pages'])
  t.strictSame(testsOf('test/scenario/data/first.txt'), ['scenario/run'])
  t.strictSame(testsOf('docs-old/page.md', 'test/scenario/data/second.txt'), [])
})

t.test('the dependencies, the compiler and the runner affect every test', async t => {
  for (const file of ['package-lock.json', 'tsconfig.json', 'test/runner/run.ts'])
    t.equal(testsOf(file).length, 9)
})
