import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { createContext, type Feature, withClient } from './feature.js'

const CONTEXT = 'receipts'

export const receipts: Feature = {
  name: 'the receipt of an idempotent append',
  since: '0.5.0',
  async write(server) {
    // The default window ends just when the tests open the data.
    await createContext(server, CONTEXT, { dcbContext: true, metaData: { 'receipts.window': '365d' } })
    await becomes('the event is stored', () => sell(server, 'first', 'a'), 1)
  },
  // `isRepeat` would prove nothing: if the receipt were lost, the first poll would leave a new one for the second.
  check: server => becomes('a repeat gets the first result', () => sell(server, 'first', 'a'), 1),
  async resume(server) {
    const reuse = () => sell(server, 'first', 'b').catch(error => error.code)
    await becomes('the key is rejected for another request', reuse, 'AXONIQ-2010')
    await becomes('a new key is accepted', () => sell(server, 'second', 'b'), 2)
  }
}

/** Appends an event, and returns the position after it. */
function sell(server: ServerProcess, idempotencyKey: string, seat: string) {
  return withClient(server, CONTEXT, async ({ events }) => {
    const { marker } = await events.append([{ type: 'Sold', tags: { seat } }], { idempotencyKey })
    return marker
  })
}
