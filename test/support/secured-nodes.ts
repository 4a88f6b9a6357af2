import type { Test } from 'tap'
import { connect } from '../../src/client/entry.js'
import { ClusterProcesses } from './cluster-processes.js'

export const ADMIN_TOKEN = 'the-token-of-the-administrator'
export const tokenOf = (application: string) => `the-token-of-the-${application}`

/** Two nodes with access control. `store` has the events of the DCB context `shop`, and `relay` forwards to it. */
export async function securedNodes(t: Test, properties: Record<string, string> = {}) {
  const nodes = new ClusterProcesses(
    {
      'axoniq.axonserver.accesscontrol.enabled': 'true',
      'axoniq.axonserver.accesscontrol.admin-token': ADMIN_TOKEN,
      'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes',
      ...properties
    },
    ADMIN_TOKEN
  )
  t.teardown(() => nodes.remove())
  await nodes.form(['store', 'relay'], ['_admin'])
  /** Runs a command as the administrator. It goes to `relay`, which therefore knows of the change when the command returns. */
  const myelin = (command: string, ...more: string[]) =>
    nodes.succeed('relay', ...command.split(' '), ...more, '-t', ADMIN_TOKEN)
  await myelin('register-context -c shop --dcb -n store -m relay')
  await nodes.formed(['store', 'relay'], ['shop'])
  return {
    nodes,
    myelin,
    /** Creates or changes an application. `roles` are separated by commas. */
    register: (name: string, roles: string, token = tokenOf(name)) =>
      myelin(`register-application -a ${name} -r ${roles} -T ${token}`),
    /** Connects to `relay`. All clients claim the same id. */
    async open(t: Test, name: string, token = tokenOf(name)) {
      const servers = [nodes.server('relay').address]
      const client = await connect({
        servers,
        direct: true,
        context: 'shop',
        name,
        clientId: 'client',
        token,
        onError() {}
      })
      t.teardown(() => client.close())
      return client
    }
  }
}
