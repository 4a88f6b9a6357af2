import { setTimeout as delay } from 'node:timers/promises'
import type { ContextJson, CreateContextBody, PluginJson } from '../../../src/api/index.js'
import type { AdminClient } from '../../../src/cli/commands/admin/admin-client.js'
import { isValidName } from '../../../src/cluster/index.js'
import type { Connections } from './connections.js'
import { ServerLog } from './server-log.js'

const CREATION_MS_MAX = 60_000

/** Throws for a name that the server would refuse, so that a dry run does too. */
export function checkContextName(context: string): void {
  if (!isValidName(context))
    throw new Error(`"${context}" is not a valid name for a context that stores events`)
}

/** Creates the context that an import writes to, and waits until it has a leader. */
export async function createContext(
  server: AdminClient,
  connections: Connections,
  { context, isDcb }: { readonly context: string; readonly isDcb: boolean },
  signal: AbortSignal
): Promise<ServerLog> {
  await server.change<CreateContextBody>('POST', '/v1/context', { context, dcbContext: isDcb })
  const deadlineMs = performance.now() + CREATION_MS_MAX
  const isReady = (other: ContextJson) => other.context === context && other.leader !== null
  while (!(await server.get<ContextJson[]>('/v1/public/context')).some(isReady)) {
    if (performance.now() > deadlineMs)
      throw new Error(
        `Context ${context} was created, but has no leader. See "myelin status", and run the command again`
      )
    await delay(50, undefined, { signal })
  }
  return new ServerLog(await connections.toServer(context), isDcb)
}

/** Returns a warning for each plugin that will see the imported events. */
export async function describePlugins(server: AdminClient, context: string): Promise<string[]> {
  // The token may lack the right to list plugins, which the import does not need otherwise.
  const plugins = await server.get<PluginJson[]>('/v1/plugins').catch(() => [])
  return plugins
    .filter(({ contextInfoList }) => contextInfoList.some(info => info.context === context && info.active))
    .map(
      ({ name }) =>
        `Warning: the plugin ${name} is active in context ${context}, and treats the imported events like new ones.`
    )
}
