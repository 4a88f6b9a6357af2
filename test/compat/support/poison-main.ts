/** The counterpart of `PoisonMain.java` for `myelin/client`. */
import { appendFileSync, existsSync } from 'node:fs'
import { connect } from '../../../src/client/entry.js'

const [servers, stream, file] = process.argv.slice(2) as [string, string, string]
const { events } = await connect({ servers: servers.split(','), onError: () => {} })
await events.subscribe(stream, batch => {
  const numbers = batch.map(({ data }) => data)
  if (numbers.includes(37) && !existsSync(`${file}.fixed`)) {
    process.stdout.write('poisoned\n')
    throw new Error('no total')
  }
  appendFileSync(file, `${numbers.join('\n')}\n`)
})
