/**
 * Must be loaded before tap. tap tracks every promise with async hooks, only to find out which test an uncaught error belongs to. That
 * doubles the CPU time of a test that runs the product in its own process. Without the hooks, such an error fails the file as a whole. To
 * find the test that caused it, run the compiled file with plain `node`.
 */
import asyncHooks, { type AsyncHook } from 'node:async_hooks'
import { syncBuiltinESMExports } from 'node:module'

const inactiveHook: AsyncHook = { enable: () => inactiveHook, disable: () => inactiveHook }
asyncHooks.createHook = () => inactiveHook
syncBuiltinESMExports()
