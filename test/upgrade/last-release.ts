import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import semver from 'semver'
import { readProduct } from '../../src/kernel/index.js'
import type { ClusterProcesses } from '../support/cluster-processes.js'
import { repository } from '../support/repository.js'
import { until } from '../support/until.js'

const RELEASES = join(repository, 'test/upgrade/releases')

const SAVED_RELEASES = readdirSync(RELEASES).filter(name => /^\d/.test(name))

/** The release before this version, with which it must be able to share a cluster. */
export const LAST_RELEASE = semver
  .rsort(SAVED_RELEASES)
  .find(release => semver.lt(release, readProduct().version))!

/** The releases before that one. This version opens their data only after the last release has started on it. */
export const OLDER_RELEASES = SAVED_RELEASES.filter(release => semver.lt(release, LAST_RELEASE))

export const NODES = ['node-1', 'node-2', 'node-3'] as const

/** Returns the path of one of the archives that `save-release.ts` writes for a release. */
export function archivePath(name: string, release: string): string {
  return join(RELEASES, release, `${name}.tar.gz`)
}

/** Unpacks an archive of a release into a temporary directory, which is removed when this process exits. */
export function unpack(name: string, release: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'myelin-release-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  execFileSync('tar', ['xzf', archivePath(name, release), '-C', directory])
  return directory
}

/**
 * Unpacks the data of a node. A killed node has left the lock file of another machine, which the next start waits several seconds for, so
 * it is removed.
 */
export function unpackUnlocked(name: string, release: string): string {
  const directory = unpack(name, release)
  rmSync(join(directory, 'data/_journal/lock'), { force: true })
  return directory
}

/** Unpacks the server of a release, for the `checkout` option of `ServerProcess`. It uses this checkout's storage engines. */
export function releaseServer(release: string): string {
  const directory = unpack('server', release)
  for (const path of ['node_modules', 'dist/engines'])
    symlinkSync(join(repository, path), join(directory, path))
  return directory
}

/**
 * Returns the internal port property of a saved node. The ports are fixed because the cluster's data contains them, and are below the range
 * of `freePorts`. Call `reserveSavedAddresses` first.
 */
export function savedAddress(node: string): Record<string, string> {
  return { 'axoniq.axonserver.internal-port': `971${node.at(-1)}` }
}

/** Waits until no other process uses the saved addresses, and keeps others from them until the returned function is called. */
export async function reserveSavedAddresses(): Promise<() => void> {
  const lock = createServer().unref()
  const isAcquired = () => once(lock.listen(9710, '127.0.0.1'), 'listening').then(Boolean, () => false)
  await until('port 9710 is free, which guards the ports of the saved nodes', isAcquired, 300_000)
  return () => void lock.close()
}

/** Returns the properties that make the nodes form a cluster automatically. */
export function autocluster(firstPort: number | string): Record<string, string> {
  return {
    'axoniq.axonserver.autocluster.first': `localhost:${firstPort}`,
    'axoniq.axonserver.autocluster.contexts': '_admin,default'
  }
}

/** Waits until every node sees all nodes in `_admin` and `default`, and a leader for every context. */
export async function waitUntilFormed(nodes: ClusterProcesses): Promise<void> {
  for (const name of NODES) {
    await until(`${name} sees all members`, async () => {
      const contexts = await nodes.contexts(name)
      return ['_admin', 'default'].every(required =>
        contexts.some(({ context, roles }) => context === required && roles.length === NODES.length)
      )
    })
    await nodes.settled(name)
  }
}

/** Makes this node the leader of all contexts in the replication group `default`. */
export async function makeLeader(nodes: ClusterProcesses, name: string): Promise<void> {
  await until(`${name} is leader`, async () => {
    const { exitCode } = await nodes.run(name, 'transfer-leadership', '-g', 'default', '-n', name)
    const contexts = await nodes.contexts(name)
    return exitCode === 0 && contexts.some(({ context, leader }) => context === 'default' && leader === name)
  })
}
