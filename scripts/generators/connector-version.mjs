// Gives the package's version to the connector for Axon Framework, and to everything that names it as a dependency.
import { readFile } from 'node:fs/promises'

const read = path => readFile(new URL(`../../${path}`, import.meta.url), 'utf8')
const FILES = [
  'connectors/axon-framework/pom.xml',
  'examples/axon-framework/pom.xml',
  'bench/axon/pom.xml',
  'docs/reference/java-connector.md'
]
const VERSION =
  /(?<=<artifactId>myelin-axon-framework<\/artifactId>\s*<version>)[^<]*|(?<=myelin-axon-framework-)\d\S*(?=\.jar)/g

export async function outputs() {
  const { version } = JSON.parse(await read('package.json'))
  return Promise.all(
    FILES.map(async path => ({ path, content: (await read(path)).replace(VERSION, version) }))
  )
}
