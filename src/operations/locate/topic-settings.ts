import { basename, resolve } from 'node:path'
import { KafkatsError } from '../../errors.ts'
import {
  type ConfigProperties,
  dataRootOf,
  type FileSystem,
  parseLogConfig,
  parsePartitionFolder,
} from '../../storage/index.ts'
import { NodeLayout } from '../../internal-topics/placement/node-layout.ts'

/** The settings that a partition's topic was given, by Kafka's names. */
export type TopicSettings = (dir: string) => ConfigProperties

/**
 * Looks up what the metadata log of a partition's node says of its topic, and reads each metadata log once. There is nothing
 * to find for a directory outside of a log directory, and if the metadata log is missing or damaged. Settings that decide nothing in a log
 * are left out.
 */
export function topicSettings(fs: FileSystem): TopicSettings {
  const nodes = new Map<string, NodeLayout>()
  return (dir) => {
    const root = dataRootOf(fs, dir)
    const topic = parsePartitionFolder(basename(resolve(dir)))?.topic
    if (root === undefined || topic === undefined) return {}
    const node = nodes.get(root) ?? new NodeLayout([root], { fs })
    nodes.set(root, node)
    return Object.fromEntries([...(node.configsOf(topic) ?? [])].filter(isTaken))
  }
}

/** A newer Kafka has settings that are not known here. */
function isTaken([name, value]: readonly [string, string]): boolean {
  try {
    parseLogConfig({ [name]: value })
    return true
  } catch (error) {
    if (error instanceof KafkatsError) return false
    throw error
  }
}
