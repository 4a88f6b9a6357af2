import { readFileSync } from 'node:fs'
import type { JoinClusterBody, NodeCheck, NodeJson, NodeRoleBody } from '../../../api/index.js'
import { ADDRESS_FORMATS, parseAddress } from '../../../kernel/index.js'
import type { AdminCommand } from '../../cli-command.js'
import { HttpStatusError } from './admin-client.js'
import { NODE_OPTION, queryString } from './members.js'

export const initCluster: AdminCommand = {
  name: 'init-cluster',
  summary: 'bootstrap a new cluster on this node',
  description:
    'Creates the contexts _admin and default, with this node as their leader. Run it only on the first node; the other nodes join with register-node. The command is idempotent.',
  options: [
    { flags: '-c, --context <name>', description: 'name of the context to create instead of default' },
    { flags: '--dcb', description: 'create a DCB context, which Axon Framework 5 requires' }
  ],
  example: 'init-cluster -S http://node-1:8024',
  run: async (args, client) => {
    const context = args.text('context')
    await client.change(
      'POST',
      args.has('dcb')
        ? `/v2/cluster/init${queryString({ context, dcb: 'true' })}`
        : `/v1/context/init${queryString({ context })}`
    )
  }
}

const INTERNAL_PORT = '8224'

export const registerNode: AdminCommand = {
  name: 'register-node',
  summary: 'add a new node to a cluster',
  description:
    'Send this command to the new node (-S), which then joins through the existing node given with -h. By default, the new node joins all contexts as PRIMARY. Events are replicated to it in the background after the command returns.',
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
    { flags: '--no-contexts', description: 'join the cluster without joining any context' },
    {
      flags: '-r, --role <role>',
      description:
        'have this role in all present and future contexts: ACTIVE_BACKUP, PASSIVE_BACKUP, SECONDARY or MESSAGING_ONLY (default: PRIMARY)'
    }
  ],
  example: 'register-node -S http://node-2:8024 -h node-1',
  run: async (args, client) => {
    const context = args.text('context')
    const noContexts = args.has('no-contexts')
    if (context !== undefined && noContexts) throw new Error('-c and --no-contexts are mutually exclusive')
    const written = args.required('internal-host')
    const address = parseAddress(written)
    if (address === undefined) throw new Error(`-h must be ${ADDRESS_FORMATS}, not "${written}"`)
    const port = args.text('internal-port') ?? String(address.port ?? INTERNAL_PORT)
    if (!/^\d+$/.test(port)) throw new Error(`"${port}" is not a valid port number`)
    if (address.port !== undefined && address.port !== Number(port))
      throw new Error(`-h specifies port ${address.port} but -p specifies port ${port}; use only one of them`)
    const role = args.text('role')
    // A server that does not know node roles would ignore the member, and join every context as a PRIMARY.
    if (role !== undefined && (await client.get<Partial<NodeJson>[]>('/v1/public')).some(node => !node.role))
      throw new Error('The new node runs a version without node roles. Upgrade it, and try again')
    await client.change<JoinClusterBody>('POST', '/v1/cluster', {
      internalHostName: address.host,
      internalGrpcPort: Number(port),
      context: context ?? null,
      noContexts: noContexts || null,
      ...(role !== undefined && { role })
    })
  }
}

export const setNodeRole: AdminCommand = {
  name: 'set-node-role',
  summary: 'give a node one role in all contexts',
  description:
    'Replaces the role of the node in every replication group, and adds it where it is not a member. A PRIMARY also joins _admin. A node with any other role leaves _admin, and joins every context that is created later. This works even if the node is down.',
  options: [
    NODE_OPTION,
    {
      flags: '-r, --role <role>',
      description: 'PRIMARY, ACTIVE_BACKUP, PASSIVE_BACKUP, SECONDARY or MESSAGING_ONLY',
      isRequired: true
    },
    {
      flags: '--future-only',
      description:
        'leave the existing replication groups as they are; with PRIMARY, this just clears the role'
    }
  ],
  example: 'set-node-role -n backup-1 -r PASSIVE_BACKUP',
  confirmation: args =>
    args.required('role').toUpperCase() === 'MESSAGING_ONLY' && !args.has('future-only')
      ? { name: args.required('node'), warning: 'The node will give up its replicas of all contexts.' }
      : undefined,
  run: async (args, client) => {
    const path = `/internal/cluster/${encodeURIComponent(args.required('node'))}/role`
    const body = { role: args.required('role'), futureOnly: args.has('future-only') }
    return `${await client.change<NodeRoleBody>('PUT', path, body)}\n`
  }
}

export const checkNode: AdminCommand = {
  name: 'check-node',
  summary: 'check that nothing is stored only on a node, before you replace it',
  description:
    'Lists the contexts, offloaded events and preserved event stores that would be lost with the data of the node, or could not be rebuilt. The exit code is 0 only if there are none. This works even if the node is down.',
  options: [NODE_OPTION],
  example: 'check-node -n node-3',
  run: async (args, client) => {
    const node = args.required('node')
    const { obstacles } = await client.get<NodeCheck>(`/internal/cluster/${encodeURIComponent(node)}/check`)
    const lines =
      obstacles.length === 0
        ? [`${node} can be replaced: the other nodes have all its events`]
        : [`Keep the data of ${node}:`, ...obstacles]
    const text = client.isJson ? JSON.stringify({ obstacles }) : lines.join('\n')
    return { text: `${text}\n`, exitCode: obstacles.length === 0 ? 0 : 1 }
  }
}

export const unregisterNode: AdminCommand = {
  name: 'unregister-node',
  summary: 'permanently remove a node from the cluster',
  description: 'Removes the node from every context first. This works even if the node is down.',
  options: [{ flags: '-n, --node <name>', description: 'name of the node to remove', isRequired: true }],
  example: 'unregister-node -n node-3',
  run: async (args, client) => {
    return `${await client.change('DELETE', `/v1/cluster/${encodeURIComponent(args.required('node'))}`)}\n`
  }
}

const LICENSE_PATH = '/v1/cluster/upload-license'

export const updateLicense: AdminCommand = {
  name: 'update-license',
  summary: 'upload a license file (no effect)',
  description:
    'Provided for compatibility with scripts written for Axon Server. Myelin does not need a license key, and discards the file.',
  options: [{ flags: '-f, --file <path>', description: 'the license file', isRequired: true }],
  example: 'update-license -f axoniq.license',
  run: async (args, client) => {
    await client.upload(LICENSE_PATH, readLicense(args.required('file')), {
      part: 'licenseFile',
      fileName: 'axoniq.license'
    })
  }
}

function readLicense(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    throw new HttpStatusError(`${path}: ${(error as Error).message}`, 404, LICENSE_PATH)
  }
}
