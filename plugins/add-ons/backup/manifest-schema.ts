import { Type } from '../../../src/api/index.js'
import { NODE_ROLES } from '../../../src/cluster/index.js'
import { KEY_SETS } from '../../../src/eventstore/index.js'
import { GAP_CAUSES } from './gaps.js'

// The upper bounds are the widths of the fields in which the journal and the event files store these numbers.
// Counters must leave room to go on counting after the restore.
const Uint48 = Type.Integer({ minimum: 0, maximum: 2 ** 47 })
const Uint32 = Type.Integer({ minimum: 0, maximum: 2 ** 32 - 1 })
const Id = Type.Integer({ minimum: 1, maximum: 2 ** 31 - 1 })
const Ids = Type.Array(Id)
const Text = Type.String()
const Texts = Type.Array(Text)
const TextMap = Type.Dictionary(Text)
const Flag = Type.Boolean()
const { Optional } = Type

/** A key file is read into memory. It normally holds about 2 MiB, but can exceed that by the size of one value. */
const KEY_FILE_BYTES_MAX = 2 ** 30

/** The fields that every format of the manifest must have, so that a release can recognize the backups of later ones. */
export const FormatSchema = Type.Object({ format: Id, version: Text })

/** The membership is not listed in full, because a restore replaces the members. */
const Position = Type.Object({
  index: Uint48,
  term: Uint48,
  membership: Optional(Type.Object({ self: Uint32, rules: Optional(Id), removed: Optional(Ids) })),
  digest: Optional(Uint32),
  terms: Optional(Type.Array(Type.Array(Uint48, { minItems: 2 }))),
  recentDigests: Optional(Type.Array(Uint32)),
  stateDigest: Optional(Type.Object({ since: Uint48, value: Uint32 }))
})

const Grants = Type.Array(Type.Object({ context: Text, roles: Texts }))
const Role = Type.StringEnum(NODE_ROLES)
const Members = Type.Array(Type.Object({ id: Id, node: Text, role: Role }))
const Plugins = Type.Object({ records: Type.Array(Type.Object({ name: Text, config: TextMap })) })

/** The parts of `MetadataState` that a restore reads or keeps. */
const ClusterMetadata = Type.Object({
  initialised: Type.Unsafe<true>({ enum: [true] }),
  nextId: Id,
  nextMember: Type.Integer({ ...Id, minimum: 2 }),
  nodes: Type.Array(Type.Object({ name: Text, member: Id, role: Optional(Role) })),
  planned: Optional(
    Type.Array(Type.Object({ group: Text, node: Text, role: Optional(Role), nodeRole: Optional(Role) }))
  ),
  groups: Type.Array(Type.Object({ name: Text, members: Members, changedAtMs: Uint48, isImplicit: Flag })),
  contexts: Type.Array(
    Type.Object({
      name: Text,
      contextId: Id,
      uid: Optional(Text),
      group: Id,
      directory: Text,
      replicationGroup: Text,
      metaData: TextMap,
      dcb: Optional(Flag),
      plugins: Optional(Plugins),
      nameRevision: Optional(Id),
      switched: Optional(Type.Object({ from: Text, keptAs: Text })),
      balanced: Optional(Type.Array(Type.Object({ name: Text, tokenStoreIdentifier: Text }))),
      processors: Optional(
        Type.Array(
          Type.Object({
            name: Text,
            application: Text,
            tokenStoreIdentifier: Text,
            position: Optional(Uint48)
          })
        )
      )
    })
  ),
  access: Optional(
    Type.Object({
      applications: Type.Array(
        Type.Object({
          name: Text,
          description: Text,
          tokenHash: Text,
          tokenPrefix: Text,
          formerToken: Optional(Type.Object({ tokenHash: Text, expiresAtMs: Uint48 })),
          expiry: Optional(Type.Object({ atMs: Uint48, lifetimeMs: Uint48 })),
          grants: Grants,
          metaData: TextMap
        })
      ),
      users: Type.Array(Type.Object({ name: Text, password: Optional(Text), grants: Grants }))
    })
  ),
  preserved: Optional(Type.Array(Type.Object({ name: Text, contextId: Id }))),
  deletions: Optional(Type.Array(Type.Object({ contextId: Id, identity: Text }))),
  preservedIds: Optional(Ids),
  preservedMembers: Optional(Type.Array(Type.Object({ contextId: Id, members: Ids }))),
  recoveries: Optional(
    Type.Array(
      Type.Object({
        atMs: Uint48,
        by: Text,
        node: Text,
        without: Texts,
        contexts: Type.Array(Type.Object({ name: Text, lastToken: Type.Integer() }))
      })
    )
  ),
  renamedDirectories: Optional(Type.Array(Type.Object({ directory: Text, name: Text, generation: Id }))),
  generations: Type.Object({})
})

const ChangeBounds = Type.Object({
  from: Type.Integer({ minimum: 0 }),
  to: Uint48,
  growthBytes: Uint48,
  eventBytesMax: Uint32
})

/** A `PortableCheckpoint`. Each field after `segments` is the saved value of the event store feature with that name. */
const ContextCheckpoint = Type.Object({
  segments: Type.Object({ segment: Uint48, length: Uint32, nextToken: Uint48, recordsCrc: Uint32 }),
  aggregates: Optional(Uint48),
  snapshots: Optional(Uint48),
  schedules: Optional(
    Type.Unsafe<unknown>({
      anyOf: [
        Uint48,
        Type.Object({
          count: Uint48,
          mode: Type.Integer({ minimum: 0, maximum: 2 }),
          isDisarmedCopy: Optional(Flag)
        })
      ]
    })
  ),
  streams: Optional(Uint48),
  plugins: Optional(Plugins),
  dcb: Optional(Type.Object({ count: Uint48, unchangedFrom: Uint48 })),
  retention: Optional(
    Type.Object({
      expiredBefore: Uint48,
      deletedBefore: Uint48,
      markedBefore: Optional(Uint48),
      lastSeal: Optional(Type.Object({ token: Uint48, atMs: Uint48 })),
      tombstonesWritten: Optional(Uint48),
      tombstonesLostBefore: Optional(Uint48),
      ignoresDeleted: Optional(Flag)
    })
  ),
  transformations: Optional(
    Type.Object({
      newest: Optional(
        Type.Object({
          number: Uint32,
          id: Text,
          description: Text,
          state: Type.StringEnum(['ACTIVE', 'CANCELLED', 'APPLYING', 'APPLIED']),
          sequence: Type.Integer(),
          version: Uint32,
          applyRequester: Text,
          appliedAtMs: Type.Integer(),
          extent: ChangeBounds,
          keepsNames: Optional(Flag)
        })
      ),
      version: Uint32,
      extent: ChangeBounds,
      compactions: Uint48,
      compactedThrough: Optional(Uint32),
      erasures: Optional(Uint48),
      recentErasureIds: Optional(Type.Array(Text, { maxItems: 100 })),
      neededCompactions: Optional(Uint48),
      recoveredThrough: Optional(Uint32),
      formerNames: Optional(Texts),
      keptNames: Optional(Uint32)
    })
  )
})

const Sha256 = Type.String({ pattern: '^[0-9a-f]{64}$' })
const BlockRef = Type.String({ pattern: '^[0-9a-f]{64}(-[1-9][0-9]{0,6}(-[0-9a-f]{16})?)?$' })
const FILE = { path: Text, bytes: Uint32, sha256: Sha256, blocks: Optional(Type.Array(BlockRef)) }

const KeyFile = Type.Object({
  ...FILE,
  bytes: Type.Integer({ minimum: 0, maximum: KEY_FILE_BYTES_MAX }),
  set: Optional(Type.StringEnum(KEY_SETS)),
  kind: Optional(Type.StringEnum(['changes', 'nextDump'])),
  lastKey: Optional(Text)
})

/** The name leaves no way out of the context's directory, and matches none of the node's other files there. */
const IndexFile = Type.Object({
  ...FILE,
  name: Type.String({ pattern: '^tags(-[0-9]{1,10})?/[0-9-]{9,80}\\.tags$' })
})

const SegmentFile = Type.Object({
  ...FILE,
  summary: Type.Object({
    segment: Uint48,
    nextToken: Uint48,
    dataLength: Uint32,
    fileLength: Uint32,
    recordsCrc: Uint32,
    version: Optional(Uint32)
  })
})

const COMMON = {
  ...FormatSchema.properties,
  node: Text,
  owner: Text,
  takenAtMs: Uint48,
  gaps: Type.Array(
    Type.Object({ context: Text, cause: Type.StringEnum(GAP_CAUSES), detail: Optional(Text) })
  ),
  removedContexts: Optional(Texts)
}

const ErasureTrace = Type.Object({
  names: Type.Array(Text, { minItems: 1 }),
  count: Uint48,
  recentIds: Type.Array(Text, { maxItems: 100 }),
  compactions: Uint48,
  firstToken: Uint48,
  rewritten: Type.Object({ version: Uint48, to: Uint48 })
})

/** The types and bounds of a `BackupHeader`. */
export const HeaderSchema = Type.Object({
  ...COMMON,
  adminIndex: Uint48,
  bytes: Type.Integer({ minimum: 0 }),
  contexts: Type.Array(Type.Object({ name: Text, group: Id, index: Uint48, nextToken: Uint48 })),
  traces: Optional(Type.Array(ErasureTrace))
})

/** The types and bounds of a `Manifest`. Fields that are not listed are allowed. */
export const ManifestSchema = Type.Object({
  ...COMMON,
  warnings: Texts,
  dataKeys: Optional(TextMap),
  pages: Optional(Type.Array(BlockRef)),
  admin: Type.Object({ position: Position, payload: ClusterMetadata }),
  contexts: Type.Array(
    Type.Object({
      name: Text,
      group: Id,
      position: Position,
      checkpoint: ContextCheckpoint,
      readers: Texts,
      segments: Type.Array(SegmentFile, { minItems: 1 }),
      keys: Type.Array(KeyFile),
      mark: Optional(Text),
      indexes: Optional(Type.Array(IndexFile))
    })
  )
})
