import { Agent, buildConnector, type Dispatcher, setGlobalDispatcher } from 'undici'
import { connectThrough, proxyHeaders } from './proxy-connection.js'
import { proxyFor } from './proxy-variables.js'

/**
 * Makes the global `fetch` honour the proxy variables, whichever plugin or library calls it. Undici's own `EnvHttpProxyAgent`, which is
 * behind `NODE_USE_ENV_PROXY`, has other rules: it sends loopback traffic to the proxy, for example.
 */
export function proxyGlobalFetch(): void {
  // With HTTP/2 allowed, all requests to an origin would wait for its first connection, even if that hangs in the proxy.
  const allowH2 = false
  const connectDirectly = buildConnector({ allowH2 })
  const connect: buildConnector.connector = (options, done) => {
    const target = new URL(`${options.protocol}//${options.host}`)
    const proxy = proxyFor(target)
    if (proxy === undefined) return connectDirectly(options, done)
    connectThrough(proxy, target)
      .then(httpSocket =>
        target.protocol === 'https:'
          ? connectDirectly({ ...options, httpSocket }, done)
          : done(null, httpSocket)
      )
      .catch(error => done(error, null))
  }
  const agent = new Agent({ connect, allowH2 })
  const dispatch = agent.dispatch.bind(agent)
  agent.dispatch = (request, handler) => dispatch(addressed(request), handler)
  setGlobalDispatcher(agent)
}

/** Returns the request in the form that its next hop expects. */
function addressed(request: Dispatcher.DispatchOptions): Dispatcher.DispatchOptions {
  const target = new URL(request.origin!)
  const proxy = proxyFor(target)
  if (proxy === undefined || target.protocol === 'https:') return request
  const { path, headers } = request
  const added = proxyHeaders(proxy)
  return {
    ...request,
    path: target.origin + path,
    headers: Array.isArray(headers) ? [...headers, ...Object.entries(added).flat()] : { ...headers, ...added }
  }
}
