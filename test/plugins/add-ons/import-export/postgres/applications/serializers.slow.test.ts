import t from 'tap'
import { startDatabase } from '../../../../../client/projections/postgres-server.js'
import { Context, RunningCommand, startServer } from '../../fixture.js'
import { compile, jdbcUrl, Program, testOptions } from './programs.js'

const SWITCH_OVER = ['--switch-over', '--yes', '--multi-source', 'shop']

t.test('wrapped tokens and typed metadata move to Myelin and back', testOptions, async t => {
  const [java, server, database] = await Promise.all([compile('boot-3'), startServer(t), startDatabase(t)])

  for (const serializer of ['jackson', 'default-typing', 'xstream', 'indented-xstream'])
    await t.test(serializer, async t => {
      const name = serializer.replace('-', '_')
      const url = new URL(name, database.url).href
      await database.pool.query(`CREATE DATABASE ${name}`)
      await Context.create(t, server, name)
      const stores = await Program.start(t, [
        ...java,
        'myelin.shop.SampleStores',
        serializer,
        jdbcUrl(url),
        server.address,
        name
      ])
      const switchOver = async (...args: string[]) => {
        const command = new RunningCommand(server.directory, ...args, '-c', name, ...SWITCH_OVER)
        const { exitCode, output, errors } = await command.finished
        if (exitCode !== 0) throw new Error(output + errors)
      }
      const check = async (call: string, message: string) => {
        const { found, expected } = JSON.parse(await stores.ask(call))
        t.strictSame(found, expected, message)
      }

      await stores.ask('write-to-postgres')
      await switchOver('import', '--from', url)
      await check('check-imported-tokens', 'the token store reads the converted tokens')
      await check(
        'check-imported-events',
        'the connector reads the events as the application did in PostgreSQL'
      )

      await stores.ask('write-to-myelin')
      await switchOver('export', '--to', url)
      await check('check-exported-tokens', 'the token store reads the tokens that were converted back')
      await check(
        'check-exported-events',
        'the storage engine reads the newer events as if it had written them'
      )
    })
})
