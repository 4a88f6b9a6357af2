import type { Test } from 'tap'
import type { Schema } from '../../src/client/index.js'
import type { Dependency, Resolved } from '../../src/kernel/index.js'
import { definePlugin } from '../../src/plugin-api.js'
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

/** Returns a plugin through which a test gets at one of a node's services. `service` works once that node has started. */
export function probeOf<D extends Dependency>(dependency: D) {
  let injected: Resolved<D>
  const plugin = definePlugin({
    name: 'probe',
    version: '1.0.0',
    kernel: '*',
    inject: dependency,
    start(service) {
      injected = service
    }
  })
  return { plugin, service: () => injected }
}
