import { group, inPath, json, text } from './shapes.js'

const DOCUMENT = json('A document of OpenAPI 3.1', {
  openapi: '3.1.0',
  info: { title: 'Myelin API' },
  paths: {}
})

export const DOCUMENTATION = group('Documentation', {
  whole: { summary: 'Describe every path of this port', answers: { 200: DOCUMENT } },
  api: { summary: 'Describe the paths below /v1', answers: { 200: DOCUMENT } },
  config: {
    summary: 'Get the settings for Swagger UI',
    answers: {
      200: json('The address is relative to its page.', { url: '../v3/api-docs', validatorUrl: '' })
    }
  },
  entrance: { summary: 'Go to Swagger UI', answers: { 302: { description: 'To `swagger-ui/index.html`' } } },
  page: {
    summary: 'Show Swagger UI',
    answers: {
      200: text('The page', '<!doctype html>', 'text/html'),
      302: { description: 'To the login, for a browser without one' }
    }
  },
  file: {
    summary: 'Get a script or style of Swagger UI',
    parameters: [inPath('file', 'Name of the file', 'swagger-ui.css')],
    answers: { 200: text('The file', '.swagger-ui{}', 'text/*') }
  }
})
