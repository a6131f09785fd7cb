import { Flags } from '@oclif/core'

/** Choose among the partitions that the paths name; spread them into `flags`. */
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

/** For the commands that take several topics; spread them after `clusterFlags`. */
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

/** For the commands that choose among the replicas of a cluster; spread them into `flags`. */
export const replicaFlags = {
  'all-replicas': Flags.boolean({
    summary: "Read every replica in a cluster's directories, not only the best.",
    helpGroup: 'TOPIC',
  }),
}
