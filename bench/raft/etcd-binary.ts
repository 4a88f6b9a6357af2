import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const MODULE = 'go.etcd.io/etcd/server/v3'
const BUILD_DEADLINE_MS = 10 * 60_000

export interface EtcdBinary {
  readonly path: string
  readonly version: string
  remove(): void
}

/** Finds an etcd binary: the named file, one built from source, or the installed one. Returns the reason if none is available. */
export function findEtcd(named: string | undefined, fromSource: boolean): EtcdBinary | string {
  if (named !== undefined) return versionOf(named) ?? `${named} is not an etcd binary`
  if (fromSource) return buildEtcd()
  return (
    versionOf('etcd') ??
    'etcd is not installed (Debian: apt-get install etcd-server). Pass --etcd FILE, or --etcd-from-source to build it with Go'
  )
}

function versionOf(path: string, remove = () => {}): EtcdBinary | undefined {
  const { status, stdout } = spawnSync(path, ['--version'], { encoding: 'utf8' })
  if (status !== 0) return undefined
  return { path, version: /etcd Version: (\S+)/.exec(stdout)?.[1] ?? '(unknown version)', remove }
}

function buildEtcd(): EtcdBinary | string {
  const go = ['go', '/usr/local/go/bin/go'].find(path => spawnSync(path, ['version']).status === 0)
  if (go === undefined) return 'cannot build etcd from source: Go is not installed'
  const directory = mkdtempSync(join(tmpdir(), 'myelin-etcd-'))
  const remove = () => rmSync(directory, { recursive: true, force: true })
  for (const args of [
    ['mod', 'init', 'etcdpeer'],
    ['get', `${MODULE}@latest`],
    ['build', '-o', 'etcd', MODULE]
  ]) {
    const built = spawnSync(go, args, { cwd: directory, encoding: 'utf8', timeout: BUILD_DEADLINE_MS })
    if (built.status === 0) continue
    remove()
    return `failed to build etcd from source: go ${args[0]}: ${built.stderr.trim().split('\n').at(-1)}`
  }
  return versionOf(join(directory, 'etcd'), remove)!
}
