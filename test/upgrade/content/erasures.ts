import type { ErasureList } from '../../../src/api/index.js'
import { collect } from '../../client/support/helpers.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { createContext, type Feature, getJson, myelin, withClient } from './feature.js'

const CONTEXT = 'customers'

export const erasureByTag: Feature = {
  name: 'an erasure by tag, and its record',
  since: '0.5.0',
  async write(server) {
    await createContext(server, CONTEXT, { dcbContext: true })
    const joined = ['ada', 'alan'].map(customer => ({
      type: 'Joined',
      tags: { customer },
      data: { email: `${customer}@example.com`, plan: 'basic' }
    }))
    const append = () =>
      withClient(server, CONTEXT, ({ events }) => events.append(joined, { idempotencyKey: 'joined' }))
    await becomes('the events are stored', async () => (await append()).marker, 2)
    await erase(server, 'alan')
  },
  async check(server) {
    await emailBecomes(server, 'ada', 'ada@example.com')
    await emailBecomes(server, 'alan', '')
    await becomes('the record', () => erasureRecords(server, CONTEXT), ['1: erase of 1'])
  },
  async resume(server) {
    await erase(server, 'ada')
    await emailBecomes(server, 'ada', '')
    await becomes('the records', () => erasureRecords(server, CONTEXT), ['2: erase of 1', '1: erase of 1'])
  }
}

/** Describes the erasure records of a context, newest first. */
export async function erasureRecords(server: ServerProcess, context: string): Promise<string[]> {
  const { erasures } = await getJson<ErasureList>(
    server,
    `/internal/erasures?context=${context}&copies=false`
  )
  return erasures.map(({ number, kind, events, subjects }) => `${number}: ${kind} of ${events ?? subjects}`)
}

function erase(server: ServerProcess, customer: string): Promise<void> {
  // The default mask differs between releases.
  return myelin(server, `erase -c ${CONTEXT} --tag customer=${customer} --field $.email="" --yes`)
}

function emailBecomes(server: ServerProcess, customer: string, email: string): Promise<void> {
  const read = () =>
    withClient(server, CONTEXT, async ({ events }) =>
      (await collect(events.source([{ tags: { customer } }]))).map(({ data }) => data)
    )
  return becomes(`the event of ${customer}`, read, [{ email, plan: 'basic' }])
}
