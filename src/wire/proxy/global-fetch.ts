import { Agent, buildConnector, type Dispatcher, Pool, ProxyAgent, setGlobalDispatcher } from 'undici'
import { getOrCreate } from '../../kernel/index.js'
import { CONNECT_TIMEOUT_MS, proxyError, proxyHeaders } from './proxy-connection.js'
import { proxyFor } from './proxy-variables.js'

type Connector = buildConnector.connector

const connectDirectly = buildConnector({ timeout: CONNECT_TIMEOUT_MS })
/** Derives the TLS server name from the proxy's URL. Undici would send the target's name, or an IP address, which Node.js 26 rejects. */
const connectToProxy: Connector = ({ servername: _, ...options }, done) => connectDirectly(options, done)

/**
 * Makes the global `fetch` honour the proxy variables, whichever plugin or library calls it. Undici's own `EnvHttpProxyAgent`, which is
 * behind `NODE_USE_ENV_PROXY`, has other rules: it sends loopback traffic to the proxy, for example.
 */
export function proxyGlobalFetch(): void {
  const dispatchers = new Map<string, Dispatcher>()
  const agent = new Agent().compose(dispatchDirectly => (request, handler) => {
    const target = new URL(request.origin!)
    const proxy = proxyFor(target)
    if (proxy === undefined) return dispatchDirectly(request, handler)
    const create = () => (target.protocol === 'https:' ? tunnelThrough(proxy) : forwardThrough(proxy))
    return getOrCreate(dispatchers, target.protocol + proxy.href, create).dispatch(request, handler)
  })
  setGlobalDispatcher(agent)
}

/** Sends HTTPS requests through tunnels (RFC 9110 §9.3.6). */
function tunnelThrough(proxy: URL): Dispatcher {
  return new ProxyAgent({
    uri: proxy.origin,
    headers: proxyHeaders(proxy),
    clientFactory: url => new Pool(url, { connect: connectToProxy, headersTimeout: CONNECT_TIMEOUT_MS }),
    factory: (url, { connect }: { connect?: Connector }) =>
      new Pool(url, { connect: naming(proxy, connect!) })
  })
}

/**
 * Sends plain HTTP requests with the whole URL as their path (RFC 9112 §3.2.2), because proxies seldom allow a tunnel to such ports.
 * `ProxyAgent` cannot do that if the proxy itself uses TLS.
 */
function forwardThrough(proxy: URL): Dispatcher {
  const pool = new Pool(proxy.origin, { connect: naming(proxy, connectToProxy) })
  return pool.compose(dispatch => (request, handler) => {
    const { origin, host } = new URL(request.origin!)
    const added = { host, ...proxyHeaders(proxy) }
    const headers = Array.isArray(request.headers)
      ? [...request.headers, ...Object.entries(added).flat()]
      : { ...added, ...request.headers }
    return dispatch({ ...request, path: origin + request.path, headers }, handler)
  })
}

/** Returns a connector whose errors name the proxy. */
function naming(proxy: URL, connect: Connector): Connector {
  return (options, done) =>
    connect(options, (error, socket) =>
      error ? done(proxyError(proxy, error.message), null) : done(null, socket!)
    )
}
