import t from 'tap'
import { parseDirectiveLine } from './script/directive-line.js'
import { parseScript } from './script/parse-script.js'
import { replay, rewriteScript, type ScriptHandler } from './script/replay.js'
import { type Directive, directivesOf } from './script/script.js'

const lines = (...all: string[]) => all.map(line => `${line}\n`).join('')
const parse = (...all: string[]) => directivesOf(parseScript(lines(...all)))
const echo: ScriptHandler = { handle: ({ input }) => input }
const handlerFrom = (handle: (directive: Directive) => string): ScriptHandler => ({ handle })

t.test('arguments are bare words, values or lists', async t => {
  const args = (text: string) => parseDirectiveLine(text).args.map(({ key, values }) => [key, ...values])
  t.same(parseDirectiveLine('stabilize'), { command: 'stabilize', args: [] })
  t.same(args('add-nodes 3  voters=(1,2,3) index=2'), [['3'], ['voters', '1', '2', '3'], ['index', '2']])
  t.same(args('a voters=(1, 2,   3)'), [['voters', '1', '2', '3']], 'spaces after a comma are skipped')
  t.same(args('a learners=(2 3)'), [['learners', '2 3']], 'other spaces are preserved')
  t.same(args('a list=( 1,2 )'), [['list', ' 1', '2 ']], 'leading and trailing spaces are preserved too')
  t.same(args('a list=(x,(y,z),w)'), [['list', 'x', '(y,z)', 'w']], 'nested lists are not parsed')
  t.same(args('a key= other'), [['key', ''], ['other']], 'a value may be empty')
  t.same(args('a key='), [['key', '']], 'an empty value may be at the end')
  t.same(args('a key=x=y'), [['key', 'x=y']])
  t.same(args('a list=()'), [['list', '']])
  t.same(args('propose 1 "foo"'), [['1'], ['"foo"']], 'quotes are part of the word')
})

t.test('an invalid directive line is rejected', async t => {
  for (const line of ['a =x', 'a b =x', 'a list=(1,2', 'a list=(1,(2)', 'a list=(1)2']) {
    t.throws(() => parseDirectiveLine(line), { name: 'ScriptError' }, line)
  }
})

t.test('comments are recognized only where a directive may start', async t => {
  const [first, second, ...rest] = parse(
    '# a comment',
    '  # another',
    'one',
    '# input',
    '----',
    '# output',
    '',
    'two',
    '----'
  )
  t.equal(first!.input, '# input')
  t.equal(first!.expected, '# output\n')
  t.equal(first!.line, 3)
  t.equal(second!.command, 'two')
  t.equal(second!.expected, '')
  t.same(rest, [])
})

t.test('a backslash at the end of a line continues the directive on the next line', async t => {
  const [directive] = parse('  add-nodes 3 \\', '   voters=(1,2) \\', 'index=2', 'input', '----', 'ok')
  t.same(
    directive!.args.all.map(({ key }) => key),
    ['3', 'voters', 'index']
  )
  t.equal(directive!.input, 'input')
  t.equal(directive!.line, 1)
})

t.test('the input is trimmed at both ends and may contain blank lines', async t => {
  const [directive] = parse('run', '', '  a', '', 'b  ', ' ----', '', '----', 'ok')
  t.equal(directive!.input, 'a\n\nb  \n ----')
})

t.test('an output ends with a blank line and keeps its leading spaces', async t => {
  const [first, second] = parse('one', '----', '  x', '----', 'y', '   ', 'two', '----', 'z')
  t.equal(first!.expected, '  x\n----\ny\n')
  t.equal(second!.expected, 'z\n')
})

t.test('an output between double separators may contain blank lines', async t => {
  const [first, second] = parse(
    'one',
    '----',
    '----',
    'a',
    '',
    '----',
    'b',
    '----',
    '----',
    '',
    'two',
    '----',
    'z'
  )
  t.equal(first!.expected, 'a\n\n----\nb\n')
  t.equal(second!.expected, 'z\n')
  t.throws(() => parse('one', '----', '----', 'a', '', 'b'), { message: /without its closing separators/ })
  t.throws(() => parse('one', '----', '----', 'a', '----', '----', 'two'), { message: /no blank line/ })
})

t.test('a directive without a separator has no output', async t => {
  const [directive] = parse('one', 'input')
  t.equal(directive!.input, 'input')
  t.equal(directive!.expected, '')
})

t.test('subtests group directives, and must be closed', async t => {
  const directives = parse(
    'subtest outer',
    'one',
    '----',
    '',
    'subtest outer/inner',
    '',
    'two',
    '----',
    '',
    'subtest end outer/inner',
    'subtest end'
  )
  t.same(
    directives.map(({ command }) => command),
    ['one', 'two']
  )
  t.throws(() => parse('subtest a'), { message: /has no end/ })
  t.throws(() => parse('subtest end'), { message: /without a matching start/ })
  t.throws(() => parse('subtest'), { message: /invalid syntax/ })
  t.throws(() => parse('subtest a', 'subtest b', 'subtest end', 'subtest end'), {
    message: /must begin with/
  })
  t.throws(() => parse('subtest a', 'subtest end b'), { message: /line 2: subtest end of "b"/ })
})

t.test('output must match exactly, and always ends with a newline', async t => {
  const one = (expected: string) => parseScript(`run\nfoo\n----\n${expected}`)
  t.equal(replay(one('foo\n'), echo), undefined)
  t.equal(replay(one('foo'), echo), undefined, 'the file may end without a newline')
  for (const wrong of ['', 'fo\n', 'foo \n', ' foo\n', 'foo\nbar\n', 'Foo\n']) {
    const mismatch = replay(one(wrong), echo)
    t.equal(mismatch?.actual, 'foo\n', JSON.stringify(wrong))
    t.equal(mismatch?.directive.line, 1)
  }
})

t.test('a replay stops at the first mismatch or error', async t => {
  const seen: string[] = []
  const handler = handlerFrom(({ command }) => {
    seen.push(command)
    if (command === 'throw') throw new Error('broken')
    return command
  })
  const script = (...commands: string[]) =>
    parseScript(lines(...commands.flatMap(each => [each, '----', 'a', ''])))
  t.equal(replay(script('a', 'b', 'c'), handler)?.directive.command, 'b')
  t.same(seen, ['a', 'b'])
  t.equal(replay(script('a', 'throw'), handler)?.actual, 'Error: broken\n')
})

t.test('an error never matches an expected output', async t => {
  const script = parseScript(lines('run', '----', 'Error: broken'))
  const handler = handlerFrom(() => {
    throw new Error('broken')
  })
  t.not(replay(script, handler), undefined)
})

t.test('rewriting changes only the outputs', async t => {
  const handler = handlerFrom(({ command, input }) => (command === 'blank' ? 'x\n\ny' : `${input}!`))
  const before = lines(
    '# comment',
    '',
    'one 1 \\',
    '  2',
    'input',
    '----',
    'old',
    'lines',
    '',
    '',
    'subtest s',
    'blank',
    '----',
    '',
    'subtest end',
    '# last'
  )
  const after = lines(
    '# comment',
    '',
    'one 1 \\',
    '  2',
    'input',
    '----',
    'input!',
    '',
    '',
    'subtest s',
    'blank',
    '----',
    '----',
    'x',
    '',
    'y',
    '----',
    '----',
    '',
    'subtest end',
    '# last'
  )
  t.equal(rewriteScript(parseScript(before), handler), after)
  t.equal(rewriteScript(parseScript(after), handler), after, 'rewriting is idempotent')
  t.equal(replay(parseScript(after), handler), undefined)
})

t.test('rewriting adds an output to a directive without one', async t => {
  t.equal(rewriteScript(parseScript('run\nfoo'), echo), lines('run', 'foo', '----', 'foo'))
})

t.test('rewriting stops at an error', async t => {
  const handler = handlerFrom(() => {
    throw new Error('broken')
  })
  t.throws(() => rewriteScript(parseScript(lines('', 'run', '----')), handler), {
    message: /line 2: run: Error: broken/
  })
})
