import { join } from 'node:path'
import { type FileSystem, withFile } from '../../storage/index.js'

type Marker =
  /** This node has started quorum-loss recovery of the cluster. */
  | 'continuing'
  /** Another node has recovered the cluster without this node, which is now fenced. */
  | 'superseded'
  /** This node is about to bootstrap a cluster automatically. The cluster has no id yet, so the file name contains an empty id. */
  | 'founding'
  /** This node bootstrapped the cluster automatically. */
  | 'founded'
  /** The bootstrap is provisional. In place of a cluster id, the file name has a fingerprint of the freshly bootstrapped metadata. */
  | 'provisional'
  /** Split brain: this node bootstrapped the cluster although it is a member of another cluster. */
  | 'split'
  /** A hold period of deletion by age has not ended yet. In place of a cluster id, the file name has the period and its start time. */
  | 'holding'

/** Empty files named `<marker>.<cluster id>` that record a cluster's state across restarts. Each applies only to the named cluster. */
export class MarkerFiles {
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

  /** Returns the ids for which a marker exists. */
  async list(marker: Marker): Promise<string[]> {
    const names = (await this.fs.list(this.directory)).filter(name => name.startsWith(`${marker}.`))
    return names.map(name => decodeURIComponent(name.slice(marker.length + 1)))
  }

  /** Creates a marker durably. Idempotent. */
  async set(marker: Marker, cluster: string): Promise<void> {
    if (!(await this.has(marker, cluster)))
      await withFile(this.fs, this.pathOf(marker, cluster), 'create', file => file.sync())
    // Always fsync, because an earlier attempt may have crashed between creating the file and this fsync.
    await this.fs.syncDirectory(this.directory)
  }

  /** Removes a marker durably. */
  async remove(marker: Marker, cluster: string): Promise<void> {
    await this.fs.remove(this.pathOf(marker, cluster))
    await this.fs.syncDirectory(this.directory)
  }
}
