import { isIP } from 'node:net'
import { formatAddress, isSameHost, type Logger } from '../../../src/kernel/index.js'
import type { Hello, PeerAddress } from '../../../src/peers/index.js'
import type { ConnectionObserver, DisconnectKind, PeerConnection, TargetAddress } from './peer-connection.js'

/** How long a connection has to respond once its peer has called from elsewhere. Longer than a handshake between two sites. */
const DOUBT_MS = 500

const FAILURES: Readonly<Record<DisconnectKind, string>> = {
  refused: 'refused the connection',
  reset: 'closed the connection',
  silent: 'did not respond',
  unreachable: 'could not be reached'
}

/** A node's latest authenticated handshake with this node. */
interface Sighting extends Pick<Hello, 'address' | 'incarnation'> {
  /** The IP address that it came from, if that is known to be the node's own. */
  readonly ip: string | undefined
  /** Whether its connection is still open. Afterwards, the IP address may be given to somebody else. */
  isOpen: boolean
  /** Whether the next attempt goes to `ip`, because the last one that failed went to the host name. */
  prefersIp: boolean
  /** Whether the host name has worked since, or `ip` has failed. Attempts by name then get their full time again. */
  trustsName: boolean
  isLogged: boolean
}

/** Why the latest attempts to connect to a member have failed. */
interface Failures {
  byName?: string
  byIp?: string
}

/**
 * Chooses where to dial a member. That is its host name, but a DNS cache may resolve the name to an old address for a long time after a
 * restart. So if the name fails, attempts alternate with the IP address from which the member is connected to this node. The member must pass
 * the same checks there: its certificate, its node name, its cluster and the internal token.
 */
export class PeerLocator implements ConnectionObserver {
  readonly #sightings = new Map<string, Sighting>()
  readonly #failures = new Map<string, Failures>()
  readonly #connections = new Set<PeerConnection>()

  constructor(
    private readonly isMember: (node: string) => boolean,
    private readonly log: Logger
  ) {}

  /** Returns where to dial a node whose configured address is `address`. */
  locate(node: string, address: PeerAddress): TargetAddress {
    const sighting = this.#sightings.get(node)
    const ip = sighting?.prefersIp ? fallbackOf(sighting, address) : undefined
    return ip === undefined ? address : { ...address, ip }
  }

  /**
   * Records an authenticated handshake from `ip`, and gives the connections that seem to lead elsewhere `DOUBT_MS` to respond. They are not
   * closed outright, because the handshake may be that of a second process with the same name. Returns the function to call when the
   * handshake's connection has closed.
   */
  sighted({ node, address, incarnation }: Hello, ip: string | undefined): () => void {
    const before = this.#sightings.get(node)
    const isSame = before?.incarnation === incarnation && before.ip === ip
    const fresh = { address, incarnation, ip, prefersIp: false, isLogged: false }
    const sighting = { ...(isSame ? before : fresh), isOpen: true, trustsName: false }
    this.#sightings.set(node, sighting)
    const oldIp = isSame ? undefined : before?.ip
    for (const connection of this.#connections) if (connection.target === node) this.#doubt(connection, oldIp)
    return () => {
      sighting.isOpen = false
      // A node that has just started is called before it knows its members, so the others are recorded too while they are connected.
      if (!this.isMember(node)) this.forget(node)
    }
  }

  /** Says which addresses of a member were dialled last and what happened, or returns undefined if no attempt has failed. */
  whyUnreachable(node: string): string | undefined {
    const { byName, byIp } = this.#failures.get(node) ?? {}
    return byName !== undefined && byIp !== undefined ? `${byName}, and ${byIp}` : (byName ?? byIp)
  }

  forget(node: string): void {
    if (!this.#sightings.get(node)?.isOpen) this.#sightings.delete(node)
    this.#failures.delete(node)
  }

  dialling(connection: PeerConnection): void {
    this.#connections.add(connection)
    this.#doubt(connection)
  }

  opened({ target: node, address }: PeerConnection): void {
    const sighting = this.#sightings.get(node)
    if (address.ip === undefined && sighting !== undefined) sighting.trustsName = true
    else if (address.ip !== undefined && sighting?.isLogged === false) {
      sighting.isLogged = true
      this.log.warn(
        { node, address: formatAddress(address.ip, address.port), reason: this.#failures.get(node)?.byName },
        "connected to the address that the peer calls from, because its host name failed; check that name's DNS record if this recurs without a restart of the peer"
      )
    }
    this.#failures.delete(node)
  }

  closed(connection: PeerConnection, kind: DisconnectKind): void {
    this.#connections.delete(connection)
    const { target: node, address, dialled, incarnation, foundInstead } = connection
    if (!this.isMember(node) || (incarnation !== undefined && kind === 'reset')) return
    const isByName = address.ip === undefined
    const failures = this.#failures.getOrInsertComputed(node, (): Failures => ({}))
    const outcome = foundInstead === undefined ? FAILURES[kind] : 'belongs to another node'
    failures[isByName ? 'byName' : 'byIp'] = `${dialled} ${outcome}`
    const sighting = this.#sightings.get(node)
    if (!sighting?.isOpen) delete failures.byIp
    else if (isByName) sighting.prefersIp = true
    else if (address.ip === sighting.ip) Object.assign(sighting, { prefersIp: false, trustsName: true })
  }

  #doubt(connection: PeerConnection, oldIp?: string): void {
    const sighting = this.#sightings.get(connection.target)
    if (sighting?.isOpen && this.isMember(connection.target))
      connection.doubt(DOUBT_MS, () => isAstray(connection, sighting, oldIp))
  }
}

/** Returns the IP address that may stand in for `address`. A node that advertises another address has moved, which an operator must confirm. */
function fallbackOf({ address: advertised, ip, isOpen }: Sighting, { host, port }: PeerAddress) {
  return isOpen && isIP(host) === 0 && isSameHost(advertised.host, host) && advertised.port === port
    ? ip
    : undefined
}

/** Returns whether a connection leads to another process or address than the one that its peer has just called from. */
function isAstray(connection: PeerConnection, sighting: Sighting, oldIp: string | undefined): boolean {
  const { incarnation, address, remoteIp } = connection
  const leadsTo = (ip: string | undefined) => ip !== undefined && isSameHost(ip, remoteIp ?? address.ip ?? '')
  if (incarnation !== undefined)
    return incarnation !== sighting.incarnation || (leadsTo(oldIp) && !leadsTo(sighting.ip))
  const fallback = fallbackOf(sighting, address)
  return fallback !== undefined && !sighting.trustsName && !leadsTo(fallback)
}
