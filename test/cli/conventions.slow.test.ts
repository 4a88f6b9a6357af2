import t from 'tap'
import { certsCommand } from '../../plugins/tls/certs-command.js'
import { builtInCommands, type CliEnvironment, COMMON_OPTIONS } from '../../src/cli/index.js'
import { parseTimeOrAge } from '../../src/cli/options.js'
import { checkServerConfiguration } from '../../src/kernel/check-server.js'
import type { CliCommand } from '../../src/plugin-api.js'
import { runInProcess } from '../support/command-line.js'
import { testServer } from '../support/test-server.js'

const USAGE = 64
/** A command that tries to reach this address fails with another code than `USAGE`. */
const NOWHERE = 'http://127.0.0.1:1'
process.stdin.isTTY = false

const directory = t.testdir()
const server = await testServer(t, {
  properties: { 'axoniq.axonserver.controldb-backup-location': directory }
})
const environment: Partial<CliEnvironment> = {
  commands: [certsCommand],
  checkServer: argv => checkServerConfiguration({ argv, env: {}, cwd: directory }),
  findCommands: async () => []
}
const ALL = await builtInCommands(environment as CliEnvironment)
const OWN = ALL.filter(({ isAxonCompatible }) => !isAxonCompatible)

/** Command lines that succeed on the test's node, in this order. */
const WORKING = [
  'config check --myelin.bind-address=127.0.0.1',
  `certs -d ${directory}/certs`,
  'completion zsh',
  'append Placed {} -a o1 --aggregate-type Order',
  'events',
  'export --since 1h',
  `export -f ${directory}/events.jsonl`,
  `import -f ${directory}/events.jsonl -c copy`,
  'convert-context -c copy --yes',
  'erase -a o1 --dry-run',
  'backup create first',
  'backup list',
  'recover-context -c default --into recovered --dry-run',
  'arm-context -c default --yes',
  `backup verify ${directory}/first`,
  `diagnose ${directory}/report.json`,
  'repair -c default',
  'confirm-restore --dry-run',
  'quarantine list',
  ...['status', 'scrub', 'recoveries', 'streams', 'schedules', 'erasures', 'clients', 'processors'],
  'schedules disarm --yes'
]
const DESTRUCTIVE = [
  'arm-context -c default',
  `backup delete ${directory}/missing`,
  'confirm-restore',
  'continue-alone',
  'convert-context -c default',
  'erase -a o1',
  'export --to postgres://shop@127.0.0.1:1/shop --switch-over',
  'import --from postgres://shop@127.0.0.1:1/shop --switch-over',
  'quarantine purge x',
  'repair -c default --accept-loss',
  'set-node-role -n x -r MESSAGING_ONLY',
  'shred ada',
  'switch-context -c default --to recovered',
  ...['arm', 'disarm', 'cancel x'].map(action => `schedules ${action}`),
  ...['skip x', 'discard x', 'reset x --to 1h', 'delete x'].map(action => `streams ${action}`)
]

function commandOf(line: string) {
  return ALL.find(({ name }) => `${line} `.startsWith(`${name} `))
}

function run(line: string, url = NOWHERE) {
  return runInProcess([...line.split(' '), ...(commandOf(line)!.isLocal ? [] : ['-S', url])], environment)
}

function usageError(message: string) {
  return { exitCode: USAGE, output: /^$/, errors: new RegExp(`^myelin .*${message}.*\n(.*\n){1,2}$`) }
}

await t.test('every command reports a usage error briefly, with one exit code', async t => {
  for (const { name, operands, options = [] } of OWN) {
    const line = [
      name === 'import' ? 'import --into x -c x' : name,
      ...(operands?.usage.startsWith('<') ? [operands.choices?.[0] ?? 'x'] : []),
      ...options.filter(({ isRequired }) => isRequired).map(({ flags }) => `${/--\S+/.exec(flags)}=x`)
    ].join(' ')
    t.match(await run(`${line} -Z`), usageError('-Z'), name)
    t.match(await run(`${line} -o yaml`), usageError('--output must be one of txt, json'), name)
    t.match(await run(`${name} -h`), { exitCode: 0, output: `Usage: myelin ${name}` }, name)
    t.same(await runInProcess(['help', ...name.split(' ')], environment), await run(`${name} -h`), name)
    for (const { flags } of options) {
      const [long] = /--\S+/.exec(flags)!
      if (/^--(context|into|file|since|until|aggregate|tag)$/.test(long))
        t.match(await run(`${line} ${long}=`), usageError('must not be empty'), `${name} ${long}`)
      if (/<(count|duration|time.*)>/.test(flags))
        t.match(await run(`${line} ${long}=soon`), usageError(`${long} must be`), `${name} ${long}`)
    }
  }
  for (const line of [['backup'], ['help', 'nothing'], ['help', 'backup', 'nothing']])
    t.match(await runInProcess(line, environment), { exitCode: USAGE, errors: /^(.*\n){2}$/ })
})

await t.test('an option has one spelling, and a letter has one meaning', async t => {
  const seen = new Map<string, string>()
  for (const { name, options = [] } of [{ name: 'common', options: COMMON_OPTIONS }, ...OWN])
    for (const { flags } of options) {
      const [, short, long, value] = /^(?:(-\w), )?(--[a-z-]+)( <.+>)?$/.exec(flags)!
      const shape = [short, long, value && 'VALUE'].join(' ')
      for (const key of short === undefined ? [long!] : [short, long!]) {
        t.equal(shape, seen.get(key) ?? shape, `${name} ${key}`)
        seen.set(key, shape)
      }
      t.notMatch(
        flags,
        /--(as|wait|yes|json|format)( |$)|<seconds>/,
        'uses --into, --timeout, `confirmation`, -o and <duration>'
      )
    }
})

await t.test('in a script, a destructive command sends nothing without --yes', async t => {
  t.same(
    [...new Set(DESTRUCTIVE.map(line => commandOf(line)!.name))].sort(),
    OWN.filter(one => one.confirmation || /\b(delete|destroy|permanently|irreversibly)\b/.test(one.summary))
      .map(({ name }) => name)
      .sort()
  )
  for (const line of DESTRUCTIVE) {
    t.match(await run(line), usageError('add --yes'), line)
    const errors = commandOf(line)!.isLocal ? /is not a backup/ : /cannot connect/
    t.match(await run(`${line} --yes`), { exitCode: 1, errors }, line)
  }
  t.match(await run('streams discard x --yes --event='), usageError('--event must not be empty'))
})

await t.test('-o json prints only JSON', async t => {
  for (const line of WORKING) {
    const { exitCode, output, errors } = await run(`${line} -o json`, server.url)
    t.equal(exitCode, 0, line, { output, errors })
    for (const text of output.trimEnd().split('\n')) t.type(JSON.parse(text), 'object', line)
  }
})

await t.test('a time may be an age', async t => {
  t.match((await run('export --since 1h', server.url)).output, 'Placed')
  t.notMatch((await run('export --until 1h', server.url)).output, 'Placed')
  t.capture(Date, 'now', () => 10_000_000)
  t.strictSame(['90s', '2h', '90', '-1h', '1M'].map(parseTimeOrAge), [
    9_910_000,
    2_800_000,
    undefined,
    undefined,
    undefined
  ])
})

await t.test('the commands of axonserver-cli keep its behaviour', async t => {
  t.equal(ALL.length - OWN.length, 31)
  for (const { name } of ALL.filter(command => !OWN.includes(command)))
    t.match(await run(`${name} -Z`), {
      exitCode: 1,
      output: /^Usage/,
      errors: `Error processing command '${name}'`
    })
  t.match(await run('contexts -o text', server.url), { exitCode: 0, output: /^Name/ })
  t.has(await run('delete-context -c copy -o json', server.url), { exitCode: 0, output: '' })
  t.match(await run('pause-plugin -p x --version 1.0.0'), { exitCode: 1, errors: /cannot connect/ })
})

await t.test("a plugin's command follows the rules without any code for them", async t => {
  let [loads, runs] = [0, 0]
  const wipe: CliCommand = {
    summary: 'wipe the moon',
    isLocal: true,
    confirmation: () => ({ name: 'moon', warning: 'The tides will stop.' }),
    async run(_args, _server, _warn, terminal) {
      runs++
      terminal.print('Wiping\n')
      return 'Wiped.\n'
    }
  }
  const load = async () => {
    loads++
    return wipe
  }
  const myelin = (line: string) =>
    runInProcess(line.split(' '), { findCommands: async () => [{ name: 'wipe', plugin: 'moon', load }] })
  t.match(await myelin('complete -- wi'), { output: /^wipe\t/ })
  await myelin('complete -- wipe --')
  t.equal(loads, 0, 'a Tab runs no code of a plugin')
  t.match(await myelin('wipe'), usageError('The tides will stop.*add --yes'))
  t.equal(runs, 0)
  t.same(await myelin('wipe --yes -o json'), {
    exitCode: 0,
    output: '{"success":true,"message":"Wiped."}\n',
    errors: 'Wiping\n'
  })
})
