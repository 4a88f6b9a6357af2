import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { repository, repositoryFiles } from './support/repository.js'

const files = repositoryFiles()
const isCode = (file: string) =>
  /^(src|plugins)\/.*\.tsx?$/.test(file) && !file.startsWith('src/wire/generated/')
const code = files.filter(isCode).map(file => ({ file, text: readFileSync(join(repository, file), 'utf8') }))

t.test('deterministic code gets time and randomness only through injected interfaces', t => {
  const areas = /^src\/(consensus|eventstore|storage|messaging|cluster)\//
  const banned = /\b(Date\.now|new Date\(\)|setTimeout|setInterval|Math\.random|performance\.now)\b/
  for (const { file, text } of code) {
    if (areas.test(file) && banned.test(text)) t.fail(`${file}: ${banned.exec(text)?.[0]}`)
    if (areas.test(file) && text.includes('setImmediate')) t.fail(`${file}: use Clock.defer`)
  }
  t.end()
})

t.test('sleeps and mutexes come from src/kernel/async', t => {
  const exempt = /^(src\/kernel\/async|plugins\/add-ons\/dashboard\/page)\//
  // These must keep the process alive while they wait, which the timers of a Clock do not. The client cannot import the kernel.
  const mayUseNodeTimers =
    /^(src\/(cli|client)|plugins\/(journal|rocksdb|add-ons\/(diagnose|erase|import-export|[^/]+\/commands)))\//
  const clientMutex = 'src/client/calls/waiting.ts'
  const inlineSleep =
    /new Promise(<\w+>)?\((setImmediate\)|\(?(\w+)\)? =>[\s{]*(void )?[\w.#]*(after|defer|setTimeout|setImmediate)\([^\n]*\b\3\b)/
  const promiseChain = /(#\w+)[^\n]*= Promise\.resolve\(\)\n[\s\S]*this\.\1\s*\.then\(/
  for (const { file, text } of code.filter(({ file }) => !exempt.test(file))) {
    if (inlineSleep.test(text) || (text.includes('node:timers/promises') && !mayUseNodeTimers.test(file)))
      t.fail(`${file}: use sleep or yieldToEventLoop`)
    if (promiseChain.test(text) && file !== clientMutex) t.fail(`${file}: use Mutex`)
  }
  t.end()
})

t.test(
  'backup code accesses disk, time and randomness only through injected interfaces, except at its edges',
  t => {
    const inner = /^plugins\/add-ons\/backup\/(?!index\.ts|commands\/)/
    const banned =
      /node:(fs|timers|perf_hooks)|\b(NodeFileSystem|Date\.now|set(Timeout|Immediate)|randomUUID)\b/
    for (const { file, text } of code) {
      if (inner.test(file) && banned.test(text)) t.fail(`${file}: ${banned.exec(text)?.[0]}`)
    }
    t.end()
  }
)

t.test('plugins exit the process only through Fatal', t => {
  // The probe is the source text of a program that runs in a separate process.
  const plugins = code.filter(
    ({ file }) => file.startsWith('plugins/') && file !== 'plugins/rocksdb/probe.ts'
  )
  for (const { file, text } of plugins) if (text.includes('process.exit(')) t.fail(`${file}: use Fatal`)
  t.end()
})

t.test('only code that escapes control characters uses the standard streams', t => {
  const users = code.filter(({ text }) =>
    /process\.std(out|err)|\bconsole\.(log|info|warn|error)\(/.test(text)
  )
  t.same(users.map(({ file }) => file).sort(), [
    'plugins/rocksdb/probe.ts',
    'src/cli/commands/admin/prompts.ts',
    'src/cli/server-process.ts',
    'src/kernel/fatal.ts',
    'src/kernel/kernel.ts',
    'src/kernel/logging/console-output.ts',
    'src/kernel/logging/create-logger.ts',
    'src/main.ts'
  ])
  t.end()
})

t.test('the code has no markers of unfinished work', t => {
  const marks = new RegExp(['TO' + 'DO', 'FIX' + 'ME', 'XX' + 'X'].map(mark => `\\b${mark}\\b`).join('|'))
  for (const { file, text } of code) if (marks.test(text)) t.fail(`${file} has a marker of unfinished work`)
  t.end()
})

t.test('lazily loaded libraries are used through their default export', t => {
  // In the bundle, such a library has only a default export, even though named imports work without the bundle.
  const named = /\{(?! default: \w+ \})[^{}]*\} = await import\(.(?!\.|node:).*/
  for (const { file, text } of code) if (named.test(text)) t.fail(`${file}: ${named.exec(text)?.[0]}`)
  t.end()
})

t.test('files are short enough to read', t => {
  for (const { file, text } of code) {
    const lines = text.split('\n').length
    if (lines > 700) t.fail(`${file} has ${lines} lines, so it probably has more than one duty`)
  }
  for (const file of files.filter(file => !file.startsWith('test/upgrade/releases/'))) {
    if (statSync(join(repository, file)).size > 512 * 1024) t.fail(`${file} is larger than 512 KiB`)
  }
  t.end()
})

t.test('every area and plugin has a README', t => {
  for (const parent of ['src', 'plugins', 'plugins/add-ons', 'examples']) {
    for (const entry of readdirSync(join(repository, parent), { withFileTypes: true })) {
      if (!entry.isDirectory()) continue
      t.ok(existsSync(join(repository, parent, entry.name, 'README.md')), `${parent}/${entry.name}/README.md`)
    }
  }
  t.end()
})

t.test('the changelog has an entry for this version', t => {
  const { version } = JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')) as {
    version: string
  }
  const heading = version.endsWith('-dev') ? 'Unreleased' : version
  t.match(readFileSync(join(repository, 'CHANGELOG.md'), 'utf8'), `## ${heading}`)
  t.end()
})
