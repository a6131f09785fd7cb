import { Flags } from '@oclif/core'

/**
 * `--topic` and `--partition`, which choose among the partitions that a command's paths name. A
 * command spreads them into its `flags`.
 */
export const topicFlags = {
  topic: Flags.string({
    summary: 'Use only this topic.',
    helpValue: 'NAME',
    helpGroup: 'TOPIC',
  }),
  partition: Flags.integer({
    summary: 'Use only this partition of the topic.',
    helpValue: 'N',
    helpGroup: 'TOPIC',
    min: 0,
    dependsOn: ['topic'],
  }),
}

/**
 * The same two flags for a command that takes several topics. It must spread them after
 * `clusterFlags`, whose flags of the same names they replace.
 */
export const severalTopicFlags = {
  topic: Flags.string({
    summary: 'Use this topic, or those that an RE2 expression matches; repeatable.',
    helpValue: 'NAME',
    helpGroup: 'TOPIC',
    multiple: true,
    multipleNonGreedy: true,
  }),
  partition: Flags.integer({
    summary: 'Use only this partition of each topic.',
    helpValue: 'N',
    helpGroup: 'TOPIC',
    min: 0,
    dependsOn: ['topic'],
  }),
}

/**
 * `--all-replicas`, for the commands that otherwise read only the best replica of each partition in
 * a cluster's log directories.
 */
export const replicaFlags = {
  'all-replicas': Flags.boolean({
    summary: "Read every replica in a cluster's directories, not only the best.",
    helpGroup: 'TOPIC',
  }),
}
