import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import type { Terminal } from '../../../src/cli/cli-command.js'
import type { AdminClient } from '../../../src/cli/commands/admin/admin-client.js'
import {
  connectGrpc,
  type GrpcEndpoint,
  grpcProxyFor
} from '../../../src/cli/commands/admin/grpc-connection.js'
import { tlsOptions } from '../../../src/cli/commands/admin/tls-options.js'
import { type ParsedArguments, UsageError } from '../../../src/cli/options.js'
import { type Client, rpcs } from '../../../src/client/index.js'
import { escapeLine } from '../../../src/kernel/index.js'
import { Connection } from './connection.js'
import { ServerLog } from './server-log.js'

const TLS_FLAGS = ['from-tls', 'from-insecure-ssl']
const TLS_FILES = ['from-cacert', 'from-cert', 'from-key']

/** What the `import` and `export` commands get besides their arguments. */
export interface CommandContext {
  readonly server: AdminClient
  readonly warn: (text: string) => void
  readonly terminal: Terminal
}

/** Opens the connections of one command: to the server of `-S`, and to the source, which is the same server unless `--from` is given. */
export class Connections {
  readonly #from: GrpcEndpoint | undefined
  readonly #clients: Client[] = []
  #unknownContextHead: Promise<number | undefined> | undefined

  /** @param args Undefined if the other side is a database. */
  constructor(
    args: ParsedArguments | undefined,
    private readonly command: CommandContext,
    private readonly signal: AbortSignal
  ) {
    setMaxListeners(0, signal)
    if (args === undefined) return
    const servers = args.list('from')
    const hasTls =
      TLS_FLAGS.some(name => args.has(name)) || TLS_FILES.some(name => args.text(name) !== undefined)
    if (servers.length === 0 && hasTls)
      throw new UsageError('The options that start with --from- need --from')
    for (const address of servers)
      if (address.includes('/'))
        throw new UsageError('--from takes a gRPC address such as axonserver:8124, not the URL of a server')
    if (servers.length > 0)
      this.#from = {
        servers,
        proxy: grpcProxyFor(hasTls ? 'https:' : 'http:', servers[0]!),
        token: args.text('from-token'),
        tls: hasTls && tlsOptions(args, 'from-')
      }
  }

  toServer(context: string): Promise<Connection> {
    const { server } = this.command
    return this.#open(`context ${context} at ${server.server}`, server.connect(context), '')
  }

  toSource(context: string): Promise<Connection> {
    const from = this.#from
    if (from === undefined) return this.toServer(context)
    const tls = from.tls ? '--from-cacert' : 'whether it needs --from-tls'
    const advice = `. Check the context, that --from has the gRPC port, --from-token, and ${tls}`
    return this.#open(`context ${context} at ${from.servers.join(',')}`, connectGrpc(from, context), advice)
  }

  /** Opens a context of the source. Throws if the source would serve the same under any name, as older servers with a single store do. */
  async openSource(context: string): Promise<ServerLog> {
    const log = await ServerLog.open(await this.toSource(context), context)
    if (!(await log.servesExports()))
      log.warnings.push(
        'Warning: the source does not say whether it stores fields encrypted. If it does, make sure that the target of the import encrypts them too.'
      )
    const head = this.#from && context !== 'default' ? await this.unknownContextHead() : undefined
    // A server that presents unknown contexts as empty does tell apart those that have events.
    if (head === undefined || (head === 0 && (await log.range()).to > 0)) return log
    throw new Error(
      `Cannot tell that ${log.name} exists: that server serves one event store under every name, even a made-up one. Read that store with -c default. An import can give it another name with --into ${context}`
    )
  }

  /** Returns the next token of a context that the source cannot have, or undefined if the source refuses to serve it. */
  unknownContextHead(): Promise<number | undefined> {
    const read = async () => {
      const connection = await this.toSource(`myelin-probe-${randomUUID()}`)
      const [last] = (await connection.tryBriefly(rpcs.EventStore.GetLastToken)) ?? []
      if (last !== undefined && last.token >= 0) return last.token + 1
      const [head] = (await connection.tryBriefly(rpcs.DcbEventStore.GetHead)) ?? []
      return head?.sequence ?? (last && 0)
    }
    this.#unknownContextHead ??= read().catch(() => undefined)
    return this.#unknownContextHead
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(client => client.close()))
  }

  async #open(name: string, connecting: Promise<Client>, advice: string): Promise<Connection> {
    const client = await connecting.catch((cause: Error) => {
      const reason = escapeLine(cause.message.replace(/\.?\s*$/, ''))
      throw new Error(`Cannot connect to ${name}: ${reason}${advice}`, { cause })
    })
    this.#clients.push(client)
    return new Connection(name, client, {
      signal: this.signal,
      onRetry: message => this.command.terminal.showStatus(message)
    })
  }
}
