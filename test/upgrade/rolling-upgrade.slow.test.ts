import semver from 'semver'
import t, { type Test } from 'tap'
import { rpcs } from '../../src/client/entry.js'
import { collect } from '../client/support/helpers.js'
import { Application } from '../cluster/processes/application.js'
import { command } from '../messaging/fixtures.js'
import { classicEvent } from '../plugins/add-ons/import-export/fixture.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { becomes } from '../support/retry.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { withClient } from './content/feature.js'
import {
  checkCluster,
  featuresOf,
  propertiesOf,
  resumeFeatures,
  SMALL_FILES,
  writeToCluster
} from './content/index.js'
import { GATED_FEATURES, type GatedFeature, IDLE_PLUGIN } from './gated-features.js'
import {
  autocluster,
  LAST_RELEASE,
  makeLeader,
  NODES,
  releaseServer,
  waitUntilFormed
} from './last-release.js'
import { startClient, workloads } from './load.js'

/** Number of operations that each client must complete in each stage, under each leader. */
const STEPS_MIN = 10

const isReleased = ({ since }: { readonly since: string }) => semver.lte(since, LAST_RELEASE)

t.test(`a cluster of ${LAST_RELEASE} is upgraded node by node under load`, { timeout: 600_000 }, async t => {
  const needed = propertiesOf(LAST_RELEASE)
  const idle = `+${testDirectory(t, { 'idle.mjs': IDLE_PLUGIN })}/idle.mjs`
  const plugins = { 'myelin.plugins': [needed['myelin.plugins'] ?? [], '+webhook', idle].flat().join() }
  const nodes = new ClusterProcesses({ ...SMALL_FILES, ...needed })
  t.teardown(() => nodes.remove())
  const checkout = releaseServer(LAST_RELEASE)
  const properties = {
    ...autocluster((await nodes.ports(NODES[0])).internal),
    ...plugins
  }
  const startRelease = (name: string) => nodes.start(name, { checkout, properties })
  await Promise.all(NODES.map(startRelease))
  await waitUntilFormed(nodes)
  await writeToCluster(nodes, LAST_RELEASE, Date.now(), startRelease)

  const load = workloads().filter(isReleased)
  for (const workload of load) await workload.prepare?.(nodes.server(NODES[0]))
  const clients = load.flatMap(workload =>
    NODES.map(name => startClient(workload, name, () => nodes.server(name)))
  )
  const stopLoad = () => Promise.all(clients.map(client => client.stop()))
  t.teardown(stopLoad)

  for (const upgraded of NODES) {
    t.equal(await nodes.server(upgraded).stop(), 0, `${upgraded} stops`)
    await nodes.start(upgraded, { properties: plugins })
    await waitUntilFormed(nodes)
    // The last node runs the old version until the final stage, while the first node runs the new version from the first stage on.
    for (const leader of [NODES[2], NODES[0]]) {
      await makeLeader(nodes, leader)
      const targets = clients.map(({ acknowledged }) => acknowledged.length + STEPS_MIN)
      const stalled = () =>
        clients
          .filter(({ acknowledged }, i) => acknowledged.length < targets[i]!)
          .map(({ workload, node }) => `${workload.name} on ${node}`)
      await becomes(`no client stalls while ${leader} is leader`, stalled, [])
      await checkGatedFeatures(t, nodes, upgraded, leader)
      await checkForwardedSchedules(t, nodes)
    }
    await checkCommands(t, nodes, upgraded)
    await checkCommandLine(t, nodes)
    await checkCluster(t, nodes, LAST_RELEASE)
  }

  await stopLoad()
  for (const workload of load) {
    const acknowledged = clients.flatMap(client => (client.workload === workload ? client.acknowledged : []))
    for (const name of NODES)
      await t.resolves(workload.verify(nodes.server(name), acknowledged), `${workload.name}, on ${name}`)
  }
  await resumeFeatures(t, featuresOf(LAST_RELEASE, 'cluster'), nodes.server(NODES[0]))
  const contextsOn = async (name: string) => (await nodes.contexts(name)).map(({ context }) => context).sort()
  for (const name of NODES)
    await becomes(`${name} has all contexts`, () => contextsOn(name), await contextsOn(NODES[0]))
})

/**
 * Checks that features of the last release work in a mixed-version cluster, and that newer ones are rejected until all nodes are upgraded.
 */
async function checkGatedFeatures(t: Test, nodes: ClusterProcesses, upgraded: string, leader: string) {
  const check = async (feature: GatedFeature) => {
    const works = isReleased(feature) || upgraded === NODES[2]
    // Only a leader on the new version can explain the rejection.
    if (!works && leader !== NODES[0]) return
    const what = `${feature.name} ${works ? 'works' : 'is rejected'} after upgrading ${upgraded}, with ${leader} as leader`
    const attempt = async () => {
      if (!works) await makeLeader(nodes, leader)
      return feature.attempt(nodes.server(upgraded), `${upgraded}-${leader}`)
    }
    await t.resolves(becomes(what, attempt, works ? feature.accepted : feature.refused), what)
  }
  await Promise.all(GATED_FEATURES.map(check))
}

/** Checks that the first and the last node can forward a Java client's key to each other. The last release uses a path of its own for that. */
async function checkForwardedSchedules(t: Test, nodes: ClusterProcesses): Promise<void> {
  const { RescheduleEvent, CancelScheduledEvent } = rpcs.EventScheduler
  const request = { token: 'key:forwarded', instant: 9e12, event: classicEvent('', 0) }
  for (const name of [NODES[0], NODES[2]]) {
    const schedule = () =>
      withClient(nodes.server(name), 'default', async client => {
        const [scheduled] = await collect(client.call(RescheduleEvent, [request]))
        await collect(client.call(CancelScheduledEvent, [scheduled!]))
        return scheduled!.token
      })
    await t.resolves(becomes(`${name} accepts a key`, schedule, request.token))
  }
}

/** Checks that three applications, which the cluster spreads across its nodes, can send commands to each other. */
async function checkCommands(t: Test, nodes: ClusterProcesses, round: string): Promise<void> {
  const applications: Application[] = []
  t.teardown(() => Promise.all(applications.map(application => application.close())))
  for (const name of NODES) {
    const ports = [nodes.server(name).grpcPort]
    applications.push(new Application({ clientId: `${round}-${name}`, ports, commands: [name] }))
    await applications.at(-1)!.port()
  }
  for (const sender of applications) {
    for (const name of NODES)
      await until(`${name} is handled`, async () => (await sender.send(command({ name }))) === '')
  }
  await Promise.all(applications.map(application => application.close()))
}

/** Checks that this version's commands work on the node that is upgraded last. */
async function checkCommandLine(t: Test, nodes: ClusterProcesses): Promise<void> {
  const status = async () => (await nodes.run(NODES[2], 'status')).output
  await t.resolves(becomes('the contexts that were just created have leaders', status, /^(OK|WARNING) - /))
  t.match(await nodes.run(NODES[2], 'repair', '-c', 'default', '--forget-directories'), { exitCode: 0 })
}
