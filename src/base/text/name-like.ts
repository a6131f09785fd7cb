/**
 * Returns the first of `names` that equals `text` if letter case, hyphens, underscores and
 * whitespace are ignored.
 */
export function nameLike<T extends string>(text: string, names: readonly T[]): T | undefined {
  return nameFinder(names)(text)
}

/** Returns a function that does {@link nameLike} for many texts against the same names. */
export function nameFinder<T extends string>(names: readonly T[]): (text: string) => T | undefined {
  const letters = (name: string): string => name.toLowerCase().replace(/[-_\s]/g, '')
  const byLetters = new Map(names.toReversed().map((name) => [letters(name), name]))
  return (text) => byLetters.get(letters(text))
}
