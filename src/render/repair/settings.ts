import type { TopicConfigs } from '../../kafka/internal-topics/placement/topic-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/**
 * Returns the line that lists the configs that a run of compaction or retention uses. A config that
 * neither the user nor the topic has set is marked with its origin.
 */
export function settingsText(settings: ConfigProperties, configs: TopicConfigs): string {
  const explicitNames = new Set(configs.from('given', 'topic').map(({ name }) => name))
  const texts = Object.entries(settings).map(([name, value]) => {
    // A topic may set `segment.bytes` as `internal.segment.bytes`, which allows small segments.
    if (explicitNames.has(name) || explicitNames.has(`internal.${name}`)) return `${name}=${value}`
    const topicConfig = configs.get(name)
    const isDefault = topicConfig.value === value || Number(topicConfig.value) === Number(value)
    if (isDefault) return `${name}=${value} (${topicConfig.origin} default)`
    // The value -1 would suggest that the topic keeps its records for ever.
    return value === '-1' ? `no ${name} (not given)` : `${name}=${value} (not given)`
  })
  return `Configs: ${texts.join(', ')}`
}
