import t, { type Test } from 'tap'
import { loadConfiguration } from '../../../src/kernel/config/index.js'

const MAIN = 'axonserver.properties'
const NAME = 'axoniq.axonserver.name'
const EXPECTED = `${NAME}=wanted\n`
const OTHER = `${NAME}=other\n`

type Files = Parameters<Test['testdir']>[0]
type Row<Expected> = readonly [title: string, files: Files, env?: NodeJS.ProcessEnv, expected?: Expected]

const importing = (what: string) => `spring.config.import=${what}\n${OTHER}`

const READ: readonly Row<never>[] = [
  [
    'an import overrides the importing file',
    { [MAIN]: importing('file:a.properties'), 'a.properties': EXPECTED }
  ],
  [
    'the last import wins',
    { [MAIN]: importing('a.properties,b.properties'), 'a.properties': OTHER, 'b.properties': EXPECTED }
  ],
  [
    'a later file overrides an import',
    { [MAIN]: importing('a.properties'), 'a.properties': OTHER, config: { [MAIN]: EXPECTED } }
  ],
  [
    'a plain path is relative to the importing file',
    { config: { [MAIN]: importing('a.properties'), 'a.properties': EXPECTED } }
  ],
  [
    'a file: path is relative to the working directory',
    { config: { [MAIN]: importing('file:a.properties') }, 'a.properties': EXPECTED }
  ],
  [
    'imports can be nested, and cycles terminate',
    {
      [MAIN]: importing('a.properties'),
      'a.properties': importing('b.properties'),
      'b.properties': `spring.config.import=a.properties,${MAIN}\n${EXPECTED}`
    }
  ],
  [
    'an extension hint selects the format',
    { [MAIN]: importing('secrets[.yaml]'), secrets: `${NAME}: wanted\n` }
  ],
  ['a directory', { [MAIN]: importing('more/'), more: { [MAIN]: EXPECTED } }],
  [
    'a wildcard',
    { [MAIN]: importing('optional:more/*/a.properties'), more: { one: { 'a.properties': EXPECTED } } }
  ],
  ['a placeholder', { [MAIN]: importing(`\${FILE}`), 'a.properties': EXPECTED }, { FILE: 'a.properties' }],
  [
    'an import in the environment',
    { [MAIN]: OTHER, 'a.properties': EXPECTED },
    { SPRING_CONFIG_IMPORT: 'a.properties' }
  ],
  [
    'optional locations that do not exist',
    { [MAIN]: `spring.config.import=optional:a.yml,optional:configtree:none/\n${EXPECTED}` }
  ],
  [
    'a group of locations',
    { 'a.properties': EXPECTED },
    { SPRING_CONFIG_LOCATION: 'optional:none/;a.properties' }
  ],
  [
    'an import activates a profile',
    {
      [MAIN]: importing('a.properties'),
      'a.properties': 'spring.profiles.active=prod',
      'axonserver-prod.properties': EXPECTED
    }
  ],
  [
    'an import in a profile-specific file',
    { 'axonserver-prod.properties': importing('a.properties'), 'a.properties': EXPECTED },
    { SPRING_PROFILES_ACTIVE: 'prod' }
  ],
  [
    'an inactive document imports nothing',
    { [MAIN]: `${EXPECTED}#---\nspring.config.activate.onProfile[0]=dev\n${importing('none.yml')}` }
  ],
  [
    'included profiles accumulate',
    { [MAIN]: 'spring.profiles.include=tls', 'axonserver-tls.properties': EXPECTED },
    { SPRING_PROFILES_INCLUDE: 'eu' }
  ],
  [
    'a group of profiles',
    { [MAIN]: 'spring.profiles.group.prod=tls,prod', 'axonserver-tls.properties': EXPECTED },
    { SPRING_PROFILES_ACTIVE: 'prod' }
  ],
  ['the default profile', { 'axonserver-default.properties': EXPECTED }],
  [
    'another default profile',
    { [MAIN]: 'spring.profiles.default=tls', 'axonserver-tls.properties': EXPECTED }
  ],
  [
    'a different base name without matching files',
    { [MAIN]: EXPECTED },
    { SPRING_CONFIG_NAME: 'application' }
  ]
]

const REFUSED: readonly Row<RegExp>[] = [
  [
    'a missing import',
    { [MAIN]: importing('a.properties') },
    {},
    /import \(axonserver\.properties:1\) refers to a\.properties, which does not exist/
  ],
  [
    'a configuration server',
    { [MAIN]: importing('optional:configserver:https://example.com') },
    {},
    /a configserver: location/
  ],
  [
    'a configuration tree',
    { [MAIN]: importing('optional:configtree:secrets/'), secrets: {} },
    {},
    /a configtree: location/
  ],
  ['the classpath', {}, { SPRING_CONFIG_LOCATION: 'classpath:secure.properties' }, /a classpath: location/],
  ['an unset placeholder', { [MAIN]: importing(`optional:\${FILE}`) }, {}, /unresolved placeholder/],
  [
    'a location inside a file',
    { [MAIN]: 'spring.config.additional-location=more/' },
    {},
    /Use spring\.config\.import/
  ],
  [
    'a different base name with matching files',
    { 'other.yml': 'a: b' },
    { SPRING_CONFIG_NAME: 'other' },
    /only on the command line/
  ],
  [
    'a profile activated by another profile',
    { 'axonserver-prod.properties': 'spring.profiles.include=tls' },
    { SPRING_PROFILES_ACTIVE: 'prod' },
    /The profile tls cannot be activated from/
  ]
]

for (const [title, files, env = {}] of READ) {
  t.test(`accepted: ${title}`, async t => {
    const { settings, warnings } = loadConfiguration({ argv: [], env, cwd: t.testdir(files) })
    t.equal(settings.string(NAME), 'wanted')
    t.strictSame(warnings, [])
  })
}

for (const [title, files, env = {}, expected] of REFUSED) {
  t.test(`rejected: ${title}`, async t => {
    const cwd = t.testdir(files)
    t.throws(() => loadConfiguration({ argv: [], env, cwd }), expected!)
  })
}
