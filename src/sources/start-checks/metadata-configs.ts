import { join } from 'node:path'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import {
  TOPIC_CONFIGS,
  topicConfigsAt,
} from '../../kafka/internal-topics/configs/topic-config-table.ts'
import { type ConfigKey, parseConfigValue } from '../../kafka/internal-topics/configs/config-def.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { FindingReporter } from '../finding.ts'
import { type LoadedMetadata, nodesIn } from './metadata-log.ts'

/**
 * The hint for removing a config while no broker starts. `kafka-configs.sh` cannot do it, because
 * it first describes the topic, which fails on a controller.
 */
const THROUGH_CONTROLLERS =
  "start the controllers with process.roles=controller, and delete the config with incrementalAlterConfigs of Java's Admin client and bootstrap.controllers"

/**
 * Reports the topic configs in the metadata log with which a broker cannot open its logs. The
 * release that will be started is not known, but it is not older than `metadata.version`. A broker
 * ignores unknown names, and does not compare configs with each other.
 *
 * Kafka: LogManager.fetchTopicConfigOverrides, LogConfig.fromProps
 */
export function checkMetadataTopicConfigs(
  metadata: LoadedMetadata,
  { dir, nodeId }: { readonly dir: string; readonly nodeId: number | undefined },
  reporter: FindingReporter,
): void {
  const { state, topics, failure, newer } = metadata
  if (failure !== undefined) return
  const current = topicConfigsAt(metadataLevel(state.features))
  const place = { file: join(dir, METADATA_DIR_NAME) }
  const isAlone = nodesIn(metadata).length === 1
  for (const [topic, configs] of state.topicConfigs) {
    const partitions = [...(topics.get(topic)?.partitions.values() ?? [])]
    if (!partitions.some(({ replicas }) => nodeId === undefined || replicas.includes(nodeId)))
      continue
    for (const [name, text] of configs) {
      const newest = TOPIC_CONFIGS.get(name)
      const problem = problemWith(name, newest, text)
      if (problem === undefined) continue
      if (newer !== undefined) {
        reporter.report(
          'K43-unknown-metadata',
          place,
          `a config of topic ${topic} may be valid in a newer Kafka, although it is not in the known releases: ${problem}`,
        )
        continue
      }
      const hint = `"kafka-configs.sh --bootstrap-server HOST:PORT --alter --topic ${shellQuoted(topic)} --delete-config ${name}" removes it`
      if (problemWith(name, current.get(name), text) === undefined) {
        const release = newest?.earlier?.before ?? newest?.since
        reporter.report(
          'K35-config-too-old',
          place,
          `Kafka ${release} does not start with a config of topic ${topic}: ${problem}`,
          `before you upgrade, ${hint}`,
        )
      } else {
        reporter.report(
          'K34-topic-config',
          place,
          `a broker does not start with a config of topic ${topic}: ${problem}`,
          isAlone
            ? `start "kafkats serve ${shellQuoted(dir)}", which tolerates it; then ${hint}`
            : THROUGH_CONTROLLERS,
        )
      }
    }
  }
}

function problemWith(name: string, key: ConfigKey | undefined, text: string): string | undefined {
  const parsed = key && parseConfigValue(name, key, text)
  return parsed !== undefined && 'error' in parsed ? parsed.error : undefined
}
