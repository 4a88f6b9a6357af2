import type { PeerAddress } from '../node-calls.js'
import type { ByteReader } from './byte-reader.js'
import { beginFrame, FrameKind, U32_MAX } from './frame.js'

/** The purpose of a peer connection: Raft control messages, Raft appends, a state transfer, small calls or bulk calls. */
export const Lane = { control: 1, bulk: 2, snapshot: 3, messages: 4, data: 5 } as const
export type Lane = (typeof Lane)[keyof typeof Lane]

/** The first frame of the handshake, sent by the node that opens the connection. */
export interface Hello {
  readonly lane: Lane
  readonly node: string
  /** A random, non-zero number that identifies the caller's process, so that peers can detect a restart. */
  readonly incarnation: number
  /** Name of the node being called, or empty for whichever node listens at the address. */
  readonly target: string
  /** The expected incarnation of the node being called, or 0 for any. */
  readonly targetIncarnation: number
  /** The address at which the caller accepts peer connections. */
  readonly address: PeerAddress
  /** The caller's cluster, or undefined if it has not joined one yet. */
  readonly cluster?: string | undefined
  /** Describes the state transfer. Used only on the snapshot lane. */
  readonly header: Buffer
  /** The caller's nonce, present if it has an internal token. See `HandshakeTranscript`. */
  readonly nonce?: string | undefined
  /**
   * The caller's end of this connection as `ip:port`, if it also accepts connections at that IP address. The listener sees the same unless
   * a proxy or NAT is in between. Release 0.5 neither sends nor reads it.
   */
  readonly source?: string | undefined
}

/** The listener's reply when it accepts a `Hello`. */
export interface Welcome {
  readonly node: string
  readonly incarnation: number
  /** Proves that the listener also knows the internal token. */
  readonly proof?: string | undefined
}

/**
 * Tells the caller that the group members it addressed are not on this node. If `members` is empty, the caller has reached the wrong node
 * or the wrong incarnation.
 */
export interface MemberNotFoundNotice {
  readonly node: string
  readonly incarnation: number
  readonly members: readonly GroupMember[]
}

export interface GroupMember {
  readonly group: number
  readonly id: number
}

const NAME_BYTES_MAX = 1024
const PORT_MAX = 65_535
const NONCE_BYTES_MAX = 256
const PROOFS_MAX = 8
const REASON_BYTES_MAX = 4096
export const HEADER_BYTES_MAX = 64 * 1024
const MEMBERS_MAX = 4096

export function encodeHello(hello: Hello): Buffer {
  if (hello.header.length > HEADER_BYTES_MAX)
    throw new RangeError(
      `the stream header of ${hello.header.length} bytes exceeds the maximum of ${HEADER_BYTES_MAX}`
    )
  const writer = beginFrame(FrameKind.hello, 256 + hello.header.length)
  writer.varint(hello.lane)
  writer.text(hello.node)
  writer.varint(hello.incarnation)
  writer.text(hello.target)
  writer.varint(hello.targetIncarnation)
  writer.varint(hello.header.length)
  writer.bytes(hello.header)
  writer.text(hello.nonce ?? '')
  writer.text(hello.address.host)
  writer.varint(hello.address.port)
  writer.text(hello.cluster ?? '')
  if (hello.source !== undefined) writer.text(hello.source)
  return writer.finish()
}

export function decodeHello(body: ByteReader): Hello {
  const lane = body.integer(Lane.control, Lane.data, 'lane') as Lane
  const node = body.text(NAME_BYTES_MAX, 'a name')
  const incarnation = body.integer(1, Number.MAX_SAFE_INTEGER, 'incarnation')
  const target = body.text(NAME_BYTES_MAX, 'a name')
  const targetIncarnation = body.varint()
  const header = body.bytes(body.integer(0, HEADER_BYTES_MAX, 'length of a header'))
  const nonce = body.text(NONCE_BYTES_MAX, 'a nonce') || undefined
  const host = body.text(NAME_BYTES_MAX, 'a host')
  const port = body.integer(0, PORT_MAX, 'port')
  const cluster = body.text(NAME_BYTES_MAX, 'a cluster') || undefined
  const source = body.remaining > 0 ? body.text(NAME_BYTES_MAX, 'a source address') : undefined
  if (node === '') body.fail('the node name is empty')
  return {
    lane,
    node,
    incarnation,
    target,
    targetIncarnation,
    header,
    nonce,
    address: { host, port },
    cluster,
    ...(source !== undefined && { source })
  }
}

export function encodeWelcome({ node, incarnation, proof = '' }: Welcome): Buffer {
  const writer = beginFrame(FrameKind.welcome, 256)
  writer.text(node)
  writer.varint(incarnation)
  writer.text(proof)
  return writer.finish()
}

export function decodeWelcome(body: ByteReader): Welcome {
  const node = body.text(NAME_BYTES_MAX, 'a name')
  const incarnation = body.integer(1, Number.MAX_SAFE_INTEGER, 'incarnation')
  return { node, incarnation, proof: body.text(NONCE_BYTES_MAX, 'a proof') || undefined }
}

/** Encodes a challenge, with which the listener asks the caller to prove that it knows the internal token. */
export function encodeChallenge(nonce: string): Buffer {
  const writer = beginFrame(FrameKind.challenge, 64)
  writer.text(nonce)
  return writer.finish()
}

export function decodeChallenge(body: ByteReader): string {
  return body.text(NONCE_BYTES_MAX, 'a nonce')
}

/** Encodes one proof for each of the caller's tokens. A caller has two tokens during token rotation. */
export function encodeProofs(proofs: readonly string[]): Buffer {
  const writer = beginFrame(FrameKind.proof, 160)
  writer.varint(proofs.length)
  for (const proof of proofs) writer.text(proof)
  return writer.finish()
}

export function decodeProofs(body: ByteReader): string[] {
  const count = body.integer(0, PROOFS_MAX, 'number of proofs')
  return Array.from({ length: count }, () => body.text(NONCE_BYTES_MAX, 'a proof'))
}

export function encodeMemberNotFound({ node, incarnation, members }: MemberNotFoundNotice): Buffer {
  const writer = beginFrame(FrameKind.gone, 128)
  writer.text(node)
  writer.varint(incarnation)
  writer.varint(members.length)
  for (const { group, id } of members) {
    writer.varint(group)
    writer.varint(id)
  }
  return writer.finish()
}

export function decodeMemberNotFound(body: ByteReader): MemberNotFoundNotice {
  const node = body.text(NAME_BYTES_MAX, 'a name')
  const incarnation = body.integer(1, Number.MAX_SAFE_INTEGER, 'incarnation')
  const count = body.integer(0, MEMBERS_MAX, 'number of members')
  const members: GroupMember[] = []
  for (let i = 0; i < count; i++) {
    members.push({ group: body.integer(0, U32_MAX, 'group'), id: body.integer(1, U32_MAX, 'member id') })
  }
  return { node, incarnation, members }
}

/** Encodes a chunk of a stream on the snapshot lane. The chunk fills the rest of the frame. */
export function encodeStreamChunk(chunk: Buffer): Buffer {
  const writer = beginFrame(FrameKind.streamChunk, chunk.length)
  writer.bytes(chunk)
  return writer.finish()
}

/** Encodes the frame that follows a stream's last chunk. If the connection closes without this frame, the stream was interrupted. */
export function encodeStreamEnd(): Buffer {
  return beginFrame(FrameKind.end, 0).finish()
}

/** Encodes a keepalive ping. The node that opened the connection sends pings periodically. */
export function encodePing(): Buffer {
  return beginFrame(FrameKind.ping, 0).finish()
}

export function encodePong(): Buffer {
  return beginFrame(FrameKind.pong, 0).finish()
}

/** Encodes the frame that tells the peer why its connection is being closed. */
export function encodeRefusal(reason: string): Buffer {
  const writer = beginFrame(FrameKind.refusal, REASON_BYTES_MAX + 4)
  writer.text(reason.slice(0, REASON_BYTES_MAX / 4))
  return writer.finish()
}

export function decodeRefusal(body: ByteReader): string {
  return body.text(REASON_BYTES_MAX, 'a reason')
}
