import { PassThrough } from 'node:stream'
import t from 'tap'
import { printChunks, StatusLine } from '../../src/cli/index.js'
import { runMyelin } from '../support/command-line.js'
import { listen } from '../support/http-servers.js'

const HOSTILE = 'a\x1b]0;title\x07\r\b\x7f\x9b2J\u202e\u2066\u2028 é👩‍👧'
const CONTROL = /(?![\n\t])[\p{Cc}\p{Bidi_Control}\u2028]/u

t.test('no text from a server reaches a terminal with control characters', async t => {
  const finding = { title: `${HOSTILE}\nforged`, meaning: `${HOSTILE}\nforged`, remedy: HOSTILE, since: 0 }
  const bodies: Record<string, unknown> = {
    '/v1/public': [{ name: HOSTILE, hostName: HOSTILE }],
    '/v1/public/me': { contextNames: ['default'] },
    '/v1/public/health-report': { severity: 'degraded', findings: [finding] }
  }
  const url = await listen(t, ({ url = '' }, response) => {
    if (url.startsWith('/v1/search'))
      response.end(
        `event: row\ndata: ${JSON.stringify({ idValues: [0], value: { type: HOSTILE } })}\n\nevent: done\ndata: 1\n\n`
      )
    else
      response
        .writeHead(url in bodies ? 200 : 400)
        .end(JSON.stringify(bodies[url] ?? { message: `${HOSTILE}\nforged` }))
  })
  const run = async (...args: string[]) => {
    const outcome = await runMyelin([...args, '-S', url])
    t.notMatch(outcome.output + outcome.errors, CONTROL, args.join(' '))
    return outcome
  }
  t.match(await run('cluster'), { output: 'é👩‍👧', errors: 'a\\u001b]0;title' }, 'a table and a warning')
  t.notMatch((await run('status')).output, /^forged/m, 'a finding stays on its line')
  t.match((await run('users')).errors, /^Error.*forged\n$/, 'an error stays on its line')
  t.equal(JSON.parse((await run('cluster', '-o', 'json')).output)[0].name, HOSTILE)
  t.equal(JSON.parse((await run('events', '-o', 'json')).output).type, HOSTILE, 'streamed JSON')
})

t.test('bytes are exact in a pipe, but not on a terminal', async t => {
  const printed = async (isTTY: boolean) => {
    const output = Object.assign(new PassThrough(), { isTTY })
    await printChunks(new PassThrough().end(HOSTILE), output)
    return String(output.read())
  }
  t.equal(await printed(false), HOSTILE)
  t.notMatch(await printed(true), CONTROL)
})

t.test('a status is one line without control characters', async t => {
  let shown = ''
  new StatusLine(text => (shown = text), { isTTY: true, columns: 200 }).show(`${HOSTILE}\n`)
  t.notMatch(shown.slice('\r\x1b[K'.length), /[\p{Cc}\p{Bidi_Control}]/u)
})
