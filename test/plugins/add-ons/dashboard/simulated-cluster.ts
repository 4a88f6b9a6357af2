import type { Test } from 'tap'
import { dashboardPages, fileRoutes } from '../../../../plugins/add-ons/dashboard/documents.js'
import { StateRoutes } from '../../../../plugins/add-ons/dashboard/state-routes.js'
import { StatsCollector } from '../../../../plugins/add-ons/dashboard/stats-collector.js'
import { rootRoutes } from '../../../../plugins/rest/page-route.js'
import type { FormationStatus } from '../../../../src/cluster/index.js'
import { ManualClock, Scheduler, systemClock } from '../../../../src/kernel/index.js'
import { stagedCluster } from '../../../support/staged-cluster.js'
import { listener } from '../../rest/fixtures.js'
import { nodeStats } from './fixtures.js'

/** Starts the dashboard on a staged cluster, to test states that real nodes only pass through briefly. */
export async function start(t: Test, { streamsMax = 10, stats = nodeStats() } = {}) {
  const clock = new ManualClock()
  const wait: FormationStatus = {}
  const administration = stagedCluster(clock)
  const collector = new StatsCollector({
    stats: async () => new Map([['node-1', stats]]),
    processors: async () => [],
    clock: systemClock
  })
  const states = new StateRoutes({ administration, wait, clock }, collector, new Scheduler(clock), streamsMax)
  const http = listener(t, { contextPath: '/axon' })
  await http.listen([...rootRoutes('Myelin', '/axon', dashboardPages), ...fileRoutes(), ...states.routes])
  const streams = () => [...states.measurements()][0]!.value
  return { administration, clock, wait, streams, url: `http://127.0.0.1:${http.port}/axon` }
}

/** Starts the dashboard with 50 nodes (node-47 is down), 200 contexts and 5,000 clients, and returns its URL. */
export async function startLarge(t: Test): Promise<string> {
  const clients = Array.from({ length: 5000 }, (_, i) => ({
    id: `client-${i}`,
    application: `application-${i % 200}`,
    context: `context-${i % 200}`,
    node: `node-${1 + (i % 49)}`,
    version: '',
    tags: {}
  }))
  const connections = clients.map(({ application, context, node }, i) => ({
    application,
    context,
    node,
    instances: 1,
    sentPerSecond: i % 200,
    handledPerSecond: 1,
    errorsPerSecond: 0
  }))
  const { administration, url } = await start(t, { stats: nodeStats({ clients, connections }) })
  administration.form(...clients.slice(0, 200).map(({ context }) => context))
  for (let i = 2; i <= 50; i++) administration.addNode(`node-${i}`, i <= 3 ? undefined : [])
  administration.properties = { 'replication.failure-tolerance': '1' }
  administration.connect('node-47', false)
  return url
}
