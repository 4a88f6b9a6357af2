import * as testing from 'myelin/testing'
import * as client from 'myelin-client'
import { z } from 'zod'
import scenario from './scenario.cjs'
import traced from './traced.cjs'

test('an application', () => scenario({ expect, client, testing, z }), 120_000)
test('tracing', async () => expect(await traced(client)).toEqual(['append Traced']), 120_000)
