import { formatAddress, isSameHost, reasonOf, stripIpv6Brackets } from '../../kernel/index.js'
import { isSameAddress } from '../metadata/node-changes.js'
import type { NodeAddress, NodeDescription, NodeRecord } from '../metadata/records.js'

/** An entry of `recovery.json`. Omitted fields keep their current values. */
interface Entry {
  readonly name: string
  readonly oldName?: string
  readonly hostName?: string
  readonly internalHostName?: string
  readonly grpcInternalPort?: number
  readonly httpPort?: number
  readonly grpcPort?: number
}

const NAME_KEYS = ['name', 'oldName', 'hostName', 'internalHostName']
const PORT_KEYS = ['grpcInternalPort', 'httpPort', 'grpcPort']
const PORT_MAX = 65_535

/** Returns whether two nodes have the same name, internal host and internal port. */
export function isSameNodeAddress(one: NodeAddress, other: NodeAddress): boolean {
  return one.name === other.name && isSameAddress(one, other)
}

/** The parsed `recovery.json`, in which an operator lists new node names and addresses. The constructor throws if the file is malformed. */
export class RecoveryFile {
  readonly #entries: readonly Entry[]

  constructor(
    readonly path: string,
    text: string
  ) {
    let entries: unknown
    try {
      entries = JSON.parse(text.trim())
    } catch (error) {
      throw this.#error(`it is not valid JSON (${reasonOf(error)})`)
    }
    if (!Array.isArray(entries))
      throw this.#error('it must be an array with one entry for each node that moves')
    for (const [i, entry] of entries.entries()) {
      const problem = validateEntry(entry)
      if (problem !== undefined) throw this.#error(`entry ${i + 1} ${problem}`)
    }
    this.#entries = entries
  }

  /** Returns the new addresses by member id, even for nodes that have already moved. Throws if the file does not match `nodes`. */
  addressesOf(nodes: readonly NodeRecord[]): ReadonlyMap<number, NodeAddress> {
    const addresses = new Map<number, NodeAddress>()
    for (const { name, oldName = name, internalHostName, grpcInternalPort } of this.#entries) {
      const [node, second] = nodes.filter(other => other.name === oldName || other.name === name)
      if (node === undefined)
        throw this.#error(
          `node ${oldName} does not exist in this cluster, whose nodes are ${nodes.map(other => other.name).join(', ')}`
        )
      if (second !== undefined)
        throw this.#error(`${oldName} cannot be renamed to ${name}, because another node has that name`)
      if (addresses.has(node.member)) throw this.#error(`${node.name} is listed twice`)
      addresses.set(node.member, {
        name,
        internalHost: stripIpv6Brackets(internalHostName ?? node.internalHost),
        internalPort: grpcInternalPort ?? node.internalPort
      })
    }
    const all = nodes
      .filter(({ leaving }) => leaving === undefined)
      .map(node => addresses.get(node.member) ?? node)
    for (const address of all) {
      const others = all.filter(other => other !== address)
      if (others.some(({ name }) => name === address.name))
        throw this.#error(`two nodes would be named ${address.name}`)
      if (others.some(other => isSameAddress(other, address)))
        throw this.#error(
          `two nodes would have the address ${formatAddress(address.internalHost, address.internalPort)}`
        )
    }
    return addresses
  }

  /** Throws if the file and the properties disagree on this node's client address. Clients always get the one in the properties. */
  checkClientAddress(node: NodeDescription): void {
    const entry = this.#entries.find(({ name }) => name === node.name)
    const started = { hostName: node.host, grpcPort: node.grpcPort, httpPort: node.httpPort }
    for (const [key, value] of Object.entries(started)) {
      const written = entry?.[key as keyof Entry] ?? value
      const isSame = typeof value === 'string' ? isSameHost(String(written), value) : written === value
      if (!isSame)
        throw this.#error(`${key} of ${node.name} is ${written}, but the node is configured with ${value}`)
    }
  }

  #error(what: string): Error {
    return new Error(`Cannot apply ${this.path}: ${what}. Correct or remove the file`)
  }
}

function validateEntry(entry: unknown): string | undefined {
  if (typeof entry !== 'object' || entry === null || !('name' in entry)) return 'has no name'
  for (const [key, value] of Object.entries(entry)) {
    const isName = typeof value === 'string' && value.trim() !== ''
    const isPort = typeof value === 'number' && Number.isInteger(value) && value > 0 && value <= PORT_MAX
    if (NAME_KEYS.includes(key)) {
      if (!isName) return `must have a non-empty string for ${key}`
    } else if (!PORT_KEYS.includes(key))
      return `has the unknown key ${key}; expected one of ${[...NAME_KEYS, ...PORT_KEYS].join(', ')}`
    else if (!isPort) return `must have a number from 1 to ${PORT_MAX} for ${key}`
  }
  return undefined
}
