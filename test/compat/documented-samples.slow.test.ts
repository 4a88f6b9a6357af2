import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { TestAuthority } from '../support/certificates.js'
import { findProgram, run } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { runMyelin } from '../support/command-line.js'
import { freePorts } from '../support/free-ports.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const PREFIX = 'axoniq.axonserver'
const TOKEN = 'the-token-of-the-shop'
const CONNECTED = { code: 0, output: /^The context has \d+ events\n$/ }

t.test('the samples in the documentation work with a secured node', async t => {
  const directory = testDirectory(t)
  const authority = new TestAuthority(directory)
  const { certificate, key } = authority.write('node')
  const server = await ServerProcess.start({
    directory,
    properties: {
      [`${PREFIX}.ssl.enabled`]: 'true',
      [`${PREFIX}.ssl.cert-chain-file`]: certificate,
      [`${PREFIX}.ssl.private-key-file`]: key,
      [`${PREFIX}.accesscontrol.enabled`]: 'true',
      [`${PREFIX}.accesscontrol.token`]: TOKEN,
      'server.forward-headers-strategy': 'native',
      'server.tomcat.remoteip.internal-proxies': '127.0.0.0/8,::1'
    }
  })
  t.teardown(() => server.stop())
  const write = (name: string, text: string) => {
    writeFileSync(join(directory, name), text)
    return join(directory, name)
  }
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(join(repository, 'packages/client'), join(directory, 'node_modules/myelin-client'))
  // This sample has no type annotations.
  const client = (port: number, token = TOKEN) =>
    run([process.execPath, write('client.mjs', sample('docs/reference/client.md', 'ts'))], {
      cwd: repository,
      env: {
        SERVER: `localhost:${port}`,
        CA_FILE: authority.file,
        TOKEN: token
      },
      deadlineMs: 30_000
    })

  await t.test('the TypeScript client uses TLS and sends its token', async t => {
    t.match(await client(server.grpcPort), CONNECTED)
    t.match(await client(server.grpcPort, 'wrong'), { code: 1, output: /AXONIQ-1001/ })
  })

  const site = write('site.pem', readFileSync(certificate, 'utf8') + readFileSync(key, 'utf8'))
  const proxies: Record<string, (block: (language: string) => string) => string[]> = {
    nginx: block => [
      'nginx',
      '-c',
      write('nginx.conf', block('nginx')),
      '-g',
      `daemon off; master_process off; pid ${directory}/nginx.pid;`
    ],
    haproxy: block => ['haproxy', '-f', write('haproxy.cfg', block('haproxy'))],
    traefik: block => [
      ...block('sh')
        .trim()
        .split(' ')
        .map(word => word.replace('myelin.yml', () => write('myelin.yml', block('yaml')))),
      '--global.checknewversion=false'
    ]
  }
  for (const [name, commandOf] of Object.entries(proxies)) {
    const runs = process.env.CI_FULL === '1' && findProgram(name) !== undefined
    await t.test(
      `${name} proxies logins and gRPC clients`,
      { skip: !runs && `needs ${name} and CI_FULL=1` },
      async t => {
        const [https, grpc] = await freePorts(2)
        const block = (language: string) =>
          sample('docs/how-to/run-behind-a-proxy.md', language)
            .replaceAll('192.0.2.1:443', `127.0.0.1:${https}`)
            .replaceAll('192.0.2.1:8124', `127.0.0.1:${grpc}`)
            .replaceAll(/node-\d:8024/g, `127.0.0.1:${server.httpPort}`)
            .replaceAll('node-1:8124', `127.0.0.1:${server.grpcPort}`)
            .replaceAll('/etc/ssl/site.pem', site)
        const proxy = new ClientProgram(commandOf(block))
        t.teardown(() => proxy.end(0))
        const url = `https://localhost:${https}`
        const curl = async (...args: string[]) =>
          (
            await run(['curl', '-si4', '--cacert', authority.file, '--interface', '127.0.0.7', ...args], {
              deadlineMs: 20_000
            })
          ).output
        await runMyelin(
          ['register-user', '-S', server.url, '-u', name, '-p', 'a-long-password', '-r', 'ADMIN'],
          directory
        )
        await until(`${name} responds`, async () => /Myelin is running/.test(await curl(url)), 30_000)
        const headers = [`Origin: ${url}`, 'Accept: text/html', 'X-Forwarded-For: 203.0.113.9'].flatMap(
          header => ['-H', header]
        )
        const page = await curl(
          '-L',
          '-b',
          '',
          ...headers,
          '-d',
          `username=${name}&password=a-long-password`,
          `${url}/login`
        )
        t.match(page, /JSESSIONID=.*; Secure/)
        t.match(page, /<div id="app">/)
        await server.waitFor(new RegExp(`\\[${name}\\] logged in.*127\\.0\\.0\\.7`), 10_000)
        t.match(await client(grpc!), CONNECTED)
      }
    )
  }
})

/** Returns the first code block in this language from a Markdown file. */
function sample(file: string, language: string): string {
  return readFileSync(join(repository, file), 'utf8').split(`\`\`\`${language}\n`)[1]!.split('```')[0]!
}
