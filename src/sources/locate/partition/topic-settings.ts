/**
 * Decides which configs a command applies when it writes to a partition directory. The topic's own
 * configs and those that the user gives always apply. A default of the broker or the cluster is
 * withheld if it could make the command delete or reject more records.
 */
import { basename, resolve } from 'node:path'
import { ifIntact } from '../../../base/machine-failure.ts'
import {
  type NodeLookup,
  nodeLookup,
} from '../../../kafka/internal-topics/placement/node-layout.ts'
import {
  defaultText,
  type KnownConfig,
  TopicConfigs,
} from '../../../kafka/internal-topics/placement/topic-configs.ts'
import {
  type ConfigProperties,
  logDirOf,
  type FileSystem,
  type LogConfig,
  parseLogConfig,
  parsePartitionDir,
} from '../../../storage/index.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'

/** The effective configs of a topic, divided by whether a command applies them. */
export interface TopicSettings {
  readonly configs: TopicConfigs
  /** The configs that the user gave and those set on the topic, without any defaults. */
  readonly own: ConfigProperties
  /**
   * The configs that a writing command applies: `own`, and the defaults of the broker and the
   * cluster that are not withheld.
   */
  readonly applied: ConfigProperties
  /**
   * The defaults that could make a command remove or reject more records. They apply only if the
   * user gives them explicitly.
   */
  readonly withheld: readonly KnownConfig[]
}

export type SettingsLookup = (dir: string, given?: ConfigProperties) => TopicSettings

/**
 * Returns a function that looks up the settings of a partition directory, and reads each metadata
 * log only once. Only the `given` configs are known for a directory outside a log directory, or if
 * the metadata log is missing or damaged.
 */
export function topicSettings(fs: FileSystem, nodes: NodeLookup = nodeLookup(fs)): SettingsLookup {
  return (dir, given) => {
    const logDir = logDirOf(fs, dir)
    const topic = parsePartitionDir(basename(resolve(dir)))?.topic
    if (logDir === undefined || topic === undefined)
      return settingsFrom(new TopicConfigs({ given }))
    return settingsFrom(nodes(logDir).effectiveConfigsOf(topic, given))
  }
}

export function settingsFrom(configs: TopicConfigs): TopicSettings {
  const set = [...configs.from('topic').filter(isUnderstood), ...configs.from('given')]
  const own = Object.fromEntries(set.map(({ name, value }) => [name, value]))
  const applied = { ...own }
  const withheld: KnownConfig[] = []
  for (const each of configs.from('broker', 'cluster').filter(isUnderstood)) {
    const { name, value } = each
    const before = parsed(applied)
    const after = parsed({ ...applied, [name]: value })
    if (before && after && !CLEANUP.includes(name) && !isStricter(after, before))
      applied[name] = value
    else withheld.push(each)
  }
  return { configs, own, applied, withheld }
}

/**
 * The configs of which any value may allow the commands `retain` or `compact` to remove records.
 */
const CLEANUP = ['cleanup.policy', 'retention.ms', 'retention.bytes']

function isStricter(after: LogConfig, before: LogConfig): boolean {
  const largestBatch = (config: LogConfig): number =>
    Math.min(config.maxMessageBytes, config.segmentBytes)
  return (
    largestBatch(after) < largestBatch(before) ||
    // A batch that fits only while it is compressed would be refused.
    (after.compressionType === 'none' && before.compressionType !== 'none') ||
    // The rebuilt index of an older segment might not fit.
    after.segmentIndexBytes < before.segmentIndexBytes ||
    after.deleteRetentionMs < before.deleteRetentionMs ||
    after.messageTimestampBeforeMaxMs < before.messageTimestampBeforeMaxMs ||
    after.messageTimestampAfterMaxMs < before.messageTimestampAfterMaxMs
  )
}

export function withheldText(config: KnownConfig): string {
  const flag = `--config ${shellQuoted(`${config.name}=${config.value}`)}`
  return `${defaultText(config)} is applied only if you give ${flag}`
}

/** Whether kafkats can parse a config. A newer Kafka has configs that it does not know. */
function isUnderstood({ name, value }: KnownConfig): boolean {
  return parsed({ [name]: value }) !== undefined
}

function parsed(config: ConfigProperties): LogConfig | undefined {
  return ifIntact(() => parseLogConfig(config))
}
