import { crc32 } from 'node:zlib'
import type { MetadataState } from './records.js'

/** Caches the digest of each record. Records are immutable, and a log entry replaces only a few of them. */
const digests = new WeakMap<object, number>()

/**
 * Computes a checksum of the cluster metadata, which replicas compare to detect divergence. The fields are listed explicitly, so that
 * different releases agree as long as they run the same feature version. Adding a field here requires a new feature version.
 */
export function metadataDigest({
  nextId,
  nextMember,
  nodes,
  groups,
  contexts,
  access
}: MetadataState): number {
  return crc32(
    JSON.stringify([
      nextId,
      nextMember,
      digestOfAll(nodes, ({ name, member, role }) =>
        role === undefined ? [name, member] : [name, member, role]
      ),
      digestOfAll(groups, ({ name, revision, members }) => [
        name,
        revision,
        members.map(({ id, node, role }) => [id, node, role])
      ]),
      digestOfAll(contexts, ({ name, contextId, replicationGroup, dcb, metaData }) => [
        name,
        contextId,
        replicationGroup,
        dcb === true,
        Object.entries(metaData).sort()
      ]),
      digestOfAll(access?.applications ?? [], ({ name, tokenHash, grants, expiry }) =>
        expiry === undefined ? [name, tokenHash, grants] : [name, tokenHash, grants, expiry.atMs]
      ),
      digestOfAll(access?.users ?? [], ({ name, password, grants }) => [name, password, grants])
    ])
  )
}

function digestOfAll<T extends object>(records: readonly T[], fieldsOf: (record: T) => unknown[]): number {
  let sum = 0
  for (const record of records) {
    const digest = digests.getOrInsertComputed(record, () => crc32(JSON.stringify(fieldsOf(record))))
    sum = (sum + digest) | 0
  }
  return sum
}
