import { type PeerAddress, PeerConnectivity } from '../../../src/peers/index.js'
import { definePlugin, Settings } from '../../../src/plugin-api.js'

/**
 * Makes a node connect to its peers through proxies that the test controls. Must be listed in `myelin.plugins` before the plugins that call
 * `PeerConnectivity.setMembers`.
 */
export default definePlugin({
  name: 'links',
  version: '1.0.0',
  kernel: '*',
  config: [
    {
      name: 'links.addresses',
      type: 'list',
      default: '',
      doc: 'Proxy addresses of the other nodes, as name=host:port.'
    }
  ],
  inject: { link: PeerConnectivity, settings: Settings },
  start: ({ link, settings }) => {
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
