import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { inheritedEnvironment } from '../support/server-process.js'
import { shippedServer } from '../support/shipped-server.js'

/** What the user types, and the arguments that `myelin` then gets. */
const CASES = {
  'quaran\tpur\t--ye\t': 'quarantine purge --yes',
  'streams -c a disc\t-o j\t': 'streams -c a discard -o json',
  'import -S http://a:1 --output=j\t-f orde\t': 'import -S http://a:1 --output=json -f orders.jsonl'
}

for (const shell of ['bash', 'zsh', 'fish']) {
  const skip = spawnSync(shell, ['--version']).error !== undefined && `${shell} is not installed`
  t.test(`Tab completes commands, options and files in ${shell}`, { skip }, async t => {
    const home = t.testdir({
      myelin: `#!/bin/sh\ncase $1 in complet*) exec '${process.execPath}' '${shippedServer()}' "$@";; esac\necho "$*" >> calls\n`,
      'orders.jsonl': 'events',
      '.bashrc': 'eval "$(myelin completion bash)"',
      '.zshrc':
        'bindkey -e; setopt interactive_comments; autoload -U compinit; compinit -u; eval "$(myelin completion zsh)"',
      // Without the directory, fish starts to index all manual pages in the background.
      fish: { 'config.fish': 'myelin completion fish | source', generated_completions: {} }
    })
    chmodSync(join(home, 'myelin'), 0o755)
    const homes = {
      HOME: home,
      ZDOTDIR: home,
      XDG_CONFIG_HOME: home,
      XDG_DATA_HOME: home,
      XDG_CACHE_HOME: home
    }
    const terminal = spawn('script', ['--quiet', '--command', `${shell} -i`, '/dev/null'], {
      cwd: home,
      env: {
        ...inheritedEnvironment,
        ...homes,
        SHELL: '/bin/sh',
        TERM: 'dumb',
        PATH: `${home}:${process.env.PATH}`
      },
      stdio: ['pipe', 'ignore', 'inherit'],
      timeout: 120_000
    })
    for (const typed of Object.keys(CASES)) terminal.stdin.write(`myelin ${typed}\n`)
    // Ctrl-A and # turn the line into a comment, so that only its Tab has an effect.
    terminal.stdin.write('myelin export > orders.jsonl --unt\t\x01#\n')
    terminal.stdin.write('exit\n')
    await once(terminal, 'close')
    t.same(readFileSync(join(home, 'calls'), 'utf8').trimEnd().split('\n'), Object.values(CASES))
    t.equal(readFileSync(join(home, 'orders.jsonl'), 'utf8'), 'events', 'a Tab performs no redirection')
  })
}
