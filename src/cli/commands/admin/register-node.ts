import type { JoinClusterBody } from '../../../api/index.js'
import { ADDRESS_FORMS, parseAddress } from '../../../kernel/index.js'
import type { AdminCommand } from './admin-command.js'

const INTERNAL_PORT = '8224'

export const registerNode: AdminCommand = {
  name: 'register-node',
  group: 'Cluster',
  summary: 'add a new node to a cluster',
  description:
    'Send this command to the new node (-S), which then joins through the existing node given with -h. By default, it joins all contexts as PRIMARY. Their events are replicated in the background after the command returns.',
  options: [
    {
      flags: '-h, --internal-host <host>',
      description: 'internal host[:port] of an existing node, as reachable from the new node',
      isRequired: true
    },
    {
      flags: '-p, --internal-port <port>',
      description: `internal port of that node (default: ${INTERNAL_PORT})`
    },
    { flags: '-c, --context <names>', description: 'join only these contexts (comma-separated)' },
    { flags: '--no-contexts', description: 'join the cluster without joining any context' }
  ],
  example: 'register-node -S http://node-2:8024 -h node-1',
  run: async (args, client) => {
    const context = args.text('context')
    const noContexts = args.has('no-contexts')
    if (context !== undefined && noContexts) throw new Error('-c and --no-contexts are mutually exclusive')
    const written = args.required('internal-host')
    const address = parseAddress(written)
    if (address === undefined) throw new Error(`-h must be ${ADDRESS_FORMS}, not "${written}"`)
    const port = args.text('internal-port') ?? String(address.port ?? INTERNAL_PORT)
    if (!/^\d+$/.test(port)) throw new Error(`"${port}" is not a valid port number`)
    if (address.port !== undefined && address.port !== Number(port))
      throw new Error(`-h specifies port ${address.port} but -p specifies port ${port}; use only one of them`)
    await client.change<JoinClusterBody>('POST', '/v1/cluster', {
      internalHostName: address.host,
      internalGrpcPort: Number(port),
      context: context ?? null,
      noContexts: noContexts || null
    })
    return ''
  }
}
