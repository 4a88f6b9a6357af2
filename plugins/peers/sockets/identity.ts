import { type Hello, type Lane, newNonce, type PeerAddress } from '../../../src/peers/index.js'

/** How this node identifies itself to its peers. */
export interface LocalIdentity {
  readonly node: string
  /** A positive safe integer that changes on every start, so that peers can detect a restart. */
  readonly incarnation: number
  /** The internal token and, during rotation, the previous one. Empty if access control is disabled. */
  readonly tokens: readonly string[]
  /** The address at which this node accepts peer connections. */
  readonly address: PeerAddress
  /** This node's cluster, or undefined if it has not joined one yet. */
  readonly cluster: string | undefined
}

export interface HelloTarget {
  readonly lane: Lane
  /** Name of the node being called, or empty for whichever node listens at the address. */
  readonly target: string
  readonly targetIncarnation?: number | undefined
  readonly header?: Buffer
}

const EMPTY = Buffer.alloc(0)

/** Builds the first frame of a handshake, with a fresh nonce if this node has a token. */
export function createHello(identity: LocalIdentity, destination: HelloTarget): Hello {
  const { node, incarnation, tokens, address, cluster } = identity
  const { lane, target, targetIncarnation = 0, header = EMPTY } = destination
  const nonce = tokens.length === 0 ? undefined : newNonce()
  return { lane, node, incarnation, target, targetIncarnation, header, nonce, address, cluster }
}
