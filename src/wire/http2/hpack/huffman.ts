/**
 * The symbols of RFC 7541 Appendix B, grouped by code length in bits. The Huffman code is canonical (shorter codes come first, and codes of
 * equal length are in symbol order), so the lengths determine the codes.
 */
const CHARACTERS_BY_BITS: Readonly<Record<number, string>> = {
  5: '012aceiost',
  6: ' %-./3456789=A_bdfghlmnpru',
  7: ':BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz',
  8: '&*,;XZ',
  10: '!"()?',
  11: "'+|",
  12: '#>',
  13: '\x00$@[]~',
  14: '^}',
  15: '<`{',
  19: '\\\xc3\xd0',
  20: '\x80\x82\x83\xa2\xb8\xc2\xe0\xe2',
  21: '\x99\xa1\xa7\xac\xb0\xb1\xb3\xd1\xd8\xd9\xe3\xe5\xe6',
  22: '\x81\x84\x85\x86\x88\x92\x9a\x9c\xa0\xa3\xa4\xa9\xaa\xad\xb2\xb5\xb9\xba\xbb\xbd\xbe\xc4\xc6\xe4\xe8\xe9',
  23: '\x01\x87\x89\x8a\x8b\x8c\x8d\x8f\x93\x95\x96\x97\x98\x9b\x9d\x9e\xa5\xa6\xa8\xae\xaf\xb4\xb6\xb7\xbc\xbf\xc5\xe7\xef',
  24: '\x09\x8e\x90\x91\x94\x9f\xab\xce\xd7\xe1\xec\xed',
  25: '\xc7\xcf\xea\xeb',
  26: '\xc0\xc1\xc8\xc9\xca\xcd\xd2\xd5\xda\xdb\xee\xf0\xf2\xf3\xff',
  27: '\xcb\xcc\xd3\xd4\xd6\xdd\xde\xdf\xf1\xf4\xf5\xf6\xf7\xf8\xfa\xfb\xfc\xfd\xfe',
  28: '\x02\x03\x04\x05\x06\x07\x08\x0b\x0c\x0e\x0f\x10\x11\x12\x13\x14\x15\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f\x7f\xdc\xf9',
  30: '\x0a\x0d\x16'
}
/** Length of the longest code. It belongs to EOS, which must not appear in a string (RFC 7541 §5.2). */
const EOS_BITS = 30

/**
 * The decoder is a table-driven state machine whose states are the internal nodes of the code tree. For each state and the next four bits,
 * the table holds the next state and the symbol emitted, if any. No code is shorter than five bits, so a step emits at most one.
 */
const IS_FAILURE = 0x0100_0000
const HAS_CHARACTER = 0x0001_0000
const STATES = 256
const steps = new Uint32Array(STATES * 16)
/** For each state, whether a string may end there. The remaining padding must be at most seven bits, all set to 1. */
const isEnd = new Uint8Array(STATES)
buildTables()

/** Scratch buffer for decoding. Grows to fit the longest string. */
let text = Buffer.allocUnsafeSlow(1024)

/** Decodes the Huffman-coded string in the range [`from`, `to`) of `bytes`. Returns undefined if the encoding is invalid. */
export function decodeHuffman(bytes: Uint8Array, from: number, to: number): string | undefined {
  const lengthMax = Math.floor(((to - from) * 8) / 5)
  if (text.length < lengthMax) text = Buffer.allocUnsafeSlow(lengthMax)
  let state = 0
  let length = 0
  for (let at = from; at < to; at++) {
    const byte = bytes[at]!
    let step = steps[(state << 4) | (byte >> 4)]!
    if (step >= IS_FAILURE) return undefined
    if (step >= HAS_CHARACTER) text[length++] = step >> 8
    step = steps[((step & 0xff) << 4) | (byte & 15)]!
    if (step >= IS_FAILURE) return undefined
    if (step >= HAS_CHARACTER) text[length++] = step >> 8
    state = step & 0xff
  }
  return isEnd[state] === 1 ? text.toString('latin1', 0, length) : undefined
}

function buildTables(): void {
  const tree = buildTree()
  for (let state = 0; state < tree.length; state++)
    for (let bits = 0; bits < 16; bits++) steps[(state << 4) | bits] = stepFrom(tree, state, bits)
  let node: Node = 0
  for (let depth = 0; depth < 8; depth++) {
    isEnd[node] = 1
    node = tree[node]![1] as number
  }
}

/** A node of the code tree: the index of an internal node, the symbol at a leaf, or undefined for EOS. */
type Node = number | string | undefined

function buildTree(): [Node, Node][] {
  const tree: [Node, Node][] = [[undefined, undefined]]
  let code = 0
  for (let bits = 1; bits <= EOS_BITS; bits++, code *= 2) {
    for (const character of CHARACTERS_BY_BITS[bits] ?? '') {
      let node = 0
      for (let bit = bits - 1; bit > 0; bit--) {
        const side = Math.floor(code / 2 ** bit) % 2
        if (tree[node]![side] === undefined) tree[node]![side] = tree.push([undefined, undefined]) - 1
        node = tree[node]![side] as number
      }
      tree[node]![code % 2] = character
      code++
    }
  }
  return tree
}

function stepFrom(tree: readonly [Node, Node][], state: number, bits: number): number {
  let node: Node = state
  let character = 0
  for (let bit = 3; bit >= 0; bit--) {
    node = tree[node as number]![(bits >> bit) & 1]
    if (node === undefined) return IS_FAILURE
    if (typeof node === 'string') {
      character = HAS_CHARACTER | (node.charCodeAt(0) << 8)
      node = 0
    }
  }
  return character | node
}
