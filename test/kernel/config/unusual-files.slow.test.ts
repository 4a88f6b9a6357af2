import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { checkServerConfiguration } from '../../../src/kernel/check-server.js'
import { checkConfiguration } from '../../../src/kernel/config/index.js'
import { unprivileged, unprivilegedDirectory } from '../../support/unprivileged.js'

function check(t: Test, files: Record<string, string>, argv: readonly string[] = []): string {
  return checkConfiguration({ argv, env: {}, cwd: t.testdir(files) }).text
}

t.test(
  'properties syntax in a YAML file is an error, and YAML in a properties file is a warning',
  async t => {
    const expected = /axonserver\.yml: expected a YAML mapping/
    t.match(check(t, { 'axonserver.yml': 'server.port=9000\naxoniq.axonserver.port=1\n' }), expected)
    t.match(check(t, { 'axonserver.yml': '- server\n- port\n' }), expected)
    t.match(check(t, { 'axonserver.yml': '# nothing yet\n' }), /The configuration is valid/)
    const yaml = 'axoniq:\n  axonserver:\n    port: 9000\n'
    t.match(
      check(t, { 'axonserver.properties': yaml }),
      /axoniq \(axonserver\.properties:1\) is not a known property/
    )
  }
)

t.test('a properties file may contain profile-specific documents', async t => {
  const files = {
    'axonserver.properties': `server.port=1000
#---
spring.config.activate.on-profile=prod
server.port=2000
#--- not a separator
`
  }
  t.match(check(t, files), /server\.port = 1000 .*:1/)
  t.match(check(t, files, ['--spring.profiles.active=prod']), /server\.port += 2000 .*:4/)
})

t.test('a profile condition may be negated, and any other expression is an error', async t => {
  const files = (condition: string) => ({
    'axonserver.properties': `#---
spring.config.activate.on-profile=${condition}
axoniq.axonserver.accesscontrol.enabled=true
`
  })
  const isOn = /accesscontrol\.enabled = true/
  t.match(check(t, files('!dev')), isOn)
  t.notMatch(check(t, files('!dev'), ['--spring.profiles.active=dev']), isOn)
  t.match(check(t, files('prod & eu')), /axonserver\.properties:2: "prod & eu" is not a valid profile name/)
})

t.test('a byte order mark does not change the first key, even in a Latin-1 file', async t => {
  const bytes = Buffer.from('\u00ef\u00bb\u00bfaxoniq.axonserver.name=n\u00e4me\n', 'latin1')
  t.match(check(t, { 'axonserver.properties': bytes as unknown as string }), /name = n\u00e4me/)
})

t.test('a path that lost its backslashes causes a warning that shows the parsed path', async t => {
  const storage = 'axoniq.axonserver.event.storage'
  t.match(check(t, { 'axonserver.properties': `${storage}=C:\\axon\\new\n` }), `${storage} is "C:axon\\new"`)
  t.match(check(t, { 'axonserver.properties': `${storage}=D:\\data\n` }), `${storage} is "D:data"`)
  t.match(check(t, { 'axonserver.properties': `${storage}=/mnt\\tmp\n` }), `${storage} is "/mnt\\tmp"`)
  for (const good of ['C:/axon/new', 'C:\\\\axon\\\\new', './a b', '/mnt/x:y']) {
    t.match(check(t, { 'axonserver.properties': `${storage}=${good}\n` }), /The configuration is valid/, good)
  }
})

t.test('the summary uses the singular for one error or warning', async t => {
  const text = check(t, { 'axonserver.properties': 'server.port=a\naxoniq.axonserver.prot=1\n' })
  t.match(text, /^1 error, 1 warning\.$/m)
  t.match(check(t, { 'axonserver.properties': 'server.port=a\n' }), /^1 error, 0 warnings\.$/m)
})

t.test('an unreadable directory or file under config prevents startup, except for lost+found', async t => {
  const cwd = unprivilegedDirectory(t)
  for (const name of ['config/lost+found', 'config/private', 'elsewhere/linked'])
    mkdirSync(join(cwd, name), { recursive: true })
  writeFileSync(join(cwd, 'config/private/axonserver.properties'), 'server.port=9000\n')
  symlinkSync('circle', join(cwd, 'config/circle'))
  symlinkSync('../elsewhere/linked', join(cwd, 'config/link'))
  const checkWithMode = async (path: string, mode: number) => {
    chmodSync(join(cwd, path), mode)
    try {
      return await unprivileged(cwd, () => checkConfiguration({ argv: [], env: {}, cwd }))
    } finally {
      chmodSync(join(cwd, path), 0o755)
    }
  }
  for (const path of [
    'config',
    'config/private',
    'config/private/axonserver.properties',
    'elsewhere',
    'elsewhere/linked'
  ])
    chmodSync(join(cwd, path), 0o755)
  t.match(await checkWithMode('config/lost+found', 0), { exitCode: 0, text: /server\.port = 9000/ })
  for (const [path, mode, named] of [
    ['config/private', 0, 'config/private: cannot read the directory'],
    ['config/private/axonserver.properties', 0, 'axonserver.properties: cannot read the file'],
    ['config', 0o111, 'config: cannot read the directory'],
    ['elsewhere', 0, 'config/link: cannot read the directory']
  ] as const) {
    const { text, exitCode } = await checkWithMode(path, mode)
    t.match(text, new RegExp(`^Errors:\\n.*${named} \\(EACCES\\)`), path)
    t.equal(exitCode, 1)
  }
})

t.test('config check reports invalid values, unknown plugins and locations that cannot be read', async t => {
  const cwd = t.testdir()
  const report = async (argument: string) =>
    (await checkServerConfiguration({ argv: [argument], env: {}, cwd })).text
  t.match(await report('--server.port=many'), /Errors:\n {2}server\.port is "many"/)
  t.match(await report('--myelin.plugins=./absent'), /Errors:\n.*KERNEL_PLUGIN_NOT_FOUND/)
  t.match(await report('--spring.config.location=classpath:own.yml'), /Errors:\n.*classpath: location/)
  t.match(await report('--spring.config.location=classpath:/axonserver.properties'), /configuration is valid/)
})
