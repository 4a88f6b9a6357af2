import { syncBuiltinESMExports } from 'node:module'
import { Writable } from 'node:stream'
import timers from 'node:timers/promises'
import t from 'tap'
import type { AdminClient } from '../../src/cli/commands/admin/admin-client.js'
import { ADMIN_COMMANDS } from '../../src/cli/commands/admin/commands.js'
import { describeTlsError, tlsOptions } from '../../src/cli/commands/admin/tls-options.js'
import { printChunks } from '../../src/cli/index.js'
import { ParsedArguments } from '../../src/cli/options.js'
import { loadAddOnCommands } from '../../src/cli/plugin-commands.js'

// The commands that poll a node do not pause between their requests.
Object.assign(timers, { setTimeout: async () => {} })
syncBuiltinESMExports()

const COMMANDS = [...ADMIN_COMMANDS, ...(await loadAddOnCommands())]

/** Runs a command in this process. The server sends `responses` in order, whatever the request. */
function start(name: string, operands: string[], options: Record<string, unknown>, ...responses: unknown[]) {
  const [changes, warnings] = [[] as string[], [] as string[]]
  const get = async () => {
    const response = responses.shift()
    if (response instanceof Error) throw response
    return response
  }
  const client = {
    isJson: false,
    get,
    change: async (method: string, path: string) => {
      changes.push(`${method} ${path}`)
      return JSON.stringify(await get())
    }
  } as unknown as AdminClient
  const { run } = COMMANDS.find(command => command.name === name)!
  const result = run(new ParsedArguments(options, operands), client, text => warnings.push(text), {
    print: () => {},
    showStatus: () => {},
    interruption: () => new AbortController().signal
  })
  return { result, changes, warnings }
}

const PROCESSOR = { name: 'mail', components: ['shop'], mode: 'Tracking', warnings: [], trackers: [] }

t.test('a processor is changed only if its name and the options select exactly one', async t => {
  const both = [
    { ...PROCESSOR, context: 'stock' },
    { ...PROCESSOR, context: 'orders', tokenStoreIdentifier: '$(db)' }
  ]
  for (const [operands, error] of [
    [
      ['pause', 'mail'],
      /2 processors .* add -c orders --token-store '\$\(db\)' or -c stock --token-store ''$/
    ],
    [['pause', 'post'], /there is no matching processor named post/],
    [['pause'], /expected "processors list/],
    [['stop', 'mail'], /expected "processors list/]
  ] as const) {
    const { result, changes } = start('processors', [...operands], {}, both)
    await t.rejects(result, error)
    t.same(changes, [])
  }
  const { result, changes } = start('processors', ['pause', 'mail'], { context: 'orders' }, both, 'sent')
  await result
  t.same(changes, [
    'PATCH /v1/components/shop/processors/mail/pause?context=orders&tokenStoreIdentifier=%24%28db%29'
  ])
})

t.test('the list of processors shows their state, lag and warnings', async t => {
  const listed = [
    { name: 'a', mode: 'Subscribing', warnings: [{ message: 'slow' }, { message: 'twice' }] },
    {
      name: 'b',
      canPause: true,
      lag: 7,
      lagMs: 3000,
      trackers: [{ errorState: 'failed', tokenPosition: 3 }]
    },
    { name: 'c', canPause: false },
    { name: 'd', canPause: true, isStalled: true, advancedAtMs: Date.now() - 5.5 * 3_600_000 }
  ].map(fields => ({ ...PROCESSOR, context: 'orders', ...fields }))
  t.match(
    await start('processors', [], {}, listed).result,
    /\na .* subscribing +0 +- +- +- +slow; twice\nb .* error +1 +7 +3 s +-\nc .* paused +0 +- +- +-\nd .* stalled .* 5 hours ago\n$/
  )
})

t.test('the list of clients shows their tags', async t => {
  const client = { componentName: 'shop', name: '1@shop', context: 'orders', axonServerNode: 'a' }
  const { result } = start('clients', [], {}, [{ ...client, tags: { zone: 'eu', rack: '7' } }])
  t.match(await result, /\nshop +1@shop +orders +a +zone=eu,rack=7\n$/)
})

t.test('a scrub reports the progress of each phase, and fails if a context was not verified', async t => {
  const status = { node: 'a', state: 'idle', bytesTotal: 4e6, filesRepaired: 0, corrupt: [], closed: [] }
  const phases = [
    { state: 'requested', bytesDone: 1e6 },
    { state: 'requested', bytesDone: 4e6 },
    { corrupt: [{ context: 'orders' }] }
  ].flatMap(phase => Array(20).fill({ ...status, ...phase }))
  const end = { ...status, filesRepaired: 1, closed: [{ context: 'stock', reason: 'no volume' }] }
  const { result, warnings } = start('scrub', [], {}, phases[0], ...phases, end)
  t.same(await result, {
    text: 'a verified 4.0 MB of events. Files repaired: 1, still corrupt: 0\nstock is closed and was not verified: no volume\n',
    exitCode: 1
  })
  t.same(warnings, ['25%: 1.0 MB of 4.0 MB', 'events verified; verifying the indexes', 'files to repair: 1'])
})

t.test('backup create succeeds only if the node reports that this backup is complete', async t => {
  const folder = '/backups/new'
  const create = (status: unknown) => start('backup create', ['new'], {}, { folder }, status).result
  const last = { folder, writtenBytes: 0, reusedBytes: 0, gaps: [], warnings: [], contexts: [], removed: [] }
  await t.rejects(create(new Error('no response')), /^no response\. Run the same command again/)
  await t.rejects(create({ last, failed: { folder, reason: 'disk full' } }), /^disk full\. Run the same/)
  await t.rejects(create({ last: { ...last, folder: '/backups/old' } }), /no longer writing \/backups\/new/)
  t.match(await create({ last: { ...last, removed: ['/backups/old'] } }), {
    text: /is complete.*\nRemoved the older backup \/backups\/old\n$/,
    exitCode: 0
  })
})

t.test('a role that names no context is not granted in all of them silently', async t => {
  const options = {
    application: 'shop',
    username: 'ann',
    password: 'x',
    roles: ['ADMIN', 'READ@a', 'USE_CONTEXT']
  }
  for (const command of ['register-application', 'register-user']) {
    const { result, warnings } = start(command, [], options, '')
    await result
    t.match(warnings.join('\n'), /^The role USE_CONTEXT was granted in all contexts.*$/)
  }
})

t.test('invalid arguments are rejected before any request is sent', async t => {
  const short = start('register-application', [], { application: 'shop', token: 'short' })
  await short.result
  t.match(short, { changes: { length: 0 }, warnings: [/at least 16 characters/] })
  await t.rejects(
    start('delete-context', [], { context: '', yes: true }).result,
    /--context must not be empty/
  )
  await t.rejects(start('register-node', [], { 'internal-host': 'a:b:c d' }).result, /-h must be/)
  await t.rejects(start('backup restore', ['--server.port=1'], {}).result, /No backup directory was given/)
  await t.rejects(start('backup restore', ['one', 'two'], {}).result, /Unexpected argument two/)
  await t.rejects(start('backup verify', ['/nowhere'], {}).result, /does not exist on this machine/)
})

t.test('TLS errors name the option that fixes them', async t => {
  t.throws(() => tlsOptions(new ParsedArguments({ cacert: '/nowhere' })), /^--cacert: ENOENT/)
  const key = `${t.testdir({ key: 'a key' })}/key`
  t.throws(() => tlsOptions(new ParsedArguments({ key })), /--key requires --cert/)
  const explain = (code: string) => describeTlsError({ code, name: '', message: '' }, new URL('https://a:1'))
  t.match(explain('ERR_TLS_CERT_ALTNAME_INVALID'), /not valid for a; set -S/)
  t.match(explain('ERR_SSL_WRONG_VERSION_NUMBER'), /try http:\/\/a:1/)
})

t.test('streamed output fails on a write error, and on a result that is not a stream', async t => {
  const full = new Writable({ write: (_chunk, _encoding, done) => done(new Error('disk full')) })
  async function* chunks() {
    yield 'text'
  }
  await t.rejects(printChunks(chunks(), full), /disk full/)
  await t.rejects(printChunks({} as never, full), /must return the text to print/)
})
