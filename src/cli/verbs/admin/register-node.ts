import type { JoinClusterBody } from '../../../api/index.js'
import { ADDRESS_FORMS, parseAddress } from '../../../kernel/index.js'
import type { AdminCommand } from './admin-command.js'

const INTERNAL_PORT = '8224'

export const registerNode: AdminCommand = {
  name: 'register-node',
  group: 'Cluster',
  summary: 'make a new node a member of a cluster',
  description:
    'Send this command to the new node (-S), which then asks the node at -h to let it join. By default it joins all contexts as PRIMARY. It copies their events after the command has ended.',
  options: [
    {
      flags: '-h, --internal-host <host>',
      description:
        'a node of the cluster: the name or address under which the new node reaches it, with or without :port',
      isRequired: true
    },
    {
      flags: '-p, --internal-port <port>',
      description: `the port of that node for other nodes; default: ${INTERNAL_PORT}`
    },
    { flags: '-c, --context <names>', description: 'join only this context, or several, joined by commas' },
    { flags: '--no-contexts', description: 'join the cluster, but no context' }
  ],
  example: 'register-node -S http://node-2:8024 -h node-1',
  run: async (given, call) => {
    const context = given.text('context')
    const noContexts = given.has('no-contexts')
    if (context !== undefined && noContexts) throw new Error('-c and --no-contexts exclude each other')
    const written = given.required('internal-host')
    const address = parseAddress(written)
    if (address === undefined) throw new Error(`-h is "${written}": write ${ADDRESS_FORMS}`)
    const port = given.text('internal-port') ?? String(address.port ?? INTERNAL_PORT)
    if (!/^\d+$/.test(port)) throw new Error(`"${port}" is no port number`)
    if (address.port !== undefined && address.port !== Number(port))
      throw new Error(`-h names the port ${address.port}, and -p the port ${port}: give one of them`)
    await call.change<JoinClusterBody>('POST', '/v1/cluster', {
      internalHostName: address.host,
      internalGrpcPort: Number(port),
      context: context ?? null,
      noContexts: noContexts || null
    })
    return ''
  }
}
