// What Axon Framework reports about its processors, and what consistent queries make of it.

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { ProcessorJson } from '../../src/api/index.js'
import { connect } from '../../src/client/entry.js'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { until } from '../support/until.js'

const TALLY = 'myelin.compat.tally.Tally'
const ADDED = `${TALLY}$Added`
const DEADLINE_MS = 60_000
const SETUPS = [
  { project: 'framework', mode: 'tracking', isDcb: false },
  { project: 'framework', mode: 'pooled', isDcb: true },
  { project: 'framework5', mode: 'dcb', isDcb: true },
  { project: 'framework5', mode: 'aggregate', isDcb: false }
] as const
type Setup = (typeof SETUPS)[number]

t.test(
  'the progress of real processors',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 540_000 },
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    await nodes.form(['one'])
    for (const setup of SETUPS)
      await t.test(JSON.stringify(setup), { timeout: 400_000 }, t => check(t, nodes, setup))
  }
)

async function check(t: Test, nodes: ClusterProcesses, setup: Setup): Promise<void> {
  const { start, append, count, listed, wait } = await deploy(t, nodes, setup)
  const isFiltered = setup.mode === 'dcb'
  const reported = async () => (await listed('tally-1'))!.trackers!.map(({ tokenPosition }) => tokenPosition)

  const first = await start('tally-1')
  t.same(await reported(), [0, 0])
  t.equal(await count(), 'tally-1 0', 'an empty context has nothing to wait for')
  await append(ADDED)
  await until('the first event is handled', async () => (await count(0)) === 'tally-1 1')
  if (isFiltered) t.equal(await count(), 'tally-1 1')
  else t.match(await wait('tally-1'), /Append a second event/, 'token 0 looks like no token')
  for (const token of [1, 2]) {
    const lag = token === 1 && !isFiltered ? 2 : 1
    first.block()
    await append(ADDED)
    await first.program.printed('blocked', token, DEADLINE_MS)
    const pending = count()
    t.match(
      await wait('tally-1'),
      new RegExp(`tally-1 .*is ${lag} events? behind`),
      `token ${token} does not count before its commit`
    )
    t.match(await listed('tally-1'), { lag, nextToken: token + 1 - lag, lagMs: Number })
    first.unblock()
    t.equal(await pending, `tally-1 ${token + 1}`)
    t.same(await reported(), Array(2).fill(isFiltered ? token + 1 : token), 'the idle segment follows')
  }

  // Version 4 blacklists the type after the first of these, and a DCB stream never has them.
  for (let i = 0; i < 5; i++) {
    await append('Ignored')
    t.equal(await count(), 'tally-1 3')
  }
  t.same(await reported(), isFiltered ? [3, 3] : [7, 7])
  t.match(await listed('tally-1'), { lag: 0, lagMs: 0 })
  if (isFiltered) {
    t.match(await wait('tally-1', '--events', 'Misspelt'), /5 events behind.*must list exactly/)
    await nodes.succeed('one', 'update-context', '-c', setup.mode, '-prop', 'consistency.tally.events=')
    t.match(await listed('tally-1'), { lag: 0 }, 'it is known to be idle without its event names')
    await nodes.succeed(
      'one',
      'update-context',
      '-c',
      setup.mode,
      '-prop',
      `consistency.tally.events=${ADDED}`
    )
  }

  if (setup.project === 'framework') {
    first.block()
    first.program.send('reset')
    await first.program.printed('blocked', 3, DEADLINE_MS)
    const pending = count()
    // A reset restarts the processor, so the race that `start` describes applies here too.
    const state =
      setup.mode === 'pooled'
        ? /tally-1 .*(is 8 events behind|has unclaimed segments)/
        : /tally-1 .*is 8 events behind/
    t.match(await wait('tally-1'), state, 'a replay reports its own position')
    first.unblock()
    t.equal(await pending, 'tally-1 3')
  }
  if (!setup.isDcb) return

  const second = await start('tally-2', { isBlocked: true })
  t.same(
    new Set(await Promise.all(Array.from({ length: 20 }, () => count()))),
    new Set(['tally-1 3']),
    'a rebuilding instance gets no queries'
  )
  first.program.kill()
  const pending = count()
  t.match(await wait('tally-2'), /tally-2 .*(is 8 events behind|has unclaimed segments)/)
  second.unblock()
  t.equal(await pending, 'tally-2 3')
}

async function deploy(t: Test, nodes: ClusterProcesses, { project, mode, isDcb }: Setup) {
  const context = mode
  const rule = [`queries=${TALLY}$Count`, 'processor=tally-*', `events=${ADDED}`, 'timeout=30s'].map(
    setting => `consistency.tally.${setting}`
  )
  await nodes.succeed(
    'one',
    'register-context',
    '-c',
    context,
    '-n',
    'one',
    ...(isDcb ? ['--dcb'] : []),
    '-prop',
    ...rule
  )
  const { address, url } = nodes.server('one')
  const client = await connect({ servers: [address], context })
  t.teardown(() => client.close())
  const java = ['java', ...JAVA_OPTIONS, '-cp', await javaProject(project), TALLY, address, context]
  const listed = async (name: string) =>
    ((await (await fetch(`${url}/internal/processors`)).json()) as ProcessorJson[]).find(
      one => one.context === context && one.name === name
    )
  // Version 4 blacklists by type and revision, and expects none.
  const version = project === 'framework' ? '' : '0.0.1'
  return {
    listed,
    append: (type: string) => client.events.append([{ type, version, data: { id: '' } }]),
    async count(position?: number) {
      const reply = await client.queries.first(
        { type: `${TALLY}$Count`, version, data: { id: '' } },
        { resultType: 'java.lang.String', position }
      )
      return String(reply.data)
    },
    wait: async (...args: string[]) =>
      (await nodes.run('one', 'processors', 'wait', '-c', context, '--timeout', '1s', ...args)).errors,
    async start(name: string, { isBlocked = false } = {}) {
      const file = join(nodes.directory(context), name)
      const block = () => writeFileSync(file, '')
      if (isBlocked) block()
      const program = new ClientProgram([...java, name, file, mode])
      t.teardown(() => program.kill())
      await program.printed('ready', 1, DEADLINE_MS)
      // A pooled processor reports a segment only after its first batch. Whether that is empty, or blocks, depends on a race.
      if (isBlocked) await program.printed('blocked', 1, DEADLINE_MS)
      await until(`${name} reports`, async () => {
        const trackers = (await listed(name))?.trackers
        return trackers !== undefined && (isBlocked || trackers.length === 2)
      })
      return { program, block, unblock: () => rmSync(file) }
    }
  }
}
