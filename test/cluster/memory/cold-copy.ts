import { MemoryDisk } from './memory-node.js'
import type { MemoryNodes } from './memory-nodes.js'

/** Copies the disk of a stopped node. */
export async function copyDisk({ fs, store }: MemoryDisk): Promise<MemoryDisk> {
  const copy = new MemoryDisk()
  for (const path of fs.paths) {
    const directory = path.slice(0, path.lastIndexOf('/'))
    const file = await copy.fs.open(path, 'create')
    await file.write([Buffer.from(fs.contentOf(path))], 0)
    await file.sync()
    await file.close()
    await copy.fs.syncDirectory(directory)
  }
  const [from, to] = [store.attach(), copy.store.attach()]
  await Promise.all([from.open(), to.open()])
  const batch = to.batch()
  for await (const [key, value] of from.iterate({ gte: Buffer.of(0), lt: Buffer.of(0xff) }))
    batch.put(key, value)
  await batch.write({ sync: true })
  return copy
}

/** Stops a node, copies its disk, and starts the node again. Returns the copy. */
export async function coldCopy(nodes: MemoryNodes, name: string): Promise<MemoryDisk> {
  const disk = nodes.crash(name)
  const copy = await copyDisk(disk)
  await nodes.start(name, disk)
  await nodes.settled()
  return copy
}
