const testing = require('myelin/testing')
const client = require('myelin-client')
const { z } = require('zod')
const scenario = require('./scenario.cjs')
const traced = require('./traced.cjs')

test('an application', () => scenario({ expect, client, testing, z }), 120_000)
test('tracing', async () => expect(await traced(client)).toEqual(['append Traced']), 120_000)
