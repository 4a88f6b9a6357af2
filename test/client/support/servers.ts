import assert from 'node:assert/strict'
import type { Test } from 'tap'
import { allSettled } from '../../support/cluster-processes.js'
import { runInProcess } from '../../support/command-line.js'
import { ServerProcess } from '../../support/server-process.js'

export const CONTEXTS = { classic: 'default', dcb: 'tagged' }

/** Starts a node with a context of each kind, and removes it after the test. */
export async function startServer(t: Test, properties: Record<string, string> = {}): Promise<ServerProcess> {
  const server = await ServerProcess.start({ properties })
  t.teardown(() => server.remove())
  await addDcbContext(server, CONTEXTS.dcb)
  return server
}

export async function addDcbContext({ url }: ServerProcess, name: string): Promise<void> {
  const { exitCode, errors } = await runInProcess([
    'register-context',
    '-c',
    name,
    '-g',
    'default',
    '--dcb',
    '-S',
    url
  ])
  assert.equal(exitCode, 0, errors)
  await allSettled(url)
}
