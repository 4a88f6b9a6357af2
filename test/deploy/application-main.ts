// Runs in a pod. `append` appends numbered events until SIGTERM and prints the acknowledged numbers, and `read` prints the stored ones.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../src/client/entry.js'

const { SERVER, TOKEN, CA } = process.env
const client = await connect({
  servers: [SERVER!],
  token: TOKEN,
  tls: CA === undefined ? false : { ca: CA },
  connectTimeoutMs: 60_000,
  onError: () => {}
})
await (process.argv[2] === 'append' ? append() : read())
await client.close()

async function append(): Promise<void> {
  let isStopping = false
  process.once('SIGTERM', () => (isStopping = true))
  for (let number = 0; !isStopping; number++) {
    const aggregate = { type: 'Counter', id: `counter-${number}`, sequence: 0 }
    await client.events.append([{ type: 'Counted', data: number, aggregate }]).then(
      () => console.log(`event ${number}`),
      (error: Error) => console.log(`failed to append ${number}: ${error.message}`)
    )
    await sleep(50)
  }
}

async function read(): Promise<void> {
  let remaining = await client.events.head()
  if (remaining === 0) return
  for await (const { data } of client.events.stream()) {
    console.log(`event ${data}`)
    if (--remaining === 0) return
  }
}
