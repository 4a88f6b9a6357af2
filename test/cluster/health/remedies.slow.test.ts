import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { type CliEnvironment, runCommandLine } from '../../../src/cli/index.js'
import { HealthEvaluator } from '../../../src/cluster/health/evaluator.js'
import { commandsIn, observe, SITUATIONS } from './situations.js'

t.test(
  'every kind of finding has commands that a shell and the CLI accept, and that reach the right node',
  async t => {
    /** The path that each command requested, by its token. A request may arrive after its command has failed. */
    const paths = new Map<unknown, string>()
    const server = createServer((request, response) => {
      paths.set(request.headers['axoniq-access-token'], request.url!)
      response.writeHead(503, { connection: 'close' }).end()
    }).listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.teardown(() => void server.close())
    /** The nodes share one HTTP port and differ in their context paths, which need quoting in a shell. */
    const addressOf = (name: string) => ({
      hostName: '127.0.0.1',
      internalHostName: name,
      grpcInternalPort: 2,
      httpPort: (server.address() as AddressInfo).port,
      http: { scheme: 'http', contextPath: `/${name}/$it's` } as const
    })
    const output: string[] = []
    const print = (text: string) => void output.push(text)
    const printChunks = async (chunks: AsyncIterable<string>) => {
      for await (const chunk of chunks) print(chunk)
    }
    const environment = {
      print,
      printChunks,
      printError: print,
      commands: [],
      version: '0'
    } as unknown as CliEnvironment
    for (const [name, situation] of Object.entries(SITUATIONS)) {
      const { kind = name } = situation
      const { findings } = new HealthEvaluator().evaluate(observe(situation, addressOf), 0)
      const { meaning, remedy, actions } = findings.find(finding => finding.kind === kind)!
      const reached: string[] = []
      const runs = actions.filter(action => action.kind === 'run')
      const inRemedy: object[] = []
      for (const line of commandsIn(`${meaning}. ${remedy}`)) {
        const argv = execFileSync('sh', ['-c', `myelin() { printf '%s\\n' "$@"; }; ${line}`], {
          encoding: 'utf8'
        })
          .trimEnd()
          .split('\n')
        const server = argv.indexOf('-S')
        if (commandsIn(remedy).includes(line))
          inRemedy.push({ node: argv[server + 1]!.split('/')[3], args: argv.toSpliced(server, 2) })
        const token = `${name}-${reached.length}`
        const asksFirst = ['repair', 'continue-alone'].includes(argv[0]!) ? ['--yes'] : []
        await runCommandLine([...argv, ...asksFirst, '-t', token], environment)
        reached.push(
          `${argv[0]} ${/^\/(\w)\/\$it's\/(?:v1|internal)\//.exec(paths.get(token) ?? '')?.[1] ?? output.at(-1)}`
        )
      }
      t.same(reached, situation.commands, name)
      t.strictSame(
        runs.map(({ node, args }) => ({ node, args })),
        inRemedy,
        `${name}: the actions are the commands of the remedy`
      )
      for (const { args, onlyIf } of runs)
        if (
          kind !== 'copiesLost' &&
          /continue-alone|unregister-node|delete-|--accept-loss/.test(args.join(' '))
        )
          t.ok(onlyIf, `${name}: ${args[0]} has a condition`)
    }
  }
)

t.test(
  'if several nodes report a problem, the finding has the command of a node that can fix it',
  async t => {
    const addressOf = (name: string) => ({
      hostName: name,
      internalHostName: name,
      grpcInternalPort: 2,
      httpPort: 1
    })
    const findingsOf = (
      reports: Record<string, { kind: string; severity?: string; commandNode?: string }>
    ) => {
      const nodes = Object.entries(reports).map(([node, { kind, severity = 'degraded', commandNode }]) => {
        const text = { title: severity, meaning: '', remedy: 'Run', command: ['fix', node], commandNode }
        return [
          node,
          {
            problems: [{ component: 'test', kind, severity, context: 'x', isClusterWide: true, text }]
          }
        ]
      })
      const { findings } = new HealthEvaluator().evaluate(
        observe({ nodes: Object.fromEntries(nodes) }, addressOf),
        0
      )
      return findings.map(({ remedy }) => remedy)
    }
    const kind = 'backupOverdue'
    t.same(findingsOf({ a: { kind }, c: { kind, commandNode: 'c' } }), ['Run: myelin fix c -S http://c:1'])
    t.same(
      findingsOf({ a: { kind: 'quotaLow' }, b: { kind: 'quotaLow', severity: 'broken' } }),
      ['Run: myelin fix b -S http://b:1'],
      'a context at its quota is not also close to it'
    )
  }
)
