import { mutationsOf } from '../mutation.js'

export const MEMBERSHIP = [
  ...mutationsOf('membership', [
    [
      'a change that a snapshot contains is applied again',
      'if (index <= raft.confIndex)',
      'if (false)',
      'regressions'
    ],
    [
      'the index of an applied change is not kept',
      'raft.confIndex = index;\n    return switchToConfig(raft);',
      'return switchToConfig(raft);',
      'membership'
    ],
    ['a change is counted with the gate before it', 'if (computeGate !== undefined)', 'if (false)', 'gate'],
    ['a smaller quorum does not commit what waits', 'if (maybeCommit(raft)) {', 'if (false) {', 'membership'],
    [
      'a transfer to a removed node goes on',
      'raft.leadTransferee !== NONE && !tracker.voterIds().includes(raft.leadTransferee)',
      'false',
      'transfer'
    ],
    ['a removed leader goes on', 'if (raft.options.stepDownOnRemoval)', 'if (false)', 'membership-safety'],
    [
      'stepping down on removal can not be switched off',
      'if (raft.options.stepDownOnRemoval)',
      'if (true)',
      'conformance'
    ],
    [
      'a demoted leader goes on',
      'own === undefined || own.isLearner',
      'own === undefined',
      'membership-safety'
    ],
    ['a smaller quorum does not confirm the reads that wait', 'releaseConfirmedReads(raft);', '', 'reads'],
    ['a new member is not sent to', 'maybeSendAppend(raft, id, false);', '', 'scenarios'],
    ['a joint configuration is never left by itself', '!config.autoLeave || ', 'true || ', 'membership'],
    ['an explicit joint configuration is left by itself', '!config.autoLeave || ', '', 'membership'],
    [
      'a snapshot without the receiver is taken',
      'if (!isMember(conf, raft.id)) {',
      'if (false) {',
      'snapshots'
    ],
    ['an old snapshot is taken', 'if (index <= raft.log.committed)', 'if (false)', 'snapshots'],
    [
      'a snapshot replaces entries that match it',
      'if (raft.log.matches(index, term)) {',
      'if (false) {',
      'snapshots'
    ],
    ['a matching snapshot does not move the commit index', 'raft.log.commitTo(index);', '', 'snapshots'],
    [
      'a snapshot does not bring its configuration',
      'raft.tracker = restoreConfig(conf, raft.log.lastIndex, raft.options);',
      '',
      'snapshots'
    ],
    [
      'the position of an installed configuration is not kept',
      'raft.confIndex = index;\n    switchToConfig(raft);',
      'switchToConfig(raft);',
      'regressions'
    ]
  ]),
  ...mutationsOf('changer', [
    ['a new voter counts as dead', 'progress.recentActive = true;', '', 'check-quorum'],
    [
      'a demoted voter is a learner at once',
      'if (this.#config.outgoing.has(id)) {',
      'if (false) {',
      'membership'
    ],
    [
      'two voters change without a joint configuration',
      'countChangedMembers(voters, this.#config.voters) > 1',
      'false',
      'conf-change-limits'
    ],
    [
      'a removed voter is dropped from the old half',
      'if (!this.#config.outgoing.has(id))',
      'if (true)',
      'conf-change-limits'
    ],
    ['demoted voters are dropped', 'this.#config.learnersNext.add(id);', '', 'membership'],
    [
      'members of the old half are kept',
      '!config.voters.has(id) && !config.learners.has(id)',
      'false',
      'conf-change-properties'
    ],
    [
      'a joint configuration is always left by itself',
      'this.#config.autoLeave = isAutoLeave({ ...change, context: Buffer.alloc(0) });',
      'this.#config.autoLeave = true;',
      'membership'
    ],
    ['a promoted learner stays a learner', 'progress.isLearner = false;', '', 'conf-change-properties'],
    [
      'a promoted learner is in both lists',
      'this.#config.learners.delete(id);\n        this.#config.learnersNext.delete(id);\n        this.#config.voters.add(id);',
      'this.#config.voters.add(id);',
      'membership'
    ],
    [
      'an empty configuration becomes joint',
      'if (this.#config.voters.size === 0)\n            throw new ConfChangeError("can\'t make',
      'if (false)\n            throw new ConfChangeError("can\'t make',
      'conf-change-limits'
    ],
    [
      'all voters can be removed',
      "if (this.#config.voters.size === 0)\n            throw new ConfChangeError('removed all",
      "if (false)\n            throw new ConfChangeError('removed all",
      'membership'
    ]
  ]),
  ...mutationsOf('conf-change', [
    ['several steps are simple', ' || changes.length > 1', '', 'membership'],
    [
      'an explicit joint configuration leaves itself',
      'transition !== Transition.jointExplicit',
      'true',
      'membership'
    ]
  ]),
  ...mutationsOf('restore', [
    ['a restored learner is a voter', 'add(id, true)', 'add(id, false)', 'snapshots'],
    [
      'a restored joint configuration forgets its old half',
      'config.outgoing = new Set(conf.outgoing);',
      '',
      'conf-change-properties'
    ],
    [
      'a restored joint configuration is not left by itself',
      'config.autoLeave = conf.autoLeave;',
      '',
      'conf-change-properties'
    ]
  ]),
  ...mutationsOf('types', [
    ['an outgoing voter is no member', ' || outgoing.includes(id)', '', 'snapshots'],
    ['a learner is no member', ' || learners.includes(id)', '', 'snapshots'],
    [
      'an entry larger than the limit stalls',
      'bytes > bytesMax && i > 0',
      'bytes > bytesMax',
      'flow-control'
    ],
    ['the size of an entry is not counted', 'bytes += entrySize(entries[i]);', '', 'flow-control']
  ])
]
