import type { ContextJson } from '../../../src/api/index.js'
import { allSettled, listContexts } from '../../support/cluster-processes.js'
import { appendOnce, becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { appendSnapshot } from './aggregates.js'
import { createContext, type Feature, getJson, myelin, rest, withEvents } from './feature.js'

export const CREDENTIALS = {
  token: 'token-of-the-shop-application',
  revokedToken: 'token-of-a-deleted-application',
  user: 'operator',
  password: 'password-of-the-operator'
}

export const access: Feature = {
  name: 'applications and users',
  since: '0.3.0',
  async write(server) {
    const { token, revokedToken, user, password } = CREDENTIALS
    await myelin(server, `register-application -a shop -r USE_CONTEXT@default -T ${token} -prop team=sales`)
    await myelin(server, `register-application -a retired -r ADMIN -T ${revokedToken}`)
    await myelin(server, 'delete-application -a retired')
    await myelin(server, `register-user -u ${user} -r ADMIN -p ${password}`)
  },
  async check(server) {
    const applications = async () =>
      (await getJson<Record<string, unknown>[]>(server, '/v1/public/applications')).map(
        ({ name, roles, metaData }) => ({ name, roles, metaData })
      )
    await becomes('the applications', applications, [
      { name: 'shop', roles: [{ context: 'default', roles: ['USE_CONTEXT'] }], metaData: { team: 'sales' } }
    ])
    await becomes('the users', () => rest(server, 'GET', '/v1/public/users'), /"operator".*"ADMIN/)
  }
}

const PROCESSOR = 'context=default&tokenStoreIdentifier=store'

export const loadBalancing: Feature = {
  name: 'the load-balancing strategy of an event processor',
  since: '0.3.0',
  async write(server) {
    await rest(server, 'PUT', `/v1/processors/orders/autoloadbalance?${PROCESSOR}&strategy=threadNumber`)
  },
  check(server) {
    const path = `/v1/components/shop/processors/orders/loadbalance?${PROCESSOR}`
    return becomes('the strategy', () => rest(server, 'GET', path), /"threadNumber"/)
  }
}

export const preservedStore: Feature = {
  name: 'the preserved store of a deleted context',
  since: '0.3.0',
  notInBackups: true,
  async write(server) {
    await createContext(server, 'preserved')
    await withEvents(server, 'preserved', client => appendOnce(client, 'kept', 0, 5))
    await appendSnapshot(server, 'preserved', 'kept', 3)
    await myelin(server, 'delete-context -c preserved --preserve-event-store')
    await preservedStore.check(server)
  },
  check: server => becomes('the context is deleted', () => membersOf(server, 'preserved'), undefined),
  async resume(server) {
    await createContext(server, 'preserved')
    await withEvents(server, 'preserved', async client => {
      await becomes('the events are restored', () => client.lastToken(), 4)
      await becomes('the snapshot is restored', () => client.snapshots('kept'), [3])
      await appendOnce(client, 'kept', 5, 1)
    })
  }
}

export const deletedContext: Feature = {
  name: 'a context that was deleted with its events',
  since: '0.3.0',
  async write(server) {
    await createContext(server, 'deleted')
    await withEvents(server, 'deleted', client => appendOnce(client, 'gone', 0, 5))
    await myelin(server, 'delete-context -c deleted')
    await deletedContext.check(server)
  },
  check: server => becomes('the context is deleted', () => membersOf(server, 'deleted'), undefined),
  async resume(server) {
    await createContext(server, 'deleted')
    await withEvents(server, 'deleted', client =>
      becomes('the new context is empty', () => client.lastToken(), -1)
    )
  }
}

const GROUP = ['node-1 PRIMARY', 'node-2 ACTIVE_BACKUP', 'node-3 PASSIVE_BACKUP']
const MEMBERS = { invoices: GROUP, payments: GROUP, routed: ['node-1 PRIMARY', 'node-3 MESSAGING_ONLY'] }

export const roles: Feature = {
  name: 'backup and messaging roles, and a replication group with two contexts',
  since: '0.3.0',
  needsCluster: true,
  notInBackups: true,
  async write(server) {
    await myelin(server, 'register-replication-group -g billing -n node-1 -a node-2 -p node-3')
    await myelin(server, 'register-replication-group -g routed -n node-1 -m node-3')
    for (const context of Object.keys(MEMBERS)) {
      await createContext(server, context, { replicationGroup: context === 'routed' ? context : 'billing' })
      await withEvents(server, context, client => appendOnce(client, context, 0, 3))
    }
  },
  async check(server) {
    for (const [context, members] of Object.entries(MEMBERS)) {
      await becomes(`the members of ${context}`, () => membersOf(server, context), members)
      await withEvents(server, context, client => becomes(context, () => client.lastToken(), 2))
    }
  },
  async resume(server) {
    // Only a member that has all the events can become leader, so this proves that the backup has them.
    await myelin(server, 'add-node-to-replication-group -g billing -n node-3 -r PRIMARY')
    await allSettled(server.url)
    await myelin(server, 'transfer-leadership -g billing -n node-3')
    await withEvents(server, 'invoices', client => appendOnce(client, 'invoices', 3, 1))
  }
}

export const quorumLossRecovery: Feature = {
  name: 'a context that went through quorum-loss recovery',
  since: '0.3.0',
  needsCluster: true,
  async write(server, { whileStopped }) {
    const primaries = ['node-1', 'node-3'].map(node => ({ node, role: 'PRIMARY' }))
    await createContext(server, 'recovered', { roles: primaries })
    await withEvents(server, 'recovered', client => appendOnce(client, 'survivor', 0, 3))
    await whileStopped!('node-3', () => myelin(server, 'continue-alone -c recovered --yes'))
  },
  async check(server) {
    await becomes('the only member', () => membersOf(server, 'recovered'), ['node-1 PRIMARY'])
    await becomes('the recovery record', () => rest(server, 'GET', '/internal/recoveries'), /"recovered"/)
    await withEvents(server, 'recovered', client => becomes('the last token', () => client.lastToken(), 2))
  },
  resume: server => withEvents(server, 'recovered', client => appendOnce(client, 'survivor', 3, 1))
}

export const pinnedLeader: Feature = {
  name: 'a pinned leader',
  since: '0.4.0',
  needsCluster: true,
  notInBackups: true,
  async write(server) {
    await createContext(server, 'pinned')
    await myelin(server, 'transfer-leadership -g pinned -n node-2')
    await pinnedLeader.check(server)
  },
  check(server) {
    const pin = async () =>
      (await getJson<ContextJson[]>(server, '/v1/public/context')).find(({ context }) => context === 'pinned')
        ?.pinnedLeader?.node
    return becomes('the pin', pin, 'node-2')
  }
}

export const nodeRole: Feature = {
  name: 'the role of a whole node',
  since: '0.4.0',
  needsCluster: true,
  notInBackups: true,
  // A backup node would not serve the clients of a rolling upgrade.
  write: server => myelin(server, 'set-node-role -n node-3 -r MESSAGING_ONLY --future-only'),
  check: server => becomes('the role', () => rest(server, 'GET', '/v1/public'), /"role":"MESSAGING_ONLY"/),
  async resume(server) {
    await createContext(server, 'later')
    await becomes('the members', () => membersOf(server, 'later'), /node-3 MESSAGING_ONLY/)
  }
}

async function membersOf(server: ServerProcess, name: string): Promise<string[] | undefined> {
  const listed = (await listContexts(server.url)).find(({ context }) => context === name)
  return listed?.roles.map(({ node, role }) => `${node} ${role}`).sort()
}
