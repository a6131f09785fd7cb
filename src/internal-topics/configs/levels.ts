import { isSince } from '../metadata/releases.ts'
import type { ConfigKey } from './type.ts'

/** Keeps what `make` returns for each level of metadata.version. */
export function atLevels<Made>(make: (level: number) => Made): (level: number) => Made {
  const made = new Map<number, Made>()
  return (level) => {
    const known = made.get(level)
    if (known !== undefined) return known
    const now = make(level)
    made.set(level, now)
    return now
  }
}

/** The settings of a table that Kafka has at a level of metadata.version, with its checks. */
export function settingsAt<Key extends ConfigKey>(
  table: ReadonlyMap<string, Key>,
): (level: number) => ReadonlyMap<string, Key> {
  return atLevels((level) => {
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
