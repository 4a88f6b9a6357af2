import { ROLES } from '../../../src/wire/index.js'
import {
  body,
  CHANGE_ERRORS,
  DONE,
  group,
  inPath,
  json,
  listOf,
  mapOf,
  NAME,
  object,
  orNull,
  PROPERTIES,
  TEXT,
  text
} from './shapes.js'

const APPLICATION_NAME = inPath('name', 'Name of the application', 'shop')
const GRANTS = [{ context: 'default', roles: ['USE_CONTEXT'] }]
const APPLICATION = {
  name: 'shop',
  description: orNull('The web shop'),
  tokenPrefix: '4e3b',
  roles: GRANTS,
  metaData: mapOf('team', 'sales')
}
const TOKEN = text('The token. It is shown only this once.', '4e3b1c52-0000-4000-8000-000000000000')
const SAVE_ERRORS = ['AXONIQ-1302', 'AXONIQ-2311', 'AXONIQ-2510', ...CHANGE_ERRORS] as const

export const ACCESS = group('Access control', {
  applications: {
    summary: 'List the registered applications',
    answers: { 200: json('Without their tokens', [APPLICATION]) }
  },
  application: {
    summary: 'Get a registered application',
    parameters: [APPLICATION_NAME],
    answers: { 200: json('Without its token', APPLICATION) },
    errors: ['AXONIQ-1300']
  },
  saveApplication: {
    summary: 'Register an application, or change it',
    body: body(
      'A token needs 16 characters; without one, the server makes it. The context `*` stands for all.',
      object(
        { name: NAME, roles: listOf(object({ context: NAME }, { roles: listOf(TEXT) })) },
        { description: TEXT, token: TEXT, metaData: PROPERTIES }
      ),
      { name: 'shop', roles: GRANTS }
    ),
    answers: { 200: TOKEN },
    errors: SAVE_ERRORS
  },
  renewToken: {
    summary: 'Replace the token of an application',
    parameters: [APPLICATION_NAME],
    answers: { 200: TOKEN },
    errors: ['AXONIQ-1300', ...CHANGE_ERRORS]
  },
  deleteApplication: {
    summary: 'Delete a registered application',
    parameters: [APPLICATION_NAME],
    answers: { 200: DONE },
    errors: ['AXONIQ-1300', ...CHANGE_ERRORS]
  },
  users: {
    summary: 'List the users',
    answers: {
      200: json('Without their passwords', [
        { userName: 'operator', password: null, roles: ['ADMIN@_admin'] }
      ])
    }
  },
  saveUser: {
    summary: 'Create a user, or replace their roles',
    body: body(
      'Without a password, a user keeps the old one. A role without `@` holds in all contexts.',
      object({ userName: NAME }, { password: TEXT, roles: listOf(TEXT) }),
      { userName: 'operator', roles: ['MONITOR@default'] }
    ),
    answers: { 200: DONE },
    errors: SAVE_ERRORS
  },
  deleteUser: {
    summary: 'Delete a user',
    parameters: [inPath('name', 'Name of the user', 'operator')],
    answers: { 200: DONE },
    errors: CHANGE_ERRORS
  },
  roles: { summary: 'List the roles of callers', answers: { 200: json('Their names', ROLES) } },
  caller: {
    summary: 'Describe the caller',
    answers: {
      200: json('Without access control the answer is empty.', {
        user: 'operator',
        roles: ['ADMIN@_admin'],
        adminUser: true,
        readOnlyAdminUser: false
      })
    }
  },
  loginPage: {
    summary: 'Show the login page',
    answers: { 200: text('The page', '<!doctype html>', 'text/html') }
  },
  login: {
    summary: 'Log in',
    body: {
      ...body('The form of the login page', object({ username: TEXT, password: TEXT }), {
        username: 'operator',
        password: ''
      }),
      type: 'application/x-www-form-urlencoded'
    },
    answers: { 302: { description: 'To the overview with a session cookie, or back to the login page' } }
  },
  logout: { summary: 'Log out', answers: { 302: { description: 'To the login page' } } }
})
