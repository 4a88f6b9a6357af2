import { join } from 'node:path'
import type { FileSystem } from '../../storage/index.js'

type Marker =
  /** This node has begun to continue the cluster alone. */
  | 'continuing'
  /** Another node has continued it without this one. */
  | 'superseded'
  /** This node is about to found a cluster without a command. The cluster has no id yet, so this marker has none either. */
  | 'founding'
  /** This node has founded it without a command. */
  | 'founded'
  /** Is named after a fingerprint of the metadata right after that founding, instead of the cluster. */
  | 'provisional'
  /** This node has founded it although another cluster has this node as a member. */
  | 'split'

/** Empty files that tell the next start what has happened to a cluster. They have no effect on a cluster of another name. */
export class Markers {
  constructor(
    private readonly fs: FileSystem,
    private readonly directory: string
  ) {}

  pathOf(marker: Marker, cluster: string): string {
    return join(this.directory, `${marker}.${encodeURIComponent(cluster)}`)
  }

  has(marker: Marker, cluster: string): Promise<boolean> {
    return this.fs.exists(this.pathOf(marker, cluster))
  }

  async set(marker: Marker, cluster: string): Promise<void> {
    if (await this.has(marker, cluster)) return
    const file = await this.fs.open(this.pathOf(marker, cluster), 'create')
    await file.sync().finally(() => file.close())
    await this.fs.syncDirectory(this.directory)
  }

  remove(marker: Marker, cluster: string): Promise<void> {
    return this.fs.remove(this.pathOf(marker, cluster))
  }
}
