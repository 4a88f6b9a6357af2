import type { Agent, ClientRequest } from 'node:http'
import type { Socket } from 'node:net'
import { HttpProxyAgent } from 'http-proxy-agent'
import { HttpsProxyAgent } from 'https-proxy-agent'
import { CONNECT_TIMEOUT_MS, proxyError, proxyHeaders } from './proxy-connection.js'

/**
 * Returns an agent for `node:http` or `node:https`, depending on `protocol`, that sends every request through a proxy from `proxyFor`. A
 * request's TLS options apply to the target and not to the proxy. Import this module on demand, because its libraries take time to load.
 */
export function createProxyAgent(proxy: URL, protocol: string): Agent {
  const ProxyAgent = protocol === 'https:' ? HttpsProxyAgent : HttpProxyAgent
  const agent = new ProxyAgent(proxy.origin, { headers: proxyHeaders(proxy) }) as HttpProxyAgent<string>
  const connect = agent.connect.bind(agent)
  // The libraries do not name the proxy in their errors, and only one of them has a timeout.
  agent.connect = (request, target) => {
    const attempt = new AbortController()
    const timer = setTimeout(
      () => attempt.abort(`no response within ${CONNECT_TIMEOUT_MS} ms`),
      CONNECT_TIMEOUT_MS
    )
    agent.connectOpts.signal = attempt.signal
    return connect(request, target)
      .then(allowHandshake)
      .catch(({ code, message }) =>
        Promise.reject(proxyError(proxy, attempt.signal.reason ?? code ?? message))
      )
      .finally(() => clearTimeout(timer))
  }
  // The refusal of a tunnel would otherwise pass for the target's response.
  return agent.on('proxyConnect', ({ statusCode = 200 }, request: ClientRequest) => {
    if (statusCode !== 200) request.destroy(proxyError(proxy, `status ${statusCode}`))
  })
}

/**
 * The libraries return a TLS socket during its handshake. Recent versions of Node.js reject a connected socket with unread bytes as holding a
 * stale response, so a peer that answers quickly would cause "socket hang up". Waiting does not help, because session tickets follow.
 */
function allowHandshake(socket: Socket): Socket {
  const { encrypted, _handle: handle } = socket as { encrypted?: boolean; _handle?: object | null }
  if (encrypted && handle) Object.defineProperty(handle, 'hasPendingRead', { value: () => false })
  return socket
}
