import { appendOnce, becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { createContext, type Feature, myelin, withEvents } from './feature.js'

export const importedContext: Feature = {
  name: 'an imported context',
  since: '0.4.0',
  async write(server) {
    await createContext(server, 'original')
    await appendAndImport(server, 0)
  },
  check: server =>
    withEvents(server, 'copy', client => becomes('the last token', () => client.lastToken(), 2)),
  // The import verifies all events, including those that the earlier release has copied.
  resume: server => appendAndImport(server, 3)
}

async function appendAndImport(server: ServerProcess, firstSequence: number): Promise<void> {
  await withEvents(server, 'original', client => appendOnce(client, 'moved', firstSequence, 3))
  await myelin(server, `import --from ${server.address} -c original --into copy --ignore-plugins`)
}
