import type { ConfigProperties } from '../../storage/index.ts'

/** The line that lists the settings of a pass, and which of them were not given. */
export function settingsText(settings: ConfigProperties, given: ConfigProperties): string {
  const texts = Object.entries(settings).map(([name, value]) => {
    // A topic may have segment.bytes by the name that allows small segments.
    const isGiven = (given[name] ?? given[`internal.${name}`]) !== undefined
    return `${name}=${value}${isGiven ? '' : ' (not given)'}`
  })
  return `Configs: ${texts.join(', ')}`
}
