/** The one of `names` that a person means by `text`: letter case, hyphens and underscores do not count. */
export function nameLike<T extends string>(text: string, names: readonly T[]): T | undefined {
  return nameFinder(names)(text)
}

/** The same for many texts. */
export function nameFinder<T extends string>(names: readonly T[]): (text: string) => T | undefined {
  const letters = (name: string): string => name.toLowerCase().replace(/[-_\s]/g, '')
  const byLetters = new Map(names.toReversed().map((name) => [letters(name), name]))
  return (text) => byLetters.get(letters(text))
}
