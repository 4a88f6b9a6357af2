/** The table that keeps every token which a switch-over has replaced. There is one in each schema with tokens. */
import { type Query, quote } from './database.js'
import { type GapsForm, gapsFormOf } from './serialized-token.js'

export const KEPT_TOKENS_TABLE = 'tokens_replaced_by_myelin'

/** Where the applications move to. */
export type Destination = 'myelin' | 'postgres'

/** Identifies the copy that tokens were converted for. Another copy of the same table may have another order. */
export interface SwitchOverRecord {
  readonly destination: Destination
  readonly context: string
  /** The number of events that both sides shared, and `RowOrder.digest` for them. */
  readonly events: number
  readonly orderDigest: string
}

/** What earlier switch-overs tell about a table of tokens. */
export interface History {
  /** The last switch-over of each processor, the newest first. One table may serve several event stores. */
  readonly switchOvers: readonly (SwitchOverRecord & { readonly processor: string })[]
  /** How the application wrote gaps. */
  readonly gapsForm: GapsForm
}

interface Named {
  readonly schema: string
  readonly name: string
}

export function keptTable({ schema }: Named): string {
  return `${quote(schema)}.${KEPT_TOKENS_TABLE}`
}

export async function hasKeptTable(query: Query, table: Named): Promise<boolean> {
  return (await query<[boolean]>('SELECT to_regclass($1) IS NOT NULL', [keptTable(table)]))[0]![0]
}

export async function readHistory(query: Query, table: Named): Promise<History> {
  if (!(await hasKeptTable(query, table))) return { switchOvers: [], gapsForm: undefined }
  const rows = await query<[string, Destination, string, number, string]>(
    `SELECT processor, destination, context, events, order_digest FROM ${keptTable(table)}
     WHERE id IN (SELECT max(id) FROM ${keptTable(table)} WHERE table_name = $1 GROUP BY processor) ORDER BY id DESC`,
    [table.name]
  )
  const [withGaps] = await query<[Buffer]>(
    `SELECT token FROM ${keptTable(table)} WHERE position('"gaps"' in token) > 0 ORDER BY id DESC LIMIT 1`
  )
  return {
    switchOvers: rows.map(([processor, destination, context, events, orderDigest]) => ({
      processor,
      destination,
      context,
      events,
      orderDigest
    })),
    gapsForm: gapsFormOf(withGaps?.[0].toString() ?? '')
  }
}

/** @param rows A statement that selects the processor, the key, the type and the bytes of each token, with its parameters. */
export async function keepTokens(
  query: Query,
  table: Named,
  { destination, context, events, orderDigest }: SwitchOverRecord,
  rows: { readonly sql: string; readonly values: readonly unknown[] }
): Promise<void> {
  // "IF NOT EXISTS" would need the privilege to create tables every time.
  if (!(await hasKeptTable(query, table)))
    await query(
      `CREATE TABLE ${keptTable(table)} (
         id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, replaced_at timestamptz NOT NULL DEFAULT now(),
         table_name text NOT NULL, processor text NOT NULL, row_key text NOT NULL, token_type text NOT NULL, token bytea NOT NULL,
         destination text NOT NULL, context text NOT NULL, events bigint NOT NULL, order_digest text NOT NULL)`
    )
  const common = [table.name, destination, context, events, orderDigest]
  await query(
    `INSERT INTO ${keptTable(table)} (processor, row_key, token_type, token, table_name, destination, context, events, order_digest)
     SELECT *, ${common.map((_, i) => `$${rows.values.length + i + 1}`)} FROM (${rows.sql}) tokens`,
    [...rows.values, ...common]
  )
}
