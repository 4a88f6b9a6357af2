import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { ServerProcess } from '../support/server-process.js'
import { myelin } from './content/feature.js'
import { featuresOf, propertiesOf, SMALL_FILES, writeToCluster } from './content/index.js'
import {
  archivePath,
  autocluster,
  NODES,
  reserveSavedAddresses,
  savedAddress,
  waitUntilFormed
} from './last-release.js'

// Saves the server of a release together with data written by it. See README.md.
if (process.argv[2] === undefined) throw new Error('usage: save-release.js BUILT_CHECKOUT')
const checkout = resolve(process.argv[2])
const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8')) as { version: string }

/** Later than the shutdown of the nodes, and earlier than the clock that `saved-data.slow.test.ts` starts them with. */
const dueMs = Date.now() + 3_600_000

save('server', checkout, ['package.json', 'bin', 'dist/bundle'])
await Promise.all([saveSingleNode('stopped', 'SIGTERM'), saveSingleNode('killed', 'SIGKILL'), saveCluster()])

async function saveSingleNode(name: string, signal: NodeJS.Signals): Promise<void> {
  const properties = { ...SMALL_FILES, ...propertiesOf(version), 'axoniq.axonserver.name': 'single' }
  const server = await ServerProcess.start({ checkout, properties })
  for (const feature of featuresOf(version, 'node')) await feature.write(server, { dueMs })
  if (signal === 'SIGTERM') await saveBackup(server)
  await server.stop(signal)
  save(name, server.directory)
  await server.remove()
}

async function saveBackup(server: ServerProcess): Promise<void> {
  await myelin(server, 'backup create backup')
  save('backup', server.directory, ['backup'])
}

/** Stops the first node gracefully and kills the others, so that the next start has to read both a checkpoint and journals. */
async function saveCluster(): Promise<void> {
  await reserveSavedAddresses()
  const firstPort = savedAddress(NODES[0])['axoniq.axonserver.internal-port']!
  const nodes = new ClusterProcesses({ ...SMALL_FILES, ...propertiesOf(version), ...autocluster(firstPort) })
  const start = (name: string) => nodes.start(name, { checkout, properties: savedAddress(name) })
  for (const name of NODES) await start(name)
  await waitUntilFormed(nodes)
  await writeToCluster(nodes, version, dueMs, start)
  for (const name of NODES) await nodes.server(name).stop(name === NODES[0] ? 'SIGTERM' : 'SIGKILL')
  for (const name of NODES) save(name, nodes.server(name).directory)
  await nodes.remove()
}

function save(name: string, directory: string, paths = ['data']): void {
  const archive = archivePath(name, version)
  mkdirSync(dirname(archive), { recursive: true })
  execFileSync('tar', ['czf', archive, '-C', directory, ...paths])
  console.log(archive)
}
