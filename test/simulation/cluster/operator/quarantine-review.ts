import { lossMaxOf, type QuarantineStatus } from '../../../../src/api/index.js'
import type { Server } from '../machines/server.js'
import type { Console } from './console.js'

/**
 * Deals with a node's quarantine as the manual describes: lists the entries, exports the events that no member is known to have, and
 * purges. It leaves an entry that is still being compared, or that the context may need. `contexts` limits it to their entries.
 */
export async function reviewQuarantine(
  console: Console,
  server: Server,
  contexts?: readonly string[]
): Promise<void> {
  const listed = await console.world.request(server, () => server.cluster.quarantine.listCompared())
  if (!listed.isOk) return
  for (const entry of listed.value)
    if (entry.comparison?.isNeeded === false && (contexts?.includes(entry.context) ?? true))
      await exportAndPurge(console, server, entry)
}

async function exportAndPurge(console: Console, server: Server, entry: QuarantineStatus): Promise<void> {
  const { quarantine } = server.cluster
  const { id, directory } = entry
  const exported: Buffer[] = []
  let lossMax: number | undefined
  const save = async () => {
    const { comparison, batches } = await quarantine.export(id)
    for await (const events of batches) exported.push(...events.map(({ bytes }) => bytes))
    if (!comparison.isNeeded) lossMax = lossMaxOf(comparison)
  }
  if ((await console.send(`export ${id}`, save, server)) !== 'done' || lossMax === undefined) return
  console.world.durability.keepExport(server.name, directory, exported)
  await console.send(
    `purge ${id}, with ${exported.length} exported events`,
    () => quarantine.purge(id, lossMax),
    server
  )
}
