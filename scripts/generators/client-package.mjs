// Gives `myelin-client` the version of the server's package, and the versions of Node.js and of the libraries that it is tested with.
import { readFile } from 'node:fs/promises'

const read = async path => JSON.parse(await readFile(new URL(`../../${path}`, import.meta.url), 'utf8'))

export async function outputs() {
  const path = 'packages/client/package.json'
  const { version, engines, dependencies } = await read('package.json')
  const client = { ...(await read(path)), version, engines }
  for (const name of Object.keys(client.dependencies)) client.dependencies[name] = dependencies[name]
  return [{ path, content: `${JSON.stringify(client, null, 2)}\n` }]
}
