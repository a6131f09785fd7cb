/**
 * Derives the settings that Kafka has at a level of the feature metadata.version. The level stands
 * for the Kafka release whose behaviour applies.
 */
import { isSince } from '../metadata/releases.ts'
import type { ConfigKey } from './config-def.ts'

/** Wraps `make` so that its result is computed once for each level of metadata.version. */
export function memoizeByLevel<Made>(make: (level: number) => Made): (level: number) => Made {
  const made = new Map<number, Made>()
  return (level) => {
    const known = made.get(level)
    if (known !== undefined) return known
    const result = make(level)
    made.set(level, result)
    return result
  }
}

/**
 * Returns a function that gives the settings of `table` that exist at a level of metadata.version,
 * each with the check that the level's release applies.
 */
export function settingsAt<Key extends ConfigKey>(
  table: ReadonlyMap<string, Key>,
): (level: number) => ReadonlyMap<string, Key> {
  return memoizeByLevel((level) => {
    const known = [...table].filter(([, { since }]) => since === undefined || isSince(since, level))
    return new Map(
      known.map(([name, key]) => {
        const { earlier } = key
        const isEarlier = earlier !== undefined && !isSince(earlier.before, level)
        return [name, isEarlier ? { ...key, check: earlier.check } : key]
      }),
    )
  })
}
