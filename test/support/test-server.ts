import type { Test } from 'tap'
import type { Schema } from '../../src/client/index.js'
import { startServer, type TestServer, type TestServerOptions } from '../../src/testing.js'

/** Starts a node in this process, and stops it after the test. */
export async function testServer<S extends Schema = Schema>(
  t: Test,
  options?: TestServerOptions
): Promise<TestServer<S>> {
  const server = await startServer<S>(options)
  t.teardown(() => server.stop())
  return server
}
