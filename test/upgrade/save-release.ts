import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { ServerProcess } from '../support/server-process.js'
import { writeContent } from './content.js'
import { archiveOf, autocluster, formed, NODES, savedAddress } from './last-release.js'

// Saves the server of a release and data that it wrote: see README.md.
if (process.argv[2] === undefined) throw new Error('usage: save-release.js BUILT_CHECKOUT')
const checkout = resolve(process.argv[2])
const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string }

/** Small files, so that the events fill several of them. */
const SMALL = { 'axoniq.axonserver.event.segment-size': '4KB', 'myelin.journal.reserve-size': '4KB' }

save('server', checkout, ['package.json', 'bin', 'dist/bundle'])
await saveLoneNode('stopped', 'SIGTERM')
await saveLoneNode('killed', 'SIGKILL')
await saveCluster()

async function saveLoneNode(name: string, signal: NodeJS.Signals): Promise<void> {
  const server = await ServerProcess.start({
    checkout,
    properties: { ...SMALL, 'axoniq.axonserver.name': 'lone' }
  })
  await writeContent(server)
  await server.stop(signal)
  save(name, server.directory)
  server.remove()
}

/** The first node is stopped and the others are killed, so the next start has both a checkpoint and journals to read. */
async function saveCluster(): Promise<void> {
  const firstPort = savedAddress(NODES[0])['axoniq.axonserver.internal-port']!
  const nodes = new ClusterProcesses({ ...SMALL, ...autocluster(firstPort) })
  for (const name of NODES) await nodes.start(name, { checkout, properties: savedAddress(name) })
  await formed(nodes)
  await writeContent(nodes.server(NODES[0]))
  for (const name of NODES) await nodes.server(name).stop(name === NODES[0] ? 'SIGTERM' : 'SIGKILL')
  for (const name of NODES) save(name, nodes.server(name).directory)
  await nodes.remove()
}

function save(name: string, directory: string, paths = ['data']): void {
  const archive = archiveOf(name, version)
  mkdirSync(dirname(archive), { recursive: true })
  execFileSync('tar', ['czf', archive, '-C', directory, ...paths])
  console.log(archive)
}
