declare module 'pgpass' {
  /** Looks up a password in `~/.pgpass`, or in the file that PGPASSFILE names. */
  export default function pgpass(connection: unknown, callback: (password: string | undefined) => void): void
}
