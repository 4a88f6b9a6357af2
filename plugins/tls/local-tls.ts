import { X509Certificate } from 'node:crypto'
import { canonicalHost } from '../../src/kernel/index.js'
import type { LocalTls } from '../../src/wire/index.js'
import { allowsClientAuth } from './material/key-pair.js'
import { certificateHosts, matchesHost } from './material/names.js'
import type { TlsPortState } from './tls-port-state.js'

type Port = Pick<TlsPortState, 'config' | 'material'>

/** Describes a port to the commands on this machine. `all` are the node's ports, whose certificates may serve as a client certificate. */
export function describeLocally(port: Port, all: readonly Port[]): LocalTls {
  const { config, material } = port
  const hosts = [
    config.host,
    ...certificateHosts(material.certificate).map(host => host.replace('*', 'node'))
  ]
  return {
    certificate: material.certificate.toString(),
    serverName: canonicalHost(hosts.find(host => matchesHost(material.certificate, host)) ?? config.host),
    client: config.clientAuth === 'require' ? findClientCertificate(port, all) : undefined
  }
}

function findClientCertificate(port: Port, all: readonly Port[]): LocalTls['client'] {
  const authorities = [port.material.context.ca ?? []].flat().map(pem => new X509Certificate(pem))
  const isTrusted = (one: X509Certificate) => authorities.some(({ publicKey }) => one.verify(publicKey))
  for (const { config, material } of [port, ...all]) {
    const { certificate, intermediates } = material
    if (
      config.pair.kind === 'pem' &&
      allowsClientAuth(certificate) &&
      [certificate, ...intermediates].some(isTrusted)
    )
      return { certificateFile: config.pair.chain.path, keyFile: config.pair.key.path }
  }
  return undefined
}
