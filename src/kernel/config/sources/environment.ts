import { ConfigurationError } from '../configuration-error.js'
import type { PropertyIndex } from '../property-index.js'
import { matchEntries, type RawEntry, type Source } from './source.js'
import { flattenTree } from './tree.js'

/** Variables that look like a property and have another meaning. */
const OTHER_MEANING = new Set([
  'AXONIQ_LICENSE',
  'SPRING_APPLICATION_JSON',
  'JAVA_TOOL_OPTIONS',
  'JAVA_OPTS',
  'MYELIN_SERVER',
  'MYELIN_TOKEN',
  'MYELIN_CACERT'
])

/** Unknown variables in these namespaces may be meant for this server, or for another program. */
const SHARED_NAMESPACES = /^(axonserver|spring|management|server|security|grpc[._]server)[._-]/i

export function readEnvironment(env: NodeJS.ProcessEnv, index: PropertyIndex): Source {
  const entries: RawEntry[] = []
  for (const [name, value] of Object.entries(env)) {
    if (value === undefined || OTHER_MEANING.has(name) || isServiceLink(name, value)) continue
    entries.push({ key: name, value, where: `environment variable ${name}` })
  }
  const source = matchEntries(entries, name => index.findEnvironment(name))
  return {
    ...source,
    unknown: source.unknown.filter(({ key }) => /^(axoniq|myelin)[._-]/i.test(key)),
    foreign: source.unknown.filter(({ key }) => SHARED_NAMESPACES.test(key))
  }
}

/**
 * Kubernetes sets environment variables for the services of a namespace in every container. A service named `myelin` gives
 * MYELIN_PORT=tcp://... and a dozen more, a service named `server` gives SERVER_PORT.
 */
function isServiceLink(name: string, value: string): boolean {
  return (
    /_SERVICE_(HOST|PORT)(_|$)/.test(name) ||
    /_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name) ||
    (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
  )
}

/** SPRING_APPLICATION_JSON, or the property of that name. */
export function parseJson(json: string, where: string): RawEntry[] {
  let tree: unknown
  try {
    tree = JSON.parse(json)
  } catch {
    throw new ConfigurationError([`${where}: expected an object in JSON, such as {"server":{"port":8024}}.`])
  }
  if (typeof tree !== 'object' || tree === null || Array.isArray(tree)) {
    throw new ConfigurationError([`${where}: expected an object in JSON, such as {"server":{"port":8024}}.`])
  }
  return flattenTree(tree, () => where)
}
