import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { type ForEach, KeyStore, shred } from '../../../../plugins/add-ons/encryption/key-store.js'
import { advanceRotation, ROTATION, type Rotation } from '../../../../plugins/add-ons/encryption/rotation.js'
import { type PluginState, PluginStates } from '../../../../src/plugin-api.js'
import { range } from '../../../client/support/helpers.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../../../support/command-line.js'
import { becomes } from '../../../support/retry.js'
import { testDirectory } from '../../../support/test-directory.js'
import { probeOf, testServer } from '../../../support/test-server.js'
import { emails, filesWithKey, MASTER, OTHER_MASTER, register, withSecret, wrappedKeys } from './fixtures.js'

const THIRD_MASTER = 'a third secret, with commas, that is long enough'
const NODES = ['node-1', 'node-2', 'node-3']
const forEach: ForEach = async (items, visit) => [...items].forEach(visit)

t.jobs = 2

t.test('the steps of a rotation race with other writes', async t => {
  const probe = probeOf(PluginStates)
  const { directory } = await testServer(t, { plugins: [probe.plugin] })
  const state = probe.service().open('encryption', 'default')
  const keyStore = (secret: string, former: string[] = [], on = state) => new KeyStore(on, secret, former)
  const obtain = (store: KeyStore, ...subjects: string[]) => store.obtain(new Set(subjects), forEach)
  const request = ({ secrets }: KeyStore) => {
    const rotation: Rotation = {
      target: secrets.fingerprints[0]!,
      former: [],
      requester: 'test',
      phase: 'rewrapping',
      rewrappedKeys: 0
    }
    return state.put(new Map([[ROTATION, JSON.stringify(rotation)]]))
  }
  const finish = async (store: KeyStore) => {
    while (await advanceRotation(state, store));
  }
  /** Returns the state, with `action` running just before the first call of `method` takes effect. */
  const racing = (method: 'put' | 'putIfAbsent', action: () => Promise<unknown>): PluginState => {
    let done: Promise<unknown> | undefined
    const delayed = async (...args: Parameters<PluginState['putIfAbsent']>) => {
      done ??= action()
      await done
      return state[method](...args)
    }
    return { ...state, [method]: delayed }
  }
  const subjects = range(250).map(String)
  const keys = await obtain(keyStore(MASTER), ...subjects)
  const rotating = keyStore(OTHER_MASTER, [MASTER])

  await t.test(
    'a key that is shredded while it is rewrapped does not return, not even to the journal',
    async t => {
      await request(rotating)
      await advanceRotation(state, rotating)
      const [[id, wrapped]] = [...(await state.list())].filter(([key]) => key.length === 22) as [
        [string, string]
      ]
      const subject = subjects.find(one => keys.get(one)!.id === id)!
      const erase = () => shred(state, [subject], 'test').then(() => state.purge(30_000))
      await advanceRotation(racing('put', erase), rotating)
      t.strictSame(await state.get([id]), ['shredded'])
      t.strictSame(filesWithKey(directory, wrapped), [])
      keys.set(subject, { id, bytes: undefined })
    }
  )

  await t.test('halfway, all keys are readable, and both secrets are required', async t => {
    await advanceRotation(state, rotating)
    t.strictSame(await obtain(rotating, ...subjects), keys)
    for (const secret of [MASTER, OTHER_MASTER])
      await t.rejects(obtain(keyStore(secret), '1'), /former-keys=secret:FILE/)
    await t.rejects(
      advanceRotation(state, keyStore(MASTER)),
      /lacks the master secret that the keys are being rotated to/
    )
  })

  const third = keyStore(THIRD_MASTER, [MASTER, OTHER_MASTER])
  await t.test('a second rotation takes over, and a late step of the first changes nothing', async t => {
    await advanceRotation(
      racing('put', () => request(third).then(() => finish(third))),
      rotating
    )
    t.strictSame(await obtain(keyStore(THIRD_MASTER), ...subjects), keys)
  })

  await t.test('a key that was prepared under the old secret is created under the new one', async t => {
    const back = keyStore(MASTER, [THIRD_MASTER])
    const late = keyStore(
      MASTER,
      [THIRD_MASTER],
      racing('putIfAbsent', () => request(back).then(() => finish(back)))
    )
    t.strictSame(await obtain(late, 'late'), await obtain(keyStore(MASTER), 'late'))
  })
})

t.test('an operator is kept from losing a secret that is needed', async t => {
  const backups = testDirectory(t)
  const { directory, url, run, activate } = await testServer(t, {
    plugins: ['encryption'],
    secrets: { master: MASTER, new: OTHER_MASTER, newest: THIRD_MASTER },
    properties: { 'axoniq.axonserver.controldb-backup-location': backups }
  })
  const configure = (context: string, ...properties: string[]) =>
    run('configure-plugin', '-p', 'encryption', '-c', context, '-prop', ...properties)
  const rotate = async (...args: string[]) => {
    const { exitCode, output, errors } = await runInProcess(['rotate-secret', ...args, '-S', url])
    return `${exitCode} ${output}${errors}`
  }
  const rotateFully = async (context: string, from: string, to: string) => {
    await configure(context, `key=secret:${to}`, `former-keys=secret:${from}`)
    t.match(await rotate('-c', context), /^0 All keys/)
    await configure(context, 'former-keys=')
  }
  await run('register-context', '-c', 'tenant', '-n', 'test')
  for (const context of ['default', 'tenant'])
    await activate('encryption', { key: 'secret:master', fields: 'Joined:aggregate:$.email' }, context)
  await register(url, 'ada', 'ada@example.com')

  await t.test('a context without a rotation, such as a restored one, needs its secret', async t => {
    const report = await rotate('--check')
    t.match(report, /^4 .*context default needs its master secret, secret:master/s)
    t.notMatch(report, /Nothing/)
  })

  await t.test('keys are not wrapped with a secret whose file has been overwritten', async t => {
    await configure('default', 'key=secret:new', 'former-keys=secret:master')
    withSecret(directory, THIRD_MASTER, 'new')
    t.match(await rotate(), /not rotated: on test, the file of secret:new has changed/)
    withSecret(directory, OTHER_MASTER, 'new')
  })

  await t.test('but they can be rescued from one', async t => {
    withSecret(directory, THIRD_MASTER)
    t.match(await rotate(), /^0 All keys/)
    withSecret(directory, MASTER)
    await configure('default', 'former-keys=')
  })

  await t.test('the check notices that the new secret has been overwritten since', async t => {
    withSecret(directory, THIRD_MASTER, 'new')
    t.match(await rotate('--check'), /^4 .*secret:new has changed/s)
    withSecret(directory, OTHER_MASTER, 'new')
  })

  await t.test('the check remembers the secrets of earlier rotations', async t => {
    await rotateFully('default', 'new', 'newest')
    t.match(await rotate('--check'), /^3 .*context tenant: it is its master secret/s)
  })

  await t.test('the check names a backup that only another context needs the secret for', async t => {
    await runInProcess(['backup', 'create', 'between', '-S', url])
    await rotateFully('tenant', 'master', 'newest')
    t.match(await rotate('--check'), /^3 .*context tenant: backup \S+between/s)
    rmSync(join(backups, 'between'), { recursive: true })
    t.match(await rotate('--check'), /^0 .*Nothing/s)
  })
})

t.test('a rotation on three nodes', { timeout: 300_000 }, async t => {
  const root = testDirectory(t)
  const backups = join(root, 'backups')
  const cluster = new ClusterProcesses({
    'myelin.plugins': '+encryption',
    'axoniq.axonserver.controldb-backup-location': backups
  })
  t.teardown(() => cluster.remove())
  const directoryOf = (node: string) => join(root, node)
  const properties = await cluster.autocluster('node-1')
  const start = (node: string) =>
    cluster.start(node, { directory: withSecret(directoryOf(node)), properties })
  await Promise.all(NODES.map(start))
  await cluster.formed(NODES)
  let via = 'node-1'
  const run = (...args: string[]) => cluster.succeed(via, ...args)
  const configure = (context: string, ...properties: string[]) =>
    run('configure-plugin', '-p', 'encryption', '-c', context, '-prop', ...properties)
  const rotate = async (...args: string[]) => {
    const { exitCode, output, errors } = await cluster.run(via, 'rotate-secret', ...args)
    return `${exitCode} ${output}${errors}`
  }
  const status = async () =>
    (await fetch(`${cluster.server(via).url}/internal/encryption/rotation`)).json() as Promise<{
      phase: string
      rewrappedKeys: number
    }>
  await run('register-context', '-c', 'tenant', '-n', 'node-1')
  await cluster.settled(via)
  for (const context of ['default', 'tenant']) {
    await configure(context, 'key=secret:master', 'fields=Joined:aggregate:$.email,Met:$[*].id:$[*].name')
    await run('activate-plugin', '-p', 'encryption', '-c', context)
  }
  const meet = async (context: string, count: number) => {
    const data = JSON.stringify(range(count).map(id => ({ id, name: 'x' })))
    const body = JSON.stringify({ messages: [{ payload: { type: 'Met', data } }] })
    const headers = { 'Content-Type': 'application/json' }
    const response = await fetch(`${cluster.server(via).url}/v1/events?context=${context}`, {
      method: 'POST',
      headers,
      body
    })
    if (!response.ok) throw new Error(await response.text())
  }
  await register(cluster.server(via).url, 'ada', 'ada@example.com')
  const [adaKey] = wrappedKeys(directoryOf(via)) as [string]
  await meet('default', 5000)
  await meet('tenant', 1)
  await run('backup', 'create', 'before')

  await t.test('it is refused without a former secret, or if the nodes have different new ones', async t => {
    t.match(await rotate(), /not rotated: configure the new secret as key/)
    withSecret(directoryOf('node-1'), OTHER_MASTER, 'new')
    withSecret(directoryOf('node-2'), OTHER_MASTER, 'new')
    await configure('default', 'key=secret:new', 'former-keys=secret:master')
    t.match(
      await rotate('--check'),
      /^4 The rotation has not been started.*\nnode-3 .* secret new cannot be read/
    )
    withSecret(directoryOf('node-3'), THIRD_MASTER, 'new')
    await configure('default', 'ignore-lost-keys=false')
    t.match(
      await rotate(),
      /not rotated: on node-3, the master secret differs from the one on node-1, node-2/
    )
    withSecret(directoryOf('node-3'), OTHER_MASTER, 'new')
    await configure('default', 'ignore-lost-keys=')
  })

  const stored: string[] = ['ada']
  await t.test('it survives the loss of the leader, under load', async t => {
    const leader = (await cluster.contexts(via)).find(({ context }) => context === 'default')!.leader!
    via = NODES.find(node => node !== leader)!
    const stop = new AbortController()
    const load = (async () => {
      for (let i = 0; !stop.signal.aborted; i++)
        await register(cluster.server(via).url, `s${i}`, `s${i}@example.com`).then(
          () => stored.push(`s${i}`),
          () => {}
        )
    })()
    t.teardown(() => stop.abort())
    t.not(filesWithKey(directoryOf(leader), adaKey).length, 0)
    await becomes(
      'the rotation starts',
      () => rotate('--timeout', '0'),
      /^\d (The rotation continues|All keys)/
    )
    // Without a pause, because the whole rotation takes about a second.
    while ((await status()).rewrappedKeys === 0);
    await cluster.kill(leader)
    await becomes('the new leader finishes', async () => (await status()).phase, 'done')
    stop.abort()
    await load
    t.match(
      await rotate('--check'),
      new RegExp(`^4 All keys .*\n${leader} is not known.*${leader} has not yet erased`, 's')
    )
    await start(leader)
    t.match(await rotate(), /^0 All keys/)
    for (const node of NODES) t.strictSame(filesWithKey(directoryOf(node), adaKey), [], node)
  })

  await t.test('the check names the configuration, the other tenant and the backup', async t => {
    await run('backup', 'create', 'after', '--stored-only')
    const report = await rotate('--check')
    for (const need of [
      /^3 /,
      /context default: it is listed in former-keys/,
      /context tenant: it is its master secret/,
      /backup \S+before/
    ])
      t.match(report, need)
    t.notMatch(report, /backup \S+after/)
    await configure('default', 'former-keys=')
    for (const id of stored.filter((_, i) => i % 5 === 0))
      t.strictSame(await emails(cluster.server(via).url, id), [`${id}@example.com`])
    await meet('default', 5000)
    await run('pause-plugin', '-p', 'encryption', '-c', 'tenant', '--force')
    const paused = await rotate('--check')
    t.match(paused, /context tenant: no node runs the plugin/)
    t.notMatch(paused, /context default:/)
    t.match(await run('erasures'), /rotation/)
  })

  await t.test('an earlier backup needs the former secret, under any name', async t => {
    await Promise.all(NODES.map(node => cluster.kill(node)))
    via = 'restored'
    const directory = withSecret(directoryOf(via), OTHER_MASTER)
    t.equal((await runMyelin(['backup', 'restore', join(backups, 'before')], directory)).errors, '')
    const { url } = await cluster.start(via, { directory })
    await becomes(
      'the error says what to do',
      () => run('plugins'),
      /in default on .*-prop former-keys=secret:FILE/
    )
    await t.rejects(emails(url, 'ada'))
    withSecret(withSecret(directory, MASTER, 'old'), THIRD_MASTER, 'older')
    await configure('default', 'former-keys=secret:older,secret:old')
    await becomes('the data is back', () => emails(url, 'ada'), ['ada@example.com'])
    t.match(await rotate(), /^0 All keys .* Rewrapped keys: 5001/)
    await configure('default', 'former-keys=')
    t.strictSame(await emails(url, 'ada'), ['ada@example.com'])
  })
})
