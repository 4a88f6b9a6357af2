import type { Test } from 'tap'
import { Kernel } from '../../src/kernel/kernel.js'
import { GrpcEndpoint } from '../../src/wire/grpc/service-api.js'
import { HttpEndpoint } from '../../src/wire/http/http-routes.js'
import type { ServerProcess } from '../support/server-process.js'

/** A node that is either embedded or a process. */
export type RunningNode = Pick<ServerProcess, 'address' | 'url' | 'output'>

/**
 * Starts a standalone node in this process, on the working directory of a `ServerProcess`, and stops it after the test. It starts several
 * times faster than a process, but cannot be killed.
 */
export async function startEmbedded(t: Test, directory: string, properties: Record<string, string>) {
  const all = {
    'axoniq.axonserver.hostname': 'localhost',
    'axoniq.axonserver.port': '0',
    'axoniq.axonserver.internal-port': '0',
    'server.port': '0',
    'axoniq.axonserver.standalone': 'true',
    ...properties
  }
  let output = ''
  const write = (line: string, done?: () => void) => {
    output += line
    done?.()
    return true
  }
  const argv = Object.entries(all).map(([name, value]) => `--${name}=${value}`)
  const kernel = await Kernel.start({ argv, env: {}, cwd: directory, output: { write } })
  t.teardown(() => kernel.stop())
  return {
    address: `localhost:${kernel.resolve(GrpcEndpoint).port}`,
    url: `http://localhost:${kernel.resolve(HttpEndpoint).port}`,
    get output() {
      return output
    },
    stop: () => kernel.stop()
  }
}
