/** Finds the framework's tables by their columns, because teams and naming strategies choose the names. */
import { UsageError } from '../../../../src/cli/options.js'
import { type Database, quote } from './database.js'

/** For each role of a column, the names that it has by default: in lower case, without underscores, and the most specific first. */
type Roles<Role extends string> = Readonly<Record<Role, readonly string[]>>

export const EVENT_COLUMNS = {
  'global-index': ['globalindex'],
  'event-id': ['eventidentifier', 'identifier'],
  'aggregate-type': ['aggregatetype', 'type'],
  'aggregate-id': ['aggregateidentifier'],
  'sequence-number': ['sequencenumber', 'aggregatesequencenumber'],
  'payload-type': ['payloadtype', 'type'],
  revision: ['payloadrevision', 'version'],
  payload: ['payload'],
  metadata: ['metadata'],
  timestamp: ['timestamp']
} as const

export const TOKEN_COLUMNS = {
  processor: ['processorname'],
  segment: ['segment'],
  owner: ['owner'],
  'claimed-at': ['timestamp'],
  token: ['token'],
  'token-type': ['tokentype']
} as const

export const DEAD_LETTER_COLUMNS = {
  'processing-group': ['processinggroup'],
  'dead-letter-id': ['deadletterid', 'deadletteridentifier'],
  token: ['token'],
  'token-type': ['tokentype']
} as const

export interface Column {
  readonly name: string
  /** The type without its modifiers, or the one beneath a domain. */
  readonly type: string
}

export interface Table<Role extends string = never> {
  readonly oid: number
  readonly schema: string
  /** As the user reads it, such as `public.token_entry`. */
  readonly name: string
  /** The quoted name for statements. */
  readonly sql: string
  readonly allColumns: readonly Column[]
  readonly columns: Readonly<Record<Role, Column>>
}

/** Only tables with a telling column are of interest, which keeps the result small in a database with many. */
const COLUMNS = `
  SELECT c.oid, n.nspname, c.relname,
         json_agg(json_build_object('name', a.attname, 'type', format_type(coalesce(nullif(t.typbasetype, 0), t.oid), -1)) ORDER BY a.attnum)
  FROM pg_class c
  JOIN pg_namespace n ON n.oid = c.relnamespace
  JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
  JOIN pg_type t ON t.oid = a.atttypid
  WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence <> 't' AND n.nspname = coalesce($1, n.nspname)
  GROUP BY 1, 2, 3
  HAVING bool_or(replace(lower(a.attname), '_', '') = ANY ($2))
  ORDER BY 2, 3`

/** The tables of a database that may be the framework's. */
export class Catalog {
  private constructor(
    private readonly tables: readonly Table[],
    private readonly overrides: Readonly<Record<string, string>>
  ) {}

  /** @param overrides The names of columns by their roles, as given with `--column`. */
  static async read(database: Database, overrides: Readonly<Record<string, string>>): Promise<Catalog> {
    const roles = Object.keys({ ...EVENT_COLUMNS, ...TOKEN_COLUMNS, ...DEAD_LETTER_COLUMNS })
    for (const role of Object.keys(overrides))
      if (!roles.includes(role))
        throw new UsageError(`--column has no role "${role}". It has ${roles.join(', ')}`)
    const wanted = [
      'payload',
      'aggregateidentifier',
      'token',
      'processorname',
      ...Object.values(overrides)
    ].map(normalize)
    const rows = await database.read<[number, string, string, Column[]]>(COLUMNS, [database.schema, wanted])
    const tables = rows.map(([oid, schema, name, allColumns]) => ({
      oid,
      schema,
      name: `${schema}.${name}`,
      sql: `${quote(schema)}.${quote(name)}`,
      allColumns,
      columns: {}
    }))
    return new Catalog(tables, overrides)
  }

  /** Returns the tables that have a column for every role. */
  find<Role extends string>(roles: Roles<Role>): Table<Role>[] {
    return this.tables.flatMap(table => {
      const { columns, missing } = this.#assign(table, roles)
      return missing.length === 0 ? [{ ...table, columns }] : []
    })
  }

  /** Returns a sentence for each table that has columns for most of the roles, but not for all. */
  describeNearMisses<Role extends string>(roles: Roles<Role>): string[] {
    return this.tables.flatMap(table => {
      const { missing } = this.#assign(table, roles)
      const options = missing.map(role => `${role}=NAME`).join(',')
      return missing.length > 0 && 2 * missing.length < Object.keys(roles).length
        ? [`If it is ${table.name}, name its columns with --column ${options}.`]
        : []
    })
  }

  #assign<Role extends string>({ allColumns }: Table, roles: Roles<Role>) {
    const columns = {} as Record<Role, Column>
    const missing: Role[] = []
    for (const role of Object.keys(roles) as Role[]) {
      const override = this.overrides[role]
      const column = (override === undefined ? roles[role] : [normalize(override)])
        .flatMap(name => allColumns.filter(other => normalize(other.name) === name))
        .find(other => !Object.values(columns).includes(other))
      if (column === undefined) missing.push(role)
      else columns[role] = column
    }
    return { columns, missing }
  }
}

export function normalize(name: string): string {
  return name.toLowerCase().replace(/[_-]/g, '')
}

/** Returns whether the user means a table by this name, which may lack the schema. */
export function isNamed({ name, schema }: Table, wanted: string): boolean {
  return [wanted, `${schema}.${wanted}`].some(other => other.toLowerCase() === name.toLowerCase())
}
