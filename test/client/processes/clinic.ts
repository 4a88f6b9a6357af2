/** Runs the clinic until standard input ends. Arguments: the URLs of its providers and of its database, and the servers. */
import pg from 'pg'
import { connect } from '../../../src/client/entry.js'
import { defineBalances, defineClinic } from './clinic-model.js'

const [providers, connectionString, ...servers] = process.argv.slice(2)
process.stdin.resume().on('close', () => process.exit())

async function call(action: string, appointment: string, idempotencyKey: string): Promise<void> {
  const { ok, status } = await fetch(`${providers}/${action}/${appointment}/${idempotencyKey}/${process.pid}`)
  if (!ok) throw new Error(`The provider has answered ${status}`)
}

const { events } = await connect({ servers, context: 'default', onError() {} })
const processes = defineClinic({ call }, { waitMs: 2000, retry: { delay: 100, maxDelay: '2s' } })
for (const process of Object.values(processes)) await events.start(process)
await events.start(defineBalances(new pg.Pool({ connectionString }).on('error', () => {})))
console.log('ready')
