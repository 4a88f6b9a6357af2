import { X509Certificate } from 'node:crypto'
import type { Socket } from 'node:net'
import { type Clock, canonicalHost, type Logger, type Settings } from '../../src/kernel/index.js'
import {
  findTlsEnablingProperty,
  type LocalTls,
  type PortTls,
  type Tls,
  type TlsPort
} from '../../src/wire/index.js'
import { dialTls } from './dial.js'
import { allowsClientAuth } from './material/key-pair.js'
import { parseTlsMaterial, readTlsFiles } from './material/material.js'
import { certificateHosts, matchesHost } from './material/names.js'
import { portConfig, type TlsPortConfig } from './port-config.js'
import { CertificateReloader } from './renewal.js'
import { TlsPortState } from './tls-port-state.js'

export interface TlsPortsOptions {
  readonly clock: Clock
  readonly log: Logger
  readonly checkIntervalMs: number
}

type Port = Pick<TlsPortState, 'config' | 'material'>

/** Manages all TLS ports of this node. */
export class TlsPorts implements Tls {
  #ports: ReadonlyMap<TlsPort, TlsPortState> = new Map()
  #renewal: CertificateReloader | undefined

  constructor(private readonly options: TlsPortsOptions) {}

  get ports(): readonly TlsPortState[] {
    return [...this.#ports.values()]
  }

  /** Loads each port's certificates and starts watching them for renewal. Throws if a file is unusable. */
  async start(configs: readonly TlsPortConfig[]): Promise<void> {
    const { clock, log, checkIntervalMs } = this.options
    const ports = configs.map(async config => {
      const material = await parseTlsMaterial(config, await readTlsFiles(config), clock.now())
      for (const warning of material.warnings) log.warn({ port: config.port }, warning)
      return [config.port, new TlsPortState(config, material, { clock, log })] as const
    })
    this.#ports = new Map(await Promise.all(ports))
    this.#renewal = new CertificateReloader({ ports: this.ports, clock, log, intervalMs: checkIntervalMs })
  }

  stop(): void {
    this.#renewal?.stop()
  }

  port(name: TlsPort): PortTls | undefined {
    return this.#ports.get(name)
  }

  describeLocally(name: TlsPort): LocalTls | undefined {
    const port = this.#ports.get(name)
    return port && describeLocally(port, this.ports)
  }

  onRenewal(listener: () => void): void {
    for (const port of this.ports) port.renewalListeners.push(listener)
  }

  connect(to: Parameters<Tls['connect']>[0]): Socket {
    const internal = this.#ports.get('internal')
    if (internal === undefined) throw new Error('TLS is not configured for connections between nodes')
    return dialTls(to, internal.config, internal.material.secure)
  }
}

/** Returns whether the settings enable TLS for gRPC or HTTP. */
export function isTlsEnabled(settings: Settings): boolean {
  return (['grpc', 'http'] as const).some(port => findTlsEnablingProperty(settings, port) !== undefined)
}

/** Returns the configuration of every port that uses TLS. Throws if a required property is missing. */
export function portConfigs(settings: Settings): readonly TlsPortConfig[] {
  const hasActuatorPort = settings.number('management.server.port') !== settings.number('server.port')
  const names: readonly TlsPort[] = [
    'grpc',
    'internal',
    'http',
    ...(hasActuatorPort ? ['actuator' as const] : [])
  ]
  return names.flatMap(name => portConfig(settings, name) ?? [])
}

/** Describes a port to the commands on this machine. `all` are the node's ports, whose certificates may serve as a client certificate. */
function describeLocally(port: Port, all: readonly Port[]): LocalTls {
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
