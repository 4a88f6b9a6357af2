import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/** `ip netns exec` mounts the files in `/etc/netns/NAMESPACE` over those in /etc. */
const FILES = '/etc/netns'

/** One network namespace per node, all on one bridge. Blackhole routes create partitions between pairs of nodes. */
export class Namespaces {
  readonly #id: string
  readonly #subnet: string
  readonly names: readonly string[]
  readonly #removeAll = () => this.#delete()

  private constructor(count: number) {
    const subnet = claimSubnet()
    this.#id = `my${subnet}`
    this.#subnet = `10.231.${subnet}`
    this.names = Array.from({ length: count }, (_, i) => `${this.#id}n${i}`)
  }

  /** Returns the reason why this machine cannot create namespaces, or undefined if it can. */
  static unavailableReason(): string | undefined {
    const probe = `myprobe${process.pid}`
    const made = spawnSync('ip', ['netns', 'add', probe])
    if (made.error !== undefined) return 'this test requires the ip command (iproute2)'
    if (made.status !== 0) return 'this test requires root to create network namespaces'
    spawnSync('ip', ['netns', 'del', probe])
    return undefined
  }

  static create(count: number): Namespaces {
    const namespaces = new Namespaces(count)
    process.once('exit', namespaces.#removeAll)
    try {
      namespaces.#create()
      return namespaces
    } catch (error) {
      namespaces.remove()
      throw error
    }
  }

  /** The address at which the nodes reach the test's own namespace. */
  get hostAddress(): string {
    return `${this.#subnet}.254`
  }

  address(node: number): string {
    return `${this.#subnet}.${node + 1}`
  }

  /** Returns the command prefix that runs a process in a node's namespace, optionally under a different host name. */
  prefix(node: number, hostname?: string): string[] {
    const network = ['ip', 'netns', 'exec', this.names[node]!]
    if (hostname === undefined) return network
    return [...network, 'unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', hostname]
  }

  /** Sets the host names that resolve in a namespace. Running processes see the update too, if they started after the first call. */
  setHosts(node: number, addresses: ReadonlyMap<string, string>): void {
    const lines = [['localhost', '127.0.0.1'], ...addresses].map(([name, address]) => `${address} ${name}\n`)
    const directory = join(FILES, this.names[node]!)
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, 'hosts'), lines.join(''))
  }

  /** Drops all packets between two nodes, in both directions. Connections stay open until a node times out. */
  cut(one: number, other: number): void {
    ip('-n', this.names[one]!, 'route', 'add', 'blackhole', this.address(other))
    ip('-n', this.names[other]!, 'route', 'add', 'blackhole', this.address(one))
  }

  heal(one: number, other: number): void {
    ip('-n', this.names[one]!, 'route', 'del', 'blackhole', this.address(other))
    ip('-n', this.names[other]!, 'route', 'del', 'blackhole', this.address(one))
  }

  /** Sets the state of a node's network link. `down` cuts the node off from peers and clients alike, as if its cable were unplugged. */
  setLink(node: number, state: 'up' | 'down'): void {
    ip('-n', this.names[node]!, 'link', 'set', 'eth0', state)
  }

  remove(): void {
    process.off('exit', this.#removeAll)
    this.#delete()
  }

  #delete(): void {
    for (const [i, name] of this.names.entries()) {
      // A namespace and its link outlive its name for as long as a closed socket retransmits.
      spawnSync('ip', ['link', 'del', this.#link(i)])
      spawnSync('ip', ['netns', 'del', name])
      rmSync(join(FILES, name), { recursive: true, force: true })
    }
    // Delete the bridge last, because that frees the subnet for other tests.
    spawnSync('ip', ['link', 'del', this.#bridge])
  }

  get #bridge(): string {
    return bridgeOf(this.#id)
  }

  /** Returns the name of the bridge's end of a node's link. */
  #link(node: number): string {
    return `${this.#id}v${node}`
  }

  #create(): void {
    ip('addr', 'add', `${this.hostAddress}/24`, 'dev', this.#bridge)
    ip('link', 'set', this.#bridge, 'up')
    for (const [i, name] of this.names.entries()) {
      const outside = this.#link(i)
      ip('netns', 'add', name)
      ip('link', 'add', outside, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name)
      ip('link', 'set', outside, 'master', this.#bridge, 'up')
      ip('-n', name, 'addr', 'add', `${this.address(i)}/24`, 'dev', 'eth0')
      ip('-n', name, 'link', 'set', 'eth0', 'up')
      ip('-n', name, 'link', 'set', 'lo', 'up')
    }
  }
}

const SUBNETS = 250

/**
 * Claims a free subnet by creating its bridge. The kernel keeps bridge names unique, so the subnet cannot belong to a concurrent test, or
 * to one that was killed and left its namespaces behind.
 */
function claimSubnet(): number {
  for (let subnet = 0; subnet < SUBNETS; subnet++) {
    const bridge = bridgeOf(`my${subnet}`)
    const { status, stderr } = spawnSync('ip', ['link', 'add', bridge, 'type', 'bridge'], {
      env: { ...process.env, LC_ALL: 'C' },
      encoding: 'utf8'
    })
    if (status === 0) return subnet
    if (!stderr.includes('File exists')) throw new Error(`ip link add ${bridge}: ${stderr.trim()}`)
  }
  throw new Error(`all ${SUBNETS} subnets are taken; "ip link" shows their bridges, my0br and so on`)
}

const bridgeOf = (id: string) => `${id}br`

function ip(...args: string[]): void {
  const { status, stderr } = spawnSync('ip', args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(`ip ${args.join(' ')}: ${stderr.trim()}`)
}
