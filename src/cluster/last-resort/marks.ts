import { join } from 'node:path'
import type { FileSystem } from '../../storage/index.js'

/** `continuing`: this node has begun to continue the cluster alone. `superseded`: another node has continued it without this one. */
type Mark = 'continuing' | 'superseded'

/** Empty files that tell the next start what has happened to a cluster. They have no effect on a cluster of another name. */
export class Marks {
  constructor(
    private readonly fs: FileSystem,
    private readonly directory: string
  ) {}

  pathOf(mark: Mark, cluster: string): string {
    return join(this.directory, `${mark}.${encodeURIComponent(cluster)}`)
  }

  has(mark: Mark, cluster: string): Promise<boolean> {
    return this.fs.exists(this.pathOf(mark, cluster))
  }

  async set(mark: Mark, cluster: string): Promise<void> {
    if (await this.has(mark, cluster)) return
    const file = await this.fs.open(this.pathOf(mark, cluster), 'create')
    await file.sync().finally(() => file.close())
    await this.fs.syncDirectory(this.directory)
  }

  remove(mark: Mark, cluster: string): Promise<void> {
    return this.fs.remove(this.pathOf(mark, cluster))
  }
}
