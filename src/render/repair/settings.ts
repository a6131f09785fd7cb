import type { TopicConfigs } from '../../internal-topics/placement/topic-configs.ts'
import type { ConfigProperties } from '../../storage/index.ts'

/** The line that lists the settings of a pass, with the origin of those that neither the user nor the topic has set. */
export function settingsText(settings: ConfigProperties, configs: TopicConfigs): string {
  const set = new Set(configs.from('given', 'topic').map(({ name }) => name))
  const texts = Object.entries(settings).map(([name, value]) => {
    // A topic may have segment.bytes by the name that allows small segments.
    if (set.has(name) || set.has(`internal.${name}`)) return `${name}=${value}`
    const known = configs.get(name)
    const isDefault = known.value === value || Number(known.value) === Number(value)
    return `${name}=${value} (${isDefault ? `${known.origin} default` : 'not given'})`
  })
  return `Configs: ${texts.join(', ')}`
}
