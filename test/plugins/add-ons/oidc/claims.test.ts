import t from 'tap'
import type { Claims } from '../../../../plugins/add-ons/oidc/claims.js'
import { principalOf } from '../../../../plugins/add-ons/oidc/principal.js'

const ANN = 'ann@example.com'
const ROLES = new Map(
  [ANN, 'example.com', 'ann', 'staff', 'team@example.com'].map(value => [value, [`for ${value}`]] as const)
)

/** Returns the name and the roles that the claims yield, if the claim at `path` is used for both, or else the reason for the rejection. */
function outcome(path: string, first: Claims, ...others: Claims[]): string {
  const mapping = { nameClaim: path, roleClaims: ['groups', path], roles: ROLES }
  try {
    const { name, roles } = principalOf([{ sub: '17', groups: ['staff'], ...first }, ...others], mapping)
    return [name, ...roles].join(', ')
  } catch (error) {
    return (error as Error).message
  }
}

const AS_ANN = `oidc:${ANN}, for staff, for ${ANN}`
const AS_SUBJECT = 'oidc:17, for staff'
const REJECTED = /is missing, unverified or not a valid name/

t.test('an address counts only if the provider has verified it', async t => {
  for (const proof of [{ email_verified: true }, { email_verified: 'true' }, { xms_edov: true }])
    t.equal(outcome('email', { email: ANN, ...proof }), AS_ANN)
  for (const email_verified of [false, 'false', null, 1, ['true']])
    t.match(outcome('email', { email: ANN, email_verified, xms_edov: true }), REJECTED)
  for (const proof of [{}, { xms_edov: false }, { xms_edov: '0' }])
    t.equal(outcome('email', { email: ANN, ...proof }), AS_SUBJECT)
  t.equal(
    outcome('https://a.example/email', {
      'https://a.example/email': ANN,
      'https://a.example/email_verified': true
    }),
    AS_ANN
  )
  t.match(outcome('email', {}), REJECTED)
})

t.test('a copy of an address counts only if that very address is verified', async t => {
  for (const path of ['preferred_username', 'upn', 'cognito:username', 'https://a.example/email', 'mail']) {
    t.equal(outcome(path, { [path]: ANN, email: ANN, email_verified: true }), AS_ANN, path)
    for (const rest of [
      { email: ANN, email_verified: false },
      { email: ANN.toUpperCase() },
      { email: 'eve@example.com', email_verified: true },
      { email_verified: true },
      {}
    ])
      t.equal(outcome(path, { [path]: ANN, ...rest }), AS_SUBJECT, `${path} ${JSON.stringify(rest)}`)
  }
  t.equal(outcome('profile.email', { profile: { email: ANN } }), AS_SUBJECT)
})

t.test('the parts of an unverified address do not count', async t => {
  for (const [path, value] of Object.entries({
    hd: 'example.com',
    email_domain: 'example.com',
    nickname: 'ann'
  })) {
    t.equal(outcome(path, { [path]: value, email: ANN }), AS_SUBJECT)
    t.equal(
      outcome(path, { [path]: value, email: ANN, email_verified: true }),
      `oidc:${value}, for staff, for ${value}`
    )
  }
  t.equal(outcome('email_domain', { email_domain: 'example.com' }), AS_SUBJECT)
  t.equal(
    outcome('username', { username: 'ann', email: ANN }),
    'oidc:ann, for staff, for ann',
    'but a user name does'
  )
})

t.test("a list counts with the addresses of groups, but not with the user's", async t => {
  const rolesOf = (path: string, claims: Claims) =>
    principalOf([{ sub: '17', scope: 'staff', ...claims }], {
      nameClaim: 'sub',
      roleClaims: ['scope', path],
      roles: ROLES
    }).roles
  t.same(rolesOf('groups', { email: ANN, groups: [ANN, 'example.com', 'team@example.com'] }), [
    'for staff',
    'for team@example.com'
  ])
  t.same(rolesOf('emails', { emails: [ANN] }), ['for staff'])
  t.same(rolesOf('emails', { emails: [ANN], email: 'eve@example.com', email_verified: true }), ['for staff'])
  t.same(rolesOf('access.emailer.roles', { access: { emailer: { roles: ['ann'] } } }), [
    'for staff',
    'for ann'
  ])
  t.same(rolesOf('flags', { flags: { ann: false, [ANN]: null } }), ['for staff'], 'and a key needs a grant')
})

t.test('one source does not vouch for the address in another', async t => {
  t.equal(outcome('email', { email_verified: true, xms_edov: true }, { email: ANN }), AS_SUBJECT)
  t.equal(outcome('email', { email: ANN }, { email_verified: true }), AS_SUBJECT)
  t.equal(outcome('email', { email: ANN }, { email: ANN, email_verified: true }), AS_ANN)
})

t.test('a subject does not smuggle in an unverified address', async t => {
  t.equal(outcome('sub', { sub: ANN }), AS_ANN)
  t.match(outcome('sub', { sub: ANN, email: ANN, email_verified: false }), REJECTED)
  t.match(outcome('email', { sub: ANN, email: ANN }), REJECTED)
})
