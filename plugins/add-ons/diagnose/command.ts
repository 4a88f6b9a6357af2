import type { NamedCommand } from '../../../src/cli/cli-command.js'

/** `myelin diagnose`. `diagnose-command.ts` collects the parts, and `redaction.ts` and `log-records.ts` decide what they may contain. */
const diagnose: NamedCommand = {
  name: 'diagnose',
  group: 'Cluster',
  summary: 'write what a bug report needs to one file, without secrets or payloads',
  description:
    "The file has the versions, the state of the cluster and its replicas, the metrics, the configuration and the end of the log. Parts that are unavailable or forbidden are noted and skipped. Run it in the node's working directory, where it also works while the node is down. See docs/how-to/report-a-bug.md.",
  operands: { usage: '[file]', description: 'the file to create (default: myelin-diagnose-TIME.json)' },
  options: [
    {
      flags: '--log <file>',
      description:
        "the node's log, or - for standard input (default: the file that the configuration in this directory names)"
    }
  ],
  run: async (args, server, warn) =>
    (await import('./diagnose-command.js')).diagnoseCommand(args, server, warn)
}

export default diagnose
