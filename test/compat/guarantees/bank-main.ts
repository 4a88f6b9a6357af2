// The application that README.md describes, for the TypeScript client.

import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '../../../src/client/entry.js'

interface Deposit {
  readonly account: string
  readonly request: string
}

const [servers, clientId, directory] = process.argv.slice(2) as [string, string, string?]
const { commands, events, queries } = await connect({
  servers: servers.split(','),
  name: 'bank',
  clientId,
  tags: { 'home-of': clientId },
  connectTimeoutMs: 60_000
})

if (directory !== undefined) {
  const fileOf = (data: unknown) => join(directory, (data as Deposit).request)
  await commands.handle('Deposit', async ({ data }) => {
    const tags = { account: (data as Deposit).account }
    await events.append([
      { type: 'Deposited', tags, data },
      { type: 'Audited', tags, data: tags }
    ])
  })
  await queries.handle('FindDeposit', ({ data }) => existsSync(fileOf(data)))
  void events.subscribe(
    'deposits',
    async batch => {
      for (const { data } of batch.filter(({ type }) => type === 'Deposited')) {
        await sleep(20)
        writeFileSync(fileOf(data), '')
      }
    },
    { segments: 4, policy: { tag: 'account' } }
  )
}

console.log('ready')
for await (const line of createInterface(process.stdin)) {
  const [call, verb, account, request] = line.split(' ')
  const data = { account, request }
  const response =
    verb === 'find'
      ? queries.first({ type: 'FindDeposit', data })
      : commands.dispatch({ type: 'Deposit', id: request, data }, { routingKey: clientId + request })
  response.then(
    reply => console.log(`${call} ok ${reply.data}`),
    error => console.log(`${call} failed ${error}`)
  )
}
process.exit()
