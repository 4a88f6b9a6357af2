import { type Client, connect, type Schema } from 'myelin-client'
import { startBilling } from './billing.js'
import { startCatalog } from './catalog.js'
import { startEnrolment } from './enrolment.js'
import type { Billing, Courses } from './messages.js'
import { Website } from './website.js'

/**
 * Runs four applications against the node at `server` (`host:port`), until `stop` is aborted or a request fails. In production, each
 * would be a process of its own. Calls `onReady` once the first visitors have been served.
 */
export async function runUniversity(
  server: string,
  stop: AbortSignal,
  onReady: () => unknown
): Promise<void> {
  const clients: Pick<Client, 'close'>[] = []

  async function open<S extends Schema>(name: string, context: string, instance = 1): Promise<Client<S>> {
    const clientId = `${name}-${instance}`
    const client = await connect<S>({ servers: [server], direct: true, context, name, clientId })
    clients.push(client)
    return client
  }

  try {
    await startEnrolment(await open<Courses>('enrolment', 'courses', 1))
    await startEnrolment(await open<Courses>('enrolment', 'courses', 2))
    await startCatalog(await open<Courses>('catalog', 'courses'))
    await startBilling(await open<Courses>('billing', 'courses'), await open<Billing>('billing', 'default'))
    const website = new Website(
      await open<Courses>('website', 'courses'),
      await open<Billing>('website', 'default')
    )
    await website.receiveVisitors(stop, onReady)
  } catch (error) {
    if (!stop.aborted) throw error
  } finally {
    // Callers close before the handlers that they depend on.
    for (const client of clients.reverse()) await client.close()
  }
}
