import { type Client, connect, type Schema } from 'myelin/client'
import { chargeFees, startBalances } from './billing.js'
import { startCatalog } from './catalog.js'
import { startEnrolment } from './enrolment.js'
import type { Billing, Courses } from './messages.js'
import { Processor } from './processor.js'
import { Website } from './website.js'

/**
 * Runs four applications against the node at `server` (`host:port`), until `stop` is aborted or one of them fails. In production, each
 * would be a process of its own. Calls `onReady` once the first visitors have been served.
 */
export async function runUniversity(
  server: string,
  stop: AbortSignal,
  onReady: () => unknown
): Promise<void> {
  const ended = new AbortController()
  const signal = AbortSignal.any([stop, ended.signal])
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

    const catalog = await open<Courses>('catalog', 'courses')
    const project = await startCatalog(catalog)
    const processor = new Processor('open-courses', catalog, {
      componentName: 'catalog',
      clientId: 'catalog-1'
    })

    const accounts = await open<Billing>('billing', 'default')
    const enrolments = await open<Courses>('billing', 'courses')
    await startBalances(accounts)

    const website = new Website(
      await open<Courses>('website', 'courses'),
      await open<Billing>('website', 'default')
    )

    await Promise.all([
      processor.run(project, signal),
      chargeFees(enrolments, accounts),
      website.watchCatalog(signal),
      website.receiveVisitors(signal, onReady)
    ])
  } catch (error) {
    if (!stop.aborted) throw error
  } finally {
    ended.abort()
    // Callers close before the handlers that they depend on.
    for (const client of clients.reverse()) await client.close()
  }
}
