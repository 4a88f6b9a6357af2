// Updates the Myelin version range in the example plugins and in docs/plugins.md to match package.json.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import semver from 'semver'

const root = new URL('../../', import.meta.url)
const RANGE = /(?<=kernel: '|"myelin": ")\^[\d.]+/g

const read = path => readFileSync(new URL(path, root), 'utf8')

export async function outputs() {
  const { major, minor } = semver.parse(JSON.parse(read('package.json')).version)
  const examples = readdirSync(new URL('examples', root), { withFileTypes: true })
    .filter(entry => entry.isDirectory() && existsSync(new URL(`examples/${entry.name}/index.js`, root)))
    .flatMap(({ name }) => [`examples/${name}/index.js`, `examples/${name}/package.json`])
  return ['docs/plugins.md', ...examples].map(path => ({
    path,
    content: read(path).replace(RANGE, `^${major}.${minor}.0`)
  }))
}
