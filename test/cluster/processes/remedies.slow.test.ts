import { randomUUID } from 'node:crypto'
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { AdminClient } from '../../../src/cli/commands/admin/admin-client.js'
import { formatFinding } from '../../../src/cli/commands/admin/cluster.js'
import { ParsedArguments } from '../../../src/cli/options.js'
import { HealthEvaluator } from '../../../src/cluster/health/evaluator.js'
import { ComponentMonitor, type Finding, type HealthReport } from '../../../src/cluster/index.js'
import { systemClock } from '../../../src/kernel/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { BytesClient } from '../../support/bytes-client.js'
import { missingProgram } from '../../support/client-checks.js'
import { ClusterProcesses, type ListedContext } from '../../support/cluster-processes.js'
import { FINDING_KINDS, type FindingKind } from '../../support/declarations.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'
import { failingComponents } from '../health/failing-components.js'
import { commandsIn, observe, SITUATIONS, type Situation } from '../health/situations.js'
import { operatorShell } from './operator-shell.js'
import { Security } from './security.js'

const NAMES = ['a', 'b', 'c']
const APPEND = '/io.axoniq.axonserver.grpc.event.EventStore/AppendEvent'
const TENANT_TOKEN = 'the-token-of-the-tenant'
const options = { skip: missingProgram('script') ?? false, timeout: 400_000 }

t.test('the commands of every kind of finding work as printed', options, async t => {
  const security = new Security()
  const cluster = new ClusterProcesses({
    ...security.properties,
    'axoniq.axonserver.event.segment-size': '1MB',
    'myelin.backup.age-max': '1d',
    'myelin.backup.time-percent': '100'
  })
  t.teardown(() => cluster.remove().finally(() => security.remove()))
  const start = (name: string) =>
    cluster.start(name, { properties: { 'server.servlet.context-path': `/ops/${name}` } })
  const startEmpty = (name: string) => {
    rmSync(join(cluster.server(name).directory, 'data'), { recursive: true })
    return start(name)
  }
  await Promise.all(NAMES.map(start))
  const ports = new Map(
    await Promise.all(NAMES.map(async name => [name, await cluster.ports(name)] as const))
  )
  const urlOf = (name: string) => `https://localhost:${ports.get(name)!.http}/ops/${name}`
  const api = (name: string) => new AdminClient({ server: urlOf(name), isJson: false, ...security.operator })
  const findingsOn = async (name: string) => {
    // Each request runs all health checks, so poll slowly.
    await sleep(200)
    return (await api(name).get<HealthReport>('/v1/public/health-report', 60_000)).findings
  }
  const untilGone = (node: string, kind: FindingKind) =>
    until(`${node} reports no ${kind}`, async () => (await findingsOn(node)).every(one => one.kind !== kind))
  const settled = () =>
    until('no change is pending', async () =>
      (await api('a').get<ListedContext[]>('/v1/public/context', 60_000)).every(
        one => !one.changePending && one.leader !== null
      )
    )
  const createContext = (context: string, roles: Record<string, string>) =>
    api('a').change('POST', '/v1/context', {
      context,
      roles: Object.entries(roles).map(([node, role]) => ({ node, role }))
    })

  const shell = operatorShell(testDirectory(t, { 'my ca.pem': readFileSync(security.authorityFile, 'utf8') }))
  const token = security.operator.token!
  const covered = new Set<string>()
  const succeeded = new Set<string>()
  const run = async (t: Test, line: string, typed?: string) => {
    const { exitCode, output } = await shell(line, { token, ...(typed && { typed }) })
    if (t.equal(exitCode, 0, line, { output })) succeeded.add(line)
    return output
  }
  const commandsOf = (t: Test, { kind, remedy }: Finding, printed: string) => {
    t.equal(
      commandsIn(remedy).length,
      remedy.match(/myelin [a-z]/g)?.length,
      `${kind} has only complete commands`
    )
    covered.add(kind)
    return commandsIn(printed)
  }
  /**
   * Waits for a real finding, and returns its commands from the output of `myelin status` on that node. During an election, a remedy may
   * only tell the operator to check the status again.
   */
  const printedBy = async (t: Test, node: string, kind: FindingKind): Promise<string[]> => {
    const isActionable = (one: Finding) => one.kind === kind && !one.remedy.includes(': myelin status ')
    let finding: Finding | undefined
    let line: string | undefined
    await until(`${node} prints a remedy for ${kind}`, async () => {
      finding = (await findingsOn(node)).find(isActionable)
      if (finding === undefined) return false
      const { output } = await shell(`myelin status --cacert 'my ca.pem' -S ${urlOf(node)}`, { token })
      line = output
        .split('\n')
        .find(one => one.startsWith(finding!.title) && !one.includes(': myelin status '))
      return line !== undefined
    })
    return commandsOf(t, finding!, line!)
  }
  const follow = async (t: Test, node: string, kind: FindingKind, typed?: string) => {
    await run(t, (await printedBy(t, node, kind))[0]!, typed)
    await untilGone(node, kind)
  }
  /** Derives the findings of a made-up situation, but with the real addresses. Runs each of their commands that has not run yet. */
  const followMadeUp = async (t: Test, situation: Omit<Situation, 'commands'>, kind?: string) => {
    const facts = observe(situation, name => {
      const real = name === 'd' ? 'a' : name
      const { http: httpPort, internal: grpcInternalPort } = ports.get(real)!
      const http = { scheme: 'https', contextPath: `/ops/${real}` } as const
      return { hostName: 'localhost', internalHostName: 'localhost', httpPort, grpcInternalPort, http }
    })
    const evaluator = new HealthEvaluator()
    evaluator.evaluate(facts, 0)
    for (const finding of evaluator
      .evaluate(facts, 60_000)
      .findings.filter(one => one.kind === (kind ?? one.kind)))
      for (const line of commandsOf(
        t,
        finding,
        formatFinding(finding, new ParsedArguments({ cacert: 'my ca.pem' }))
      ))
        if (!succeeded.has(line)) await run(t, line)
  }
  const followSituations = async (t: Test, ...names: (keyof typeof SITUATIONS)[]) => {
    for (const name of names) await followMadeUp(t, SITUATIONS[name], SITUATIONS[name].kind ?? name)
  }
  const append = async (context: string, count: number, bytes: number) => {
    const client = new BytesClient(cluster.server('c').address, context, {
      ...security.client,
      token: TENANT_TOKEN
    })
    const events = Array.from({ length: count }, () => event(randomUUID(), 0, 1, 'x'.repeat(bytes)))
    try {
      for (const one of events)
        await new Promise((resolve, reject) =>
          client.clientStream(APPEND, (error, reply) => (error ? reject(error) : resolve(reply))).end(one)
        )
    } finally {
      client.close()
    }
  }

  // Only a is a member of `_admin`, so the commands that b and c print must go to another node.
  await run(t, `myelin init-cluster --cacert 'my ca.pem' -S ${urlOf('a')}`)
  for (const name of ['b', 'c'])
    await api(name).change('POST', '/v1/cluster', {
      internalHostName: 'localhost',
      internalGrpcPort: ports.get('a')!.internal,
      noContexts: true
    })
  await createContext('x', { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' })
  await createContext('solo', { c: 'PRIMARY' })
  const roles = ['x', 'solo'].map(context => ({ context, roles: ['USE_CONTEXT', 'CONTEXT_ADMIN'] }))
  await api('a').change('POST', '/v1/applications', { name: 'tenant', token: TENANT_TOKEN, roles })
  await settled()
  await append('solo', 8, 200_000)

  await t.test('backups', async t => {
    await follow(t, 'c', 'backupOverdue')
    // This backup is not current, because c does not store `default`.
    await api('c').change('POST', '/internal/backups', { folder: 'partial' })
    await follow(t, 'b', 'backupFailed')
  })

  await t.test('contexts with few replicas', async t => {
    await createContext('small', { a: 'PRIMARY', b: 'PRIMARY' })
    for (const context of ['_admin', 'default', 'solo'])
      await api('a').change('PATCH', `/v1/context/${context}`, { 'replication.failure-tolerance': '0' })
    await follow(t, 'b', 'redundancyLow')
    await api('a').change('DELETE', '/v1/context/small')
  })

  await t.test('faults that are too slow or too rare to cause', async t => {
    for (const name of NAMES)
      await until(`${name} is healthy`, async () => (await findingsOn(name)).length === 0)
    const components = await failingComponents(t, security.properties)
    const monitor = new ComponentMonitor(() => components, systemClock, Object.keys(FINDING_KINDS))
    await monitor.refresh()
    await followMadeUp(t, { nodes: { b: { problems: monitor.problems } } })
    await followSituations(
      t,
      'notJoined',
      'noLeader',
      'commitsBlocked',
      'disksFull',
      'replicaUnhealthy',
      'copyLate',
      'copyIncomplete',
      'storeHeld'
    )
    await followSituations(
      t,
      'oldEventsMissing',
      'appendsNeedOldEvents',
      'changeFailing',
      'dataQuarantined',
      'dataUnclaimed',
      'storageFailed',
      'deletionSuspended',
      'scrubFailing'
    )
    await followSituations(t, 'backupNotEnforced', 'propertyIneffective')
    await followSituations(t, 'replicaRolledBack', 'stateDiffers', 'corruptEvents')
    await settled()
  })

  await t.test('a backup node that lacks contexts', async t => {
    await api('a').change('PUT', '/internal/cluster/c/role', { role: 'PASSIVE_BACKUP', futureOnly: true })
    const [clear, add] = await printedBy(t, 'b', 'backupLacksContext')
    await run(t, add!)
    await untilGone('b', 'backupLacksContext')
    await run(t, clear!)
    await api('a').change('DELETE', '/v1/context/default/c')
    await settled()
  })

  await t.test('a quota, which the tenant cannot raise', async t => {
    // The context is first close to its quota, and then beyond it.
    for (const quota of ['1650KB', '1MB']) {
      await api('a').change('PATCH', '/v1/context/solo', { 'storage.quota': quota })
      const [line] = await printedBy(t, 'b', 'quotaLow')
      t.match(await shell(line!, { token: TENANT_TOKEN }), { output: /403 Forbidden/ })
      await run(t, line!)
      await untilGone('b', 'quotaLow')
    }
    await t.resolves(append('solo', 1, 10))
  })

  await t.test('receipts at their limit', async t => {
    await api('a').change('PATCH', '/v1/context/solo', { 'receipts.max': '1' })
    await run(t, `myelin append Paid '{}' -c solo --idempotency-key k --cacert 'my ca.pem' -S ${urlOf('c')}`)
    await follow(t, 'b', 'receiptsNearlyFull')
  })

  await t.test('disarmed schedules', async t => {
    await run(t, `myelin schedules disarm -c solo --cacert 'my ca.pem' -S ${urlOf('c')}`, 'solo')
    await follow(t, 'b', 'schedulesDisarmed', 'solo')
  })

  await t.test('a disarmed copy', async t => {
    await run(t, `myelin recover-context -c solo --into copy --cacert 'my ca.pem' -S ${urlOf('c')}`)
    await createContext('copy', { c: 'PRIMARY' })
    await follow(t, 'b', 'copyDisarmed', 'copy')
    await api('a').change('DELETE', '/v1/context/copy')
    await settled()
  })

  await t.test('corrupt events', async t => {
    const directory = join(cluster.server('c').directory, 'data', 'solo')
    const file = join(directory, readdirSync(directory).find(name => name.endsWith('.events'))!)
    const corrupt = async () => {
      writeFileSync(file, readFileSync(file).fill(0, 100_000, 100_100), { flag: 'r+' })
      await api('c').change('POST', '/internal/scrub?context=solo')
      return printedBy(t, 'b', 'eventsUnreadable')
    }
    t.match(await run(t, (await corrupt())[0]!), /Repaired tokens 0/)
    await untilGone('b', 'eventsUnreadable')
    await api('c').change('POST', '/internal/repair', { context: 'solo', forgetDirectories: true })
    t.match(await run(t, (await corrupt())[1]!, 'solo'), /Type solo to confirm.*placeholder events/s)
    await api('a').change('DELETE', '/v1/context/solo')
  })

  await t.test('a node that is down, and then empty', async t => {
    await createContext('guarded', { a: 'PRIMARY', b: 'ACTIVE_BACKUP' })
    await createContext('pair', { b: 'PRIMARY', c: 'PRIMARY' })
    await settled()
    await cluster.kill('b')
    await follow(t, 'c', 'backupMissing')
    await follow(t, 'a', 'noMajority', 'c')
    await startEmpty('b')
    await follow(t, 'a', 'nodeEmpty')
    await api('a').change('DELETE', '/v1/context/pair')
    await settled()
  })

  await t.test('lost nodes', async t => {
    await cluster.kill('c')
    await follow(t, 'b', 'nodeSilent')
    await settled()
    await api('a').change('POST', '/v1/context/_admin/b?role=PRIMARY')
    await settled()
    await cluster.kill('a')
    await startEmpty('a')
    const [line] = await printedBy(t, 'b', 'copiesLost')
    t.match(await shell(line!, { token, typed: 'yes' }), { exitCode: 1, output: /Nothing was changed/ })
    await run(t, line!, 'b')
    await untilGone('b', 'copiesLost')
    // The same command lines have just run, in the states in which they make sense.
    await followSituations(t, 'splitCluster', 'historyForked', 'plannedNodeMissing', 'nodeCutOff')
  })

  t.same(
    Object.keys(FINDING_KINDS).filter(kind => !covered.has(kind)),
    [],
    'every kind is covered'
  )
})
