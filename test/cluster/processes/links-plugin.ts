import { definePlugin } from '../../../src/kernel/index.js'
import { type PeerAddress, PeerLink } from '../../../src/peers/index.js'

/**
 * Makes a node connect to the others through proxies that a test controls. Listed in `myelin.plugins` before the plugins that call
 * `PeerLink.know`.
 */
export default definePlugin({
  name: 'links',
  version: '1.0.0',
  kernel: '*',
  config: [{ name: 'links.addresses', type: 'list', default: '', doc: 'Of other nodes, as name=host:port.' }],
  requires: [PeerLink],
  start: ({ services, settings }) => {
    const link = services.get(PeerLink)
    const proxies = new Map(settings.list('links.addresses').map(proxyOf))
    const know = link.setMembers.bind(link)
    link.setMembers = nodes =>
      know(new Map([...nodes].map(([name, address]) => [name, proxies.get(name) ?? address])))
  }
})

function proxyOf(text: string): [name: string, address: PeerAddress] {
  const [name = '', address = ''] = text.split('=')
  const [host = '', port] = address.split(':')
  return [name, { host, port: Number(port) }]
}
