import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type BindingName, findBindingByName } from '../../../../plugins/rocksdb/bindings.js'
import type { EngineStore } from '../../../../plugins/rocksdb/engine-store.js'
import { findInstalledBinding } from '../../../../plugins/rocksdb/installed-binding.js'
import { createStateStore } from '../../../../plugins/rocksdb/open-state-store.js'
import { probeBinding } from '../../../../plugins/rocksdb/probe.js'
import { currentRuntime } from '../../../../plugins/rocksdb/runtime.js'
import { verifyBinding } from '../../../../plugins/rocksdb/verify-binding.js'
import { type Logger, silentLogger } from '../../../../src/kernel/index.js'
import { NodeFileSystem } from '../../../../src/storage/index.js'
import { sharesProcess } from '../../../runner/test-kinds.js'

export async function temporaryDirectory(t: Test): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'myelin-state-'))
  t.teardown(() => rm(directory, { recursive: true, force: true }))
  return directory
}

export function storeIn(directory: string, engine: string, log: Logger = silentLogger): EngineStore {
  const file = process.argv[1]!.replace(/\.js$/, '.ts')
  // A process keeps the first engine that it loads, and other files need the one that a server chooses.
  assert(
    engine === 'auto' || engine === 'harperfast' || !file.endsWith('.test.ts') || !sharesProcess(file),
    `a file that loads ${engine} must have .isolated. in its name`
  )
  return createStateStore({ directory, engine, createdBy: 'a test', fs: new NodeFileSystem(), log })
}

/** Returns the reason to skip a binding's tests on this machine, or undefined if the binding works. */
export async function reasonToSkip(t: Test, name: BindingName): Promise<string | undefined> {
  const installed = findInstalledBinding(findBindingByName(name)!)
  if (installed === undefined) return `${name} is not installed`
  const directory = await temporaryDirectory(t)
  const result = await verifyBinding(installed, currentRuntime(), {
    find: async () => undefined,
    store: async () => {},
    probe: candidate => probeBinding(candidate, directory)
  })
  return result.works ? undefined : `${name} does not work here: ${result.why}`
}
