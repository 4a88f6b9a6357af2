import type { Agent, ClientRequest } from 'node:http'
import type { AgentOptions } from 'node:https'
import type { Socket } from 'node:net'
import { formatAddress } from '../../kernel/index.js'
import { connectThrough, proxyHeaders } from './proxy-connection.js'
import { proxyFor } from './proxy-variables.js'

interface Target {
  readonly host: string
  readonly port: number
  readonly socket?: Socket
}

/** The methods that an agent may override, which `@types/node` omits. */
interface AgentMethods {
  addRequest(request: ClientRequest, target: Target): void
  createConnection(target: Target, done?: (error: Error | null, socket?: Socket) => void): Socket | undefined
}

/**
 * Returns an agent for `node:http` or `node:https` that honours the proxy variables, as the global `fetch` does in a node. A request's TLS
 * options apply to the target and not to the proxy. A plain HTTP request through a proxy cannot have an `Expect` header.
 */
export function createHttpAgent(protocol: 'http:' | 'https:', options?: AgentOptions): Agent {
  const isSecure = protocol === 'https:'
  const { Agent } = isSecure ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')
  const inherited = Agent.prototype as unknown as AgentMethods
  const urlOf = ({ host, port }: Target) => new URL(`${protocol}//${formatAddress(host, port)}`)
  const methods: AgentMethods = {
    addRequest(request, target) {
      const proxy = proxyFor(urlOf(target))
      if (proxy !== undefined && !isSecure) {
        request.path = urlOf(target).origin + request.path
        for (const [name, value] of Object.entries(proxyHeaders(proxy))) request.setHeader(name, value)
      }
      inherited.addRequest.call(this, request, target)
    },
    createConnection(target, done) {
      const proxy = proxyFor(urlOf(target))
      if (proxy === undefined) return inherited.createConnection.call(this, target, done)
      connectThrough(proxy, urlOf(target))
        .then(socket => (isSecure ? inherited.createConnection.call(this, { ...target, socket }) : socket))
        .then(socket => done!(null, allowHandshake(socket!)), done)
      return undefined
    }
  }
  return Object.assign(new Agent(options), methods)
}

/**
 * Node.js takes unread bytes on a connected socket for a stale response, and fails the request with "socket hang up". On a new TLS socket
 * they belong to the handshake. Waiting for its end would not help, because session tickets follow.
 */
function allowHandshake(socket: Socket): Socket {
  const { encrypted, _handle: handle } = socket as { encrypted?: boolean; _handle?: object | null }
  if (encrypted && handle) Object.defineProperty(handle, 'hasPendingRead', { value: () => false })
  return socket
}
