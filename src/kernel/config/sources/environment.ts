import { ConfigurationError } from '../configuration-error.js'
import type { PropertyIndex } from '../property-index.js'
import { type ConfigurationSource, matchEntries, type RawEntry } from './source.js'
import { flattenTree } from './tree.js'

/** Variables that look like properties but have a different purpose. */
const OTHER_MEANING = new Set([
  'AXONIQ_LICENSE',
  'SPRING_APPLICATION_JSON',
  'JAVA_TOOL_OPTIONS',
  'JAVA_OPTS',
  'MYELIN_SERVER',
  'MYELIN_TOKEN',
  'MYELIN_CACERT'
])

/** Unknown variables in these namespaces may be intended either for Myelin or for another program. */
const SHARED_NAMESPACES = /^(axonserver|spring|management|server|security|grpc[._]server)[._-]/i

export function readEnvironment(env: NodeJS.ProcessEnv, index: PropertyIndex): ConfigurationSource {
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
 * Detects the variables that Kubernetes injects for every service in a namespace. A service named `myelin` produces MYELIN_PORT=tcp://...
 * and a dozen more, and one named `server` produces SERVER_PORT.
 */
function isServiceLink(name: string, value: string): boolean {
  return (
    /_SERVICE_(HOST|PORT)(_|$)/.test(name) ||
    /_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?$/.test(name) ||
    (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value))
  )
}

/** Parses the value of SPRING_APPLICATION_JSON or `spring.application.json` into flat entries. */
export function parseApplicationJson(json: string, where: string): RawEntry[] {
  let tree: unknown
  try {
    tree = JSON.parse(json)
  } catch {
    // Reported below. The parser's message is omitted, because it may quote secrets.
  }
  if (typeof tree !== 'object' || tree === null || Array.isArray(tree))
    throw new ConfigurationError([`${where}: expected a JSON object, such as {"server":{"port":8024}}.`])
  return flattenTree(tree, () => where)
}
