import t, { type Test } from 'tap'
import { loadConfiguration } from '../../../src/kernel/config/index.js'

const MAIN = 'axonserver.properties'
const NAME = 'axoniq.axonserver.name'
const WANTED = `${NAME}=wanted\n`
const OTHER = `${NAME}=other\n`

type Files = Parameters<Test['testdir']>[0]
type Row<Expected> = readonly [title: string, files: Files, env?: NodeJS.ProcessEnv, expected?: Expected]

const importing = (what: string) => `spring.config.import=${what}\n${OTHER}`

const READ: readonly Row<never>[] = [
  ['an import overrides its file', { [MAIN]: importing('file:a.properties'), 'a.properties': WANTED }],
  [
    'the last import wins',
    { [MAIN]: importing('a.properties,b.properties'), 'a.properties': OTHER, 'b.properties': WANTED }
  ],
  [
    'a later file overrides an import',
    { [MAIN]: importing('a.properties'), 'a.properties': OTHER, config: { [MAIN]: WANTED } }
  ],
  [
    'a plain path starts beside its file',
    { config: { [MAIN]: importing('a.properties'), 'a.properties': WANTED } }
  ],
  [
    'file: starts in the working directory',
    { config: { [MAIN]: importing('file:a.properties') }, 'a.properties': WANTED }
  ],
  [
    'imports nest, and a cycle ends',
    {
      [MAIN]: importing('a.properties'),
      'a.properties': importing('b.properties'),
      'b.properties': `spring.config.import=a.properties,${MAIN}\n${WANTED}`
    }
  ],
  ['a hint names the format', { [MAIN]: importing('secrets[.yaml]'), secrets: `${NAME}: wanted\n` }],
  ['a directory', { [MAIN]: importing('more/'), more: { [MAIN]: WANTED } }],
  [
    'a wildcard',
    { [MAIN]: importing('optional:more/*/a.properties'), more: { one: { 'a.properties': WANTED } } }
  ],
  ['a placeholder', { [MAIN]: importing(`\${FILE}`), 'a.properties': WANTED }, { FILE: 'a.properties' }],
  [
    'an import in the environment',
    { [MAIN]: OTHER, 'a.properties': WANTED },
    { SPRING_CONFIG_IMPORT: 'a.properties' }
  ],
  [
    'optional places that do not exist',
    { [MAIN]: `spring.config.import=optional:a.yml,optional:configtree:none/\n${WANTED}` }
  ],
  [
    'a group of locations',
    { 'a.properties': WANTED },
    { SPRING_CONFIG_LOCATION: 'optional:none/;a.properties' }
  ],
  [
    'an import activates a profile',
    {
      [MAIN]: importing('a.properties'),
      'a.properties': 'spring.profiles.active=prod',
      'axonserver-prod.properties': WANTED
    }
  ],
  [
    'a profile imports',
    { 'axonserver-prod.properties': importing('a.properties'), 'a.properties': WANTED },
    { SPRING_PROFILES_ACTIVE: 'prod' }
  ],
  [
    'an inactive document imports nothing',
    { [MAIN]: `${WANTED}#---\nspring.config.activate.onProfile[0]=dev\n${importing('none.yml')}` }
  ],
  [
    'included profiles add up',
    { [MAIN]: 'spring.profiles.include=tls', 'axonserver-tls.properties': WANTED },
    { SPRING_PROFILES_INCLUDE: 'eu' }
  ],
  [
    'a group of profiles',
    { [MAIN]: 'spring.profiles.group.prod=tls,prod', 'axonserver-tls.properties': WANTED },
    { SPRING_PROFILES_ACTIVE: 'prod' }
  ],
  ['the profile default', { 'axonserver-default.properties': WANTED }],
  ['another default profile', { [MAIN]: 'spring.profiles.default=tls', 'axonserver-tls.properties': WANTED }],
  ['another name without files', { [MAIN]: WANTED }, { SPRING_CONFIG_NAME: 'application' }]
]

const REFUSED: readonly Row<RegExp>[] = [
  [
    'a missing import',
    { [MAIN]: importing('a.properties') },
    {},
    /import \(axonserver\.properties:1\) names a\.properties, which does not exist/
  ],
  [
    'a configuration server',
    { [MAIN]: importing('optional:configserver:https://example.com') },
    {},
    /kind configserver:/
  ],
  [
    'a configuration tree',
    { [MAIN]: importing('optional:configtree:secrets/'), secrets: {} },
    {},
    /kind configtree:/
  ],
  ['the class path', {}, { SPRING_CONFIG_LOCATION: 'classpath:secure.properties' }, /kind classpath:/],
  ['an unset placeholder', { [MAIN]: importing(`optional:\${FILE}`) }, {}, /placeholder without a value/],
  [
    'a location inside a file',
    { [MAIN]: 'spring.config.additional-location=more/' },
    {},
    /Use spring\.config\.import/
  ],
  [
    'another name with files',
    { 'other.yml': 'a: b' },
    { SPRING_CONFIG_NAME: 'other' },
    /only on the command line/
  ],
  [
    'a profile that a profile activates',
    { 'axonserver-prod.properties': 'spring.profiles.include=tls' },
    { SPRING_PROFILES_ACTIVE: 'prod' },
    /The profile tls is activated by/
  ]
]

for (const [title, files, env = {}] of READ) {
  t.test(`read: ${title}`, async t => {
    const { settings, warnings } = loadConfiguration({ argv: [], env, cwd: t.testdir(files) })
    t.equal(settings.string(NAME), 'wanted')
    t.strictSame(warnings, [])
  })
}

for (const [title, files, env = {}, expected] of REFUSED) {
  t.test(`refused: ${title}`, async t => {
    const cwd = t.testdir(files)
    t.throws(() => loadConfiguration({ argv: [], env, cwd }), expected!)
  })
}
