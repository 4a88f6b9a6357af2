import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const SOCKET = 'profiler.sock'

/** The environment variables that let `profile` attach to a Node.js process. */
export const PROFILER_ENVIRONMENT = {
  NODE_OPTIONS: `--require ${JSON.stringify(fileURLToPath(new URL('profiler-agent.cjs', import.meta.url)))}`,
  BENCH_PROFILER_SOCKET: SOCKET
}

/** Writes a V8 CPU profile of the main thread of the process that runs in `directory`, covering only the time that `work` takes. */
export async function profile(directory: string, file: string, work: () => Promise<unknown>): Promise<void> {
  const socket = connect({ path: join(directory, SOCKET), allowHalfOpen: true })
  await once(socket, 'readable')
  await work().finally(() => socket.end())
  await writeFile(file, socket)
}
