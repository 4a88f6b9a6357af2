import { mutationsOf } from '../mutation.js'

export const MEMBERSHIP = [
  ...mutationsOf('membership', [
    [
      'a configuration change covered by a snapshot is applied again',
      'if (index <= raft.confIndex)',
      'if (false)',
      'regressions'
    ],
    [
      'the index of an applied configuration change is not recorded',
      'raft.confIndex = index;\n    return switchToConfig(raft);',
      'return switchToConfig(raft);',
      'membership'
    ],
    [
      'a configuration change keeps the previous gate',
      'if (computeGate !== undefined)',
      'if (false)',
      'gate'
    ],
    [
      'a smaller quorum does not commit pending entries',
      'if (maybeCommit(raft)) {',
      'if (false) {',
      'membership'
    ],
    [
      'a transfer to a removed node continues',
      'raft.leadTransferee !== NONE && !tracker.voterIds.includes(raft.leadTransferee)',
      'false',
      'transfer'
    ],
    [
      'a removed leader does not step down',
      'if (raft.options.stepDownOnRemoval)',
      'if (false)',
      'membership-safety'
    ],
    [
      'stepping down on removal cannot be disabled',
      'if (raft.options.stepDownOnRemoval)',
      'if (true)',
      'conformance'
    ],
    [
      'a demoted leader does not step down',
      'own === undefined || own.isLearner',
      'own === undefined',
      'membership-safety'
    ],
    ['a smaller quorum does not confirm pending reads', 'releaseConfirmedReads(raft);', '', 'reads'],
    ['a new member is not sent an append', 'maybeSendAppend(raft, id, false);', '', 'scenarios'],
    ['a joint configuration is never left automatically', '!config.autoLeave || ', 'true || ', 'membership'],
    [
      'the leader proposes to leave an explicit joint configuration',
      '!config.autoLeave || ',
      '',
      'membership'
    ],
    [
      'a snapshot that does not include the receiver is installed',
      'if (!isMember(conf, raft.id)) {',
      'if (false) {',
      'snapshots'
    ],
    ['an obsolete snapshot is installed', 'if (index <= raft.log.committed)', 'if (false)', 'snapshots'],
    [
      'a snapshot replaces a log that already contains it',
      'if (raft.log.matches(index, term)) {',
      'if (false) {',
      'snapshots'
    ],
    ['a matching snapshot does not advance the commit index', 'raft.log.commitTo(index);', '', 'snapshots'],
    [
      'a snapshot does not restore its configuration',
      'raft.tracker = restoreConfig(conf, raft.log.lastIndex, raft.options);',
      '',
      'snapshots'
    ],
    [
      'the index of a restored configuration is not recorded',
      'raft.confIndex = index;\n    switchToConfig(raft);',
      'switchToConfig(raft);',
      'regressions'
    ]
  ]),
  ...mutationsOf('changer', [
    ['a new voter starts out inactive', 'progress.recentActive = true;', '', 'check-quorum'],
    [
      'a demoted voter becomes a learner immediately',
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
      'a removed outgoing voter loses its progress',
      'if (!this.#config.outgoing.has(id))',
      'if (true)',
      'conf-change-limits'
    ],
    [
      'demoted voters are removed instead of becoming learners',
      'this.#config.learnersNext.add(id);',
      '',
      'membership'
    ],
    [
      'outgoing voters keep their progress after the joint configuration',
      '!config.voters.has(id) && !config.learners.has(id)',
      'false',
      'conf-change-properties'
    ],
    [
      'every joint configuration is auto-leave',
      'this.#config.autoLeave = isAutoLeave({ ...change, context: Buffer.alloc(0) });',
      'this.#config.autoLeave = true;',
      'membership'
    ],
    ['a promoted learner stays a learner', 'progress.isLearner = false;', '', 'conf-change-properties'],
    [
      'a promoted learner is both a voter and a learner',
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
    ['a change with several steps is treated as simple', ' || changes.length > 1', '', 'membership'],
    [
      'an explicit transition is treated as auto-leave',
      'transition !== Transition.jointExplicit',
      'true',
      'membership'
    ]
  ]),
  ...mutationsOf('restore', [
    ['a restored learner becomes a voter', 'add(id, true)', 'add(id, false)', 'snapshots'],
    [
      'a restored joint configuration loses its outgoing voters',
      'GroupConfig.from(conf)',
      'GroupConfig.from({ ...conf, outgoing: [] })',
      'conf-change-properties'
    ],
    [
      'a restored joint configuration loses its auto-leave flag',
      'GroupConfig.from(conf)',
      'GroupConfig.from({ ...conf, autoLeave: false })',
      'conf-change-properties'
    ]
  ]),
  ...mutationsOf('types', [
    ['an outgoing voter does not count as a member', ' || outgoing.includes(id)', '', 'snapshots'],
    ['a learner does not count as a member', ' || learners.includes(id)', '', 'snapshots'],
    [
      'an entry larger than the limit stalls the group',
      'bytes > bytesMax && i > 0',
      'bytes > bytesMax',
      'flow-control'
    ],
    ['entry sizes are not counted', 'bytes += entrySize(entries[i]);', '', 'flow-control']
  ])
]
