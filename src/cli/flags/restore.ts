/**
 * The flags of `kafkats restore --bootstrap-server`, which restores topics from a backup into a
 * running cluster.
 */
import { Flags, type Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { RestorePlanOptions } from '../../operations/restore/restore-plan.ts'
import { connectionFlags } from './cluster.ts'
import { throughputFlag, timeFlag } from './common.ts'
import { parseConfig } from './parse.ts'
import { remoteFlags } from './remote.ts'

const MAX_REPLICATION_FACTOR = 32_767
const REPEATABLE = { multiple: true, multipleNonGreedy: true } as const

const choiceFlags = {
  topic: Flags.string({
    summary: 'Restore only this topic, or those that an RE2 expression matches; repeatable.',
    helpValue: 'NAME',
    helpGroup: 'TOPIC',
    ...REPEATABLE,
  }),
  'exclude-topic': Flags.string({
    summary: 'Leave out this topic, or those that a regular expression matches; repeatable.',
    helpValue: 'NAME',
    helpGroup: 'TOPIC',
    ...REPEATABLE,
  }),
  rename: Flags.string({
    summary: 'Give a topic another name in the cluster; repeatable.',
    helpValue: 'OLD=NEW',
    helpGroup: 'TOPIC',
    ...REPEATABLE,
  }),
  'replication-factor': Flags.integer({
    summary:
      "Create topics with N replicas [default: the source's if above 1, else the cluster's].",
    helpValue: 'N',
    helpGroup: 'TOPIC',
    min: 1,
    max: MAX_REPLICATION_FACTOR,
  }),
  config: Flags.string({
    summary: 'Set this config for all restored topics; repeatable.',
    helpValue: 'NAME=VALUE',
    helpGroup: 'TOPIC',
    ...REPEATABLE,
  }),
  'no-groups': Flags.boolean({
    summary: 'Do not restore the offsets of groups.',
    helpGroup: 'TOPIC',
  }),
  'schema-registry': Flags.string({
    summary: "Restore the source's schemas into this registry, with their ids.",
    helpValue: 'URL',
    helpGroup: 'CLUSTER',
  }),
  'until-timestamp': timeFlag({
    summary: 'Restore only records before TIME, and transactions that were committed before it.',
    helpGroup: 'RANGE',
  }),
  'skip-damaged': Flags.boolean({
    summary:
      'Restore what a damaged or incomplete source has, and topics that may lack tombstones.',
    helpGroup: 'RANGE',
  }),
  throughput: throughputFlag({
    summary: 'Send at most N records per second, of all topics together; -1 is no limit.',
    helpGroup: 'CLUSTER',
  }),
  'no-compare': Flags.boolean({
    summary: 'Do not read the restored records back.',
    helpGroup: 'SAFETY',
  }),
  redeliver: Flags.boolean({
    summary: 'Fill an emptied topic again, although groups have read an earlier restore of it.',
    helpGroup: 'SAFETY',
  }),
  yes: Flags.boolean({
    char: 'y',
    summary: 'Write to the cluster without asking.',
    helpGroup: 'SAFETY',
  }),
  ...remoteFlags,
}

/** The flags that `restore` takes only with a cluster. */
export const clusterRestoreFlags = {
  'bootstrap-server': Flags.string({
    summary: 'Restore topics and offsets into this running cluster.',
    helpValue: 'HOST:PORT',
    helpGroup: 'CLUSTER',
  }),
  ...connectionFlags,
  ...withCluster(choiceFlags),
}

export type ClusterRestoreFlags = Omit<Interfaces.InferredFlags<typeof clusterRestoreFlags>, 'json'>

/** Returns copies of `flags` that oclif refuses without `--bootstrap-server`. */
function withCluster<F extends Interfaces.FlagInput>(flags: F): F {
  const entries = Object.entries(flags).map(([name, flag]) => [
    name,
    { ...flag, dependsOn: ['bootstrap-server'] },
  ])
  return Object.fromEntries(entries) as F
}

/**
 * Returns the options from which the restore is planned. Throws InvalidArgumentError for a
 * malformed `--rename` or `--config`.
 */
export function planOptionsOf(flags: ClusterRestoreFlags): RestorePlanOptions {
  return {
    excluded: flags['exclude-topic'] ?? [],
    redelivers: flags.redeliver === true,
    renames: renamesOf(flags.rename ?? []),
    replicationFactor: flags['replication-factor'],
    untilTimestamp: flags['until-timestamp'],
    config: parseConfig(flags.config ?? []),
    restoresGroups: !flags['no-groups'],
  }
}

function renamesOf(values: readonly string[]): ReadonlyMap<string, string> {
  const renames = new Map<string, string>()
  for (const value of values) {
    const [, old, name] = /^([^=]+)=([^=]+)$/.exec(value) ?? []
    if (old === undefined || name === undefined)
      throw new InvalidArgumentError(`--rename ${value} is not of the form OLD=NEW`)
    if ((renames.get(old) ?? name) !== name)
      throw new InvalidArgumentError(`--rename gives ${old} two names`)
    renames.set(old, name)
  }
  return renames
}
